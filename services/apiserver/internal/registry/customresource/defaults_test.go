package customresource_test

import (
	"fmt"
	"strings"
	"testing"

	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"sigs.k8s.io/yaml"

	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/registry/customresource"
)

// withPages returns a kind whose field "pages" has the schema.
func withPages(t *testing.T, schema string) *registry.Kind {
	t.Helper()
	var def apiextensionsv1.CustomResourceDefinition
	err := yaml.Unmarshal(fmt.Appendf(nil, `spec: {group: example.com, names: {plural: books, kind: Book}, versions: [
  {name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, properties: {pages: %s}}}}]}`, schema), &def)
	if err != nil {
		t.Fatal(err)
	}
	kinds, err := customresource.Kinds(&def, nil)
	if err != nil {
		t.Fatal(err)
	}
	return kinds[0]
}

func newBook(k *registry.Kind, pages int) *customresource.Object {
	list := make([]any, pages)
	for i := range list {
		list[i] = map[string]any{}
	}
	obj := k.New().(*customresource.Object)
	obj.Fields["pages"] = list
	return obj
}

func firstPage(obj *customresource.Object) map[string]any {
	return obj.Fields["pages"].([]any)[0].(map[string]any)
}

func TestDefaultsThatMultiplyAreLimited(t *testing.T) {
	listOf := func(properties, more string) string {
		return "{type: array, items: {type: object, properties: {" + properties + "}}" + more + "}"
	}
	tenItems := ", default: [" + strings.Repeat("{},", 10) + "]"
	for name, property := range map[string]string{
		"long value":      "text: {type: string, default: " + strings.Repeat("a", 10_000) + "}",
		"nested defaults": "lines: " + listOf("words: "+listOf("", tenItems), tenItems),
	} {
		t.Run(name, func(t *testing.T) {
			k := withPages(t, listOf(property, ""))
			short, long := newBook(k, 10), newBook(k, 1000)
			k.Default(short)
			if errs := k.ValidateCreate(short); len(errs) > 0 || len(firstPage(short)) != 1 {
				t.Errorf("a short list has %d defaults and the errors %v", len(firstPage(short)), errs)
			}
			k.Default(long)
			const want = "defaults would add more than 8 MiB"
			if errs := k.ValidateCreate(long); !strings.Contains(fmt.Sprint(errs), want) {
				t.Errorf("create: got %v, want %q", errs, want)
			}
			if errs := k.ValidateUpdate(long, short); !strings.Contains(fmt.Sprint(errs), want) {
				t.Errorf("update: got %v, want %q", errs, want)
			}

			// The object was stored before the CRD gained the default.
			stored, err := newBook(k, 1000).Marshal()
			if err != nil {
				t.Fatal(err)
			}
			read := k.New().(*customresource.Object)
			if err := read.Unmarshal(stored); err != nil || len(firstPage(read)) != 0 {
				t.Fatalf("read: got %d defaults and %v, want none", len(firstPage(read)), err)
			}
			if errs := k.ValidateUpdate(long, read); len(errs) > 0 {
				t.Errorf("update of the stored object: %v", errs)
			}
		})
	}
}
