package objects_test

import (
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/objects/objectstest"
)

// Of two leaders that give one address of the load balancer's pool to two Services, the second
// is refused. An address is free again when its Service goes, or takes another.
func TestPoolAddressesAreClaimed(t *testing.T) {
	s, _ := objectstest.New(t)
	for _, name := range []string{"a", "b", "c"} {
		to := target(t, s, "service", name)
		if _, err := s.Create(admin, to, manifest(t, to, `type: LoadBalancer, ports: [{port: 80}]`), false); err != nil {
			t.Fatal(err)
		}
	}
	give := func(name, address, condition string) error {
		to := target(t, s, "service", name)
		to.Subresource = "status"
		_, err := s.Patch(admin, to, objects.Patch{Type: types.MergePatchType, Data: []byte(`{"status": {"loadBalancer": {"ingress": [{"ip": "` + address + `", "ipMode": "VIP"}]},
			"conditions": [{"type": "` + condition + `", "status": "True", "reason": "ByNode", "message": "n1", "lastTransitionTime": "2026-01-02T03:04:05Z"}]}}`)}, false)
		return err
	}
	const pooled = "muster.io/LoadBalancerAnnounced"
	expect := func(err error, want string) {
		t.Helper()
		if (err == nil) != (want == "") || (err != nil && !strings.Contains(err.Error(), want)) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	expect(give("a", "192.0.2.1", pooled), "")
	expect(give("b", "192.0.2.1", pooled), `status.loadBalancer.ingress: Invalid value: "192.0.2.1": belongs to Service default/a`)
	expect(give("b", "192.0.2.1", "example.com/Another"), "") // another balancer shares its addresses as it likes
	expect(give("a", "192.0.2.2", pooled), "")
	expect(give("b", "192.0.2.1", pooled), "")
	if _, err := s.Delete(admin, target(t, s, "service", "b"), metav1.DeleteOptions{}); err != nil {
		t.Fatal(err)
	}
	expect(give("c", "192.0.2.1", pooled), "")
	annotate := func(key string) error {
		_, err := s.Patch(admin, target(t, s, "service", "a"), objects.Patch{Type: types.MergePatchType,
			Data: []byte(`{"metadata": {"annotations": {"metallb.io/allow-shared-ip": ` + key + `}}}`)}, false)
		return err
	}
	expect(give("a", "192.0.2.1", pooled), "belongs to Service default/c")
	expect(annotate(`"dns"`), "")
	expect(give("a", "192.0.2.1", pooled), "")
	expect(annotate("null"), "") // The controller takes the address back afterwards.
}
