package objects_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/watch"

	"github.com/musterhq/muster/services/apiserver/internal/endpoints/codec"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/objects/objectstest"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/registry/customresource"
)

// books are stored as v1, where they have a name; in v2 it is a title.
const books = `{metadata: {name: books.example.com}, spec: {group: example.com, scope: Namespaced, names: {plural: books, kind: Book},
  conversion: {strategy: Webhook, webhook: {conversionReviewVersions: [v1], clientConfig: {service: {namespace: default, name: converter}}}}, versions: [
  {name: v1, served: true, storage: STORED1, schema: {openAPIV3Schema: {type: object, properties: {spec: {type: object, properties: {name: {type: string}, pages: {type: integer}}}}}}},
  {name: v2, served: true, storage: STORED2, selectableFields: [{jsonPath: .spec.title}], schema: {openAPIV3Schema: {type: object, properties: {spec: {type: object, properties: {title: {type: string}, pages: {type: integer}}}}}}}]}}`

// librarian converts books, and counts how often it is asked.
type librarian struct {
	asked atomic.Int32
	gone  atomic.Bool
}

func (l *librarian) converter(*apiextensionsv1.CustomResourceDefinition) customresource.Convert {
	return func(_ context.Context, list *unstructured.UnstructuredList, to schema.GroupVersion) (*unstructured.UnstructuredList, error) {
		l.asked.Add(1)
		if l.gone.Load() {
			return nil, errors.New("the librarian is gone")
		}
		list = list.DeepCopy()
		for i := range list.Items {
			book := &list.Items[i]
			if book.GetAPIVersion() == to.String() {
				continue
			}
			from, into := "name", "title"
			if to.Version == "v1" {
				from, into = into, from
			}
			if name, ok, _ := unstructured.NestedString(book.Object, "spec", from); ok {
				unstructured.RemoveNestedField(book.Object, "spec", from)
				_ = unstructured.SetNestedField(book.Object, name, "spec", into)
			}
			book.SetAPIVersion(to.String())
		}
		return list, nil
	}
}

type library struct {
	*testing.T
	*objects.Service
	*librarian
}

func newLibrary(t *testing.T) library {
	l := &librarian{}
	s, _ := objectstest.NewConverted(t, objectstest.NewReplica(), l.converter)
	define(t, s, strings.NewReplacer("STORED1", "true", "STORED2", "false").Replace(books))
	return library{t, s, l}
}

func (l library) books(version, name string) objects.Target {
	l.Helper()
	k, ok := l.Kinds().ByKind(schema.GroupVersionKind{Group: "example.com", Version: version, Kind: "Book"})
	if !ok {
		l.Fatal("no books in ", version)
	}
	return objects.Target{Kind: k, Namespace: "default", Name: name}
}

func (l library) add(version, text string) registry.Object {
	l.Helper()
	to := l.books(version, "")
	obj, err := read(l.T, to.Kind, text, codec.Strict)
	if err != nil {
		l.Fatal(err)
	}
	stored, err := l.Create(admin, to, obj, false)
	return l.see(version, stored, err)
}

// see checks that an answer is in the version, and returns the object.
func (l library) see(version string, stored objects.Stored, err error) registry.Object {
	l.Helper()
	if err != nil {
		l.Fatal(err)
	}
	obj := decode[registry.Object](l.T, stored)
	if got := obj.GetObjectKind().GroupVersionKind().Version; got != version {
		l.Errorf("answered in %s, want %s", got, version)
	}
	return obj
}

func (l library) spec(version, name string) string {
	l.Helper()
	stored, err := l.Get(admin, l.books(version, name), "")
	return fmt.Sprint(contentOf(l.T, l.see(version, stored, err))["spec"])
}

func TestConvertedObjects(t *testing.T) {
	l := newLibrary(t)
	l.add("v1", `{metadata: {name: a, namespace: default}, spec: {name: Emma}}`)
	if l.asked.Load() != 0 {
		t.Error("a webhook was asked about an object in the stored version")
	}
	made := l.add("v2", `{metadata: {name: b, namespace: default, labels: {by: austen}}, spec: {title: Persuasion}}`)
	if got := fmt.Sprint(contentOf(t, made)["spec"]); got != "map[title:Persuasion]" {
		t.Errorf("created %s", got)
	}
	for version, want := range map[string]string{"v1": "map[name:Persuasion]", "v2": "map[title:Persuasion]"} {
		if got := l.spec(version, "b"); got != want {
			t.Errorf("in %s: %s, want %s", version, got, want)
		}
	}
	for _, patch := range []struct {
		version, data, want string
		kind                types.PatchType
	}{
		{"v2", `{"spec":{"title":"Sanditon"}}`, "map[name:Sanditon]", types.MergePatchType},
		{"v2", `{"apiVersion":"example.com/v2","kind":"Book","spec":{"pages":9}}`, "map[name:Sanditon pages:9]", types.ApplyYAMLPatchType},
		{"v1", `{"spec":{"name":"Emma"}}`, "map[name:Emma pages:9]", types.MergePatchType},
		{"v2", `{"apiVersion":"example.com/v2","kind":"Book","spec":{}}`, "map[name:Emma]", types.ApplyYAMLPatchType},
	} {
		stored, err := l.Patch(objects.WithManager(admin, string(patch.kind)), l.books(patch.version, "b"), objects.Patch{Type: patch.kind, Data: []byte(patch.data)}, false)
		l.see(patch.version, stored, err)
		if got := l.spec("v1", "b"); got != patch.want {
			t.Errorf("after %s in %s: %s, want %s", patch.data, patch.version, got, patch.want)
		}
	}
	if _, err := l.Delete(admin, l.books("v2", "b"), metav1.DeleteOptions{}); err != nil {
		t.Error(err)
	}
}

// Lists and watches select what the client sees.
func TestConvertedLists(t *testing.T) {
	l := newLibrary(t)
	for i := range 7 {
		l.add("v1", fmt.Sprintf(`{metadata: {name: b%d, namespace: default}, spec: {name: %q}}`, i, "part "+fmt.Sprint(i%2)))
	}
	l.asked.Store(0)
	names := func(o objects.ListOptions) (out string) {
		t.Helper()
		for {
			page, err := l.List(admin, l.books("v2", ""), o)
			if err != nil {
				t.Fatal(err)
			}
			for _, item := range page.Items {
				out += l.see("v2", item, nil).GetName()
			}
			o.Continue = page.Continue
			if o.Continue == "" {
				return out
			}
			out += "|"
		}
	}
	for want, o := range map[string]objects.ListOptions{
		"b0b1b2b3b4b5b6": {}, "b0b1b2|b3b4b5|b6": {Limit: 3}, "b1b3|b5": {Limit: 2, FieldSelector: "spec.title=part 1"}, "b3": {FieldSelector: "metadata.name=b3"},
	} {
		if got := names(o); got != want {
			t.Errorf("%+v: %s, want %s", o, got, want)
		}
		if want == "b0b1b2b3b4b5b6" && l.asked.Load() != 1 {
			t.Errorf("asked %d times for one page", l.asked.Load())
		}
		l.asked.Store(0)
	}

	watching, err := l.Watch(admin, l.books("v2", ""), objects.WatchOptions{FieldSelector: "spec.title=part 1"})
	if err != nil {
		t.Fatal(err)
	}
	next := func(want ...string) {
		t.Helper()
		events, err := watching.Next(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, e := range events {
			got = append(got, string(e.Type)+" "+l.see("v2", e.Object, nil).GetName())
		}
		if fmt.Sprint(got) != fmt.Sprint(want) {
			t.Errorf("events %v, want %v", got, want)
		}
	}
	next("ADDED b1", "ADDED b3", "ADDED b5")
	for _, patch := range []string{`{"spec":{"pages":3}}`, `{"spec":{"name":"other"}}`} {
		if _, err := l.Patch(admin, l.books("v1", "b1"), objects.Patch{Type: types.MergePatchType, Data: []byte(patch)}, false); err != nil {
			t.Fatal(err)
		}
	}
	next(string(watch.Modified)+" b1", string(watch.Deleted)+" b1")
}

// What was stored in another version than today's is converted when it is read, and stored anew
// by an update that changes nothing else.
func TestChangedStorageVersion(t *testing.T) {
	l := newLibrary(t)
	l.add("v1", `{metadata: {name: a, namespace: default}, spec: {name: Emma}}`)
	stored, err := l.Get(admin, target(t, l.Service, "crd", "books.example.com"), "")
	if err != nil {
		t.Fatal(err)
	}
	next, err := read(t, target(t, l.Service, "crd", "").Kind, strings.NewReplacer("STORED1", "false", "STORED2", "true").Replace(books), codec.Strict)
	if err != nil {
		t.Fatal(err)
	}
	next.SetResourceVersion(stored.ResourceVersion())
	if _, err := l.Update(admin, target(t, l.Service, "crd", "books.example.com"), next, false); err != nil {
		t.Fatal(err)
	}
	if got := l.spec("v2", "a"); got != "map[title:Emma]" {
		t.Errorf("in the new storage version: %s", got)
	}
	now, err := l.Get(admin, l.books("v1", "a"), "")
	before := l.see("v1", now, err)
	now, err = l.Update(admin, l.books("v1", "a"), before, false)
	if after := l.see("v1", now, err); after.GetResourceVersion() == before.GetResourceVersion() {
		t.Error("the object was not stored anew")
	}
	l.asked.Store(0)
	if l.spec("v2", "a") != "map[title:Emma]" || l.asked.Load() != 0 {
		t.Error("the object is still in the old version")
	}
}

// Without its webhook an object can be used in the version that it is stored in. Its metadata can
// be read, and it can be deleted, in any.
func TestConverterGone(t *testing.T) {
	l := newLibrary(t)
	l.add("v2", `{metadata: {name: a, namespace: default, finalizers: [example.com/f]}, spec: {title: Emma}}`)
	l.gone.Store(true)
	if _, err := l.Get(admin, l.books("v2", "a"), ""); err == nil || !strings.Contains(err.Error(), "the librarian is gone") {
		t.Errorf("read in the other version: %v", err)
	}
	if got := l.spec("v1", "a"); got != "map[name:Emma]" {
		t.Errorf("in the stored version: %s", got)
	}
	l.asked.Store(0)
	if stored, err := l.Get(objects.ForMetadata(admin), l.books("v2", "a"), ""); err != nil {
		t.Error(err)
	} else if meta, err := stored.Meta(); err != nil || meta.Name != "a" {
		t.Errorf("metadata %v, %v", meta, err)
	}
	label := objects.Patch{Type: types.MergePatchType, Data: []byte(`{"metadata":{"labels":{"a":"b"}}}`)}
	if _, err := l.Patch(admin, l.books("v1", "a"), label, false); err != nil {
		t.Error(err)
	}
	outcomes, err := l.Transact(admin, []objects.Change{{Target: l.books("v2", "a"), Delete: &metav1.DeleteOptions{}}}, false)
	if err != nil {
		t.Fatal(err)
	}
	if obj := l.see("v2", outcomes[0].Object, nil); obj.GetName() != "a" || obj.GetDeletionTimestamp() == nil {
		t.Errorf("deleted %v", contentOf(t, obj))
	}
	if l.asked.Load() != 0 {
		t.Error("a webhook was asked about metadata")
	}
	if _, err := l.Delete(admin, l.books("v2", "a"), metav1.DeleteOptions{}); err != nil {
		t.Errorf("a deletion failed for its answer: %v", err)
	}
	free := objects.Patch{Type: types.MergePatchType, Data: []byte(`{"metadata":{"finalizers":null}}`)}
	if _, err := l.Patch(admin, l.books("v1", "a"), free, false); err != nil {
		t.Error(err)
	}
}
