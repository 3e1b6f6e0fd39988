package customresource_test

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"reflect"
	"testing"

	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"

	"github.com/musterhq/muster/internal/testing/randtest"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/registry/customresource"
)

// anything is a kind whose objects may have any fields.
func anything(t *testing.T) *registry.Kind {
	t.Helper()
	names := apiextensionsv1.CustomResourceDefinitionNames{Plural: "things", Singular: "thing", Kind: "Thing", ListKind: "ThingList"}
	kinds, err := customresource.Kinds(&apiextensionsv1.CustomResourceDefinition{
		Spec: apiextensionsv1.CustomResourceDefinitionSpec{Group: "example.com", Names: names, Versions: []apiextensionsv1.CustomResourceDefinitionVersion{{
			Name: "v1", Served: true, Storage: true, Schema: &apiextensionsv1.CustomResourceValidation{
				OpenAPIV3Schema: &apiextensionsv1.JSONSchemaProps{Type: "object", XPreserveUnknownFields: new(true)}},
		}}},
		Status: apiextensionsv1.CustomResourceDefinitionStatus{AcceptedNames: names},
	}, nil)
	if err != nil {
		t.Fatal(err)
	}
	return kinds[0]
}

// value is a random one of those that JSON has.
func value(r *rand.Rand, depth int) any {
	n := 8
	if depth == 0 {
		n = 5
	}
	switch r.IntN(n) {
	case 0:
		return r.Int64() - r.Int64()
	case 1:
		return r.Float64()
	case 2:
		return r.IntN(2) == 0
	case 3:
		return []string{"", "a", "<&>", "\u2028\x00\"", "äöü"}[r.IntN(5)]
	case 4:
		return nil
	case 5:
		list := make([]any, r.IntN(4))
		for i := range list {
			list[i] = value(r, depth-1)
		}
		return list
	}
	return fields(r, depth-1)
}

func fields(r *rand.Rand, depth int) map[string]any {
	out := map[string]any{}
	for range r.IntN(5) {
		out[fmt.Sprint("f", r.IntN(9))] = value(r, depth)
	}
	return out
}

// What is stored comes back as it was, and is written in JSON without being decoded as the
// decoded object is.
func TestObjectsKeepTheirFields(t *testing.T) {
	k := anything(t)
	for _, seed := range randtest.Seeds(t, 300) {
		r := rand.New(rand.NewPCG(seed, 0))
		obj := k.New().(*customresource.Object)
		obj.Name, obj.Labels, obj.Fields = "a", map[string]string{"b": "c"}, fields(r, 4)
		stored, err := obj.Marshal()
		if err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		again := k.New().(*customresource.Object)
		if err := again.Unmarshal(stored); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		if !reflect.DeepEqual(again.Fields, obj.Fields) || !reflect.DeepEqual(again.ObjectMeta, obj.ObjectMeta) {
			t.Fatalf("seed %d: stored %v, read %v", seed, obj.Fields, again.Fields)
		}
		direct, err := k.AppendJSON(nil, stored, k.GVK, "")
		if err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		decoded, err := json.Marshal(obj)
		if err != nil {
			t.Fatal(err)
		}
		var one, two map[string]any
		if json.Unmarshal(direct, &one) != nil || json.Unmarshal(decoded, &two) != nil || !reflect.DeepEqual(one, two) {
			t.Fatalf("seed %d: written as %s, want %s", seed, direct, decoded)
		}
	}
}
