package objects_test

import (
	"fmt"
	"reflect"
	"runtime"
	"strings"
	"testing"
	"weak"

	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/objects/objectstest"
	"github.com/musterhq/muster/services/apiserver/internal/registry/customresource"
)

func allocatedBy(f func()) float64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return float64(after.TotalAlloc - before.TotalAlloc)
}

func TestUsersOfADecodedCRDShareIt(t *testing.T) {
	var properties strings.Builder
	for i := range 1000 {
		fmt.Fprintf(&properties, ", p%d: {type: object, properties: {order: {type: string, enum: [a, b]}, length: {type: integer, default: 1}}}", i)
	}
	s, _ := objectstest.New(t)
	kind := target(t, s, "crd", "").Kind
	crd := define(t, s, strings.ReplaceAll(ships, "MORE", properties.String())).(*apiextensionsv1.CustomResourceDefinition)
	original := crd.DeepCopy()
	oneCopy := allocatedBy(func() { crd.DeepCopy() })
	for name, test := range map[string]struct {
		use       func()
		maxCopies float64
	}{
		"create":  {func() { kind.ValidateCreate(crd) }, 7},
		"update":  {func() { kind.ValidateUpdate(crd, original) }, 12.5},
		"status":  {func() { kind.ValidateStatusUpdate(crd, original) }, 3},
		"compile": {func() { _, _ = customresource.Kinds(crd, nil) }, 3.9},
	} {
		copies := allocatedBy(test.use) / oneCopy
		t.Logf("%s allocates %.1f copies of the CRD", name, copies)
		if copies > test.maxCopies {
			t.Errorf("%s: want at most %.1f copies", name, test.maxCopies)
		}
		if !reflect.DeepEqual(crd, original) {
			t.Fatalf("%s has modified the CRD", name)
		}
	}
}

func TestAConverterKeepsNoSchema(t *testing.T) {
	s, _ := objectstest.New(t)
	crd := define(t, s, ships).(*apiextensionsv1.CustomResourceDefinition)
	crd.Spec.Conversion.Strategy = apiextensionsv1.WebhookConverter
	var kept *apiextensionsv1.CustomResourceDefinition
	_, err := customresource.Kinds(crd, func(def *apiextensionsv1.CustomResourceDefinition) customresource.Convert {
		kept = def
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	if v := kept.Spec.Versions[1]; v.Name != "v2" || v.Schema != nil {
		t.Errorf("the converter has the version %v", v)
	}
}

func TestTheKindsOfADeletedCRDAreFreed(t *testing.T) {
	s, _ := objectstest.New(t)
	crd := define(t, s, ships)
	create(t, s, "sh", ship(t, s, "a", "name: a"))
	kind := weak.Make(target(t, s, "sh", "").Kind)
	definition := target(t, s, "crd", crd.GetName())
	if _, err := s.Delete(admin, definition, metav1.DeleteOptions{}); err != nil {
		t.Fatal(err)
	}
	finalize := objects.Patch{Type: types.MergePatchType, Data: []byte(`{"metadata":{"finalizers":null}}`)}
	if _, err := s.Patch(admin, definition, finalize, false); err != nil {
		t.Fatal(err)
	}
	s.Kinds()
	runtime.GC()
	runtime.GC() // The second collection empties the pools.
	if kind.Value() != nil {
		t.Error("the kind and its parsed schema are still in memory")
	}
	runtime.KeepAlive(s)
}
