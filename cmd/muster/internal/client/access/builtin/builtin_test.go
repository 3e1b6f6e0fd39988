package builtin_test

import (
	"os"
	"regexp"
	"testing"

	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/kubernetes/scheme"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/builtin"
)

func TestEveryKubernetesGroupIsBuiltIn(t *testing.T) {
	for gvk := range scheme.Scheme.AllKnownTypes() {
		if !builtin.IsGroup(gvk.Group) {
			t.Fatalf("the group %q is missing", gvk.Group)
		}
	}
	if builtin.IsGroup("gateway.networking.k8s.io") {
		t.Error("the Gateway API is not built in")
	}
}

func TestSchemeHasEveryServedVersion(t *testing.T) {
	samples, err := os.ReadFile("../../../../../../integration/api/clientgo/testdata/samples.yaml")
	if err != nil {
		t.Fatal(err)
	}
	found := regexp.MustCompile(`(?m)^apiVersion: (\S+)/(\w+)`).FindAllStringSubmatch(string(samples), -1)
	if len(found) == 0 {
		t.Fatal("found no samples")
	}
	for _, match := range found {
		if gv := (schema.GroupVersion{Group: match[1], Version: match[2]}); !builtin.Scheme().IsVersionRegistered(gv) {
			t.Errorf("add %s to builtin.Scheme", gv)
		}
	}
}
