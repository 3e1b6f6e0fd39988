package objects_test

import (
	"encoding/json"
	"errors"
	"reflect"
	"slices"
	"strings"
	"testing"

	autoscalingv1 "k8s.io/api/autoscaling/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/services/apiserver/internal/endpoints/codec"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/objects/objectstest"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

// ships is a definition whose objects have a status and a schema; MORE is added to the schema of
// the spec.
const ships = `{metadata: {name: ships.example.com}, spec: {group: example.com, scope: Namespaced, names: {plural: ships, kind: Ship, shortNames: [sh]}, versions: [
  {name: v1, served: true, storage: true, subresources: {status: {}}, schema: {openAPIV3Schema: {type: object, properties: {
    spec: {type: object, required: [name], x-kubernetes-validations: [{rule: "!has(self.masts) || self.masts < 9", message: too many masts}], properties: {
      name: {type: string}, masts: {type: integer, minimum: 1, default: 3}MORE}},
    status: {type: object, properties: {afloat: {type: boolean}}}}}}},
  {name: v2, served: true, storage: false, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}]}}`

func read(t *testing.T, k *registry.Kind, text string, v codec.Validation) (registry.Object, error) {
	t.Helper()
	obj := k.New()
	_, err := codec.DecodeYAML([]byte(text), obj, k.GVK, v)
	return obj, err
}

func define(t *testing.T, s *objects.Service, definition string) registry.Object {
	t.Helper()
	obj, err := read(t, target(t, s, "crd", "").Kind, strings.ReplaceAll(definition, "MORE", ""), codec.Strict)
	if err != nil {
		t.Fatal(err)
	}
	return decode[registry.Object](t, create(t, s, "crd", obj))
}

func ship(t *testing.T, s *objects.Service, name, spec string) registry.Object {
	t.Helper()
	obj, err := read(t, target(t, s, "sh", name).Kind, `{metadata: {name: `+name+`, namespace: default}, spec: {`+spec+`}}`, codec.Ignore)
	if err != nil {
		t.Fatal(err)
	}
	return obj
}

func contentOf(t *testing.T, obj registry.Object) map[string]any {
	t.Helper()
	content, err := obj.(registry.Unstructured).Content()
	if err != nil {
		t.Fatal(err)
	}
	return content
}

func sameJSON(t *testing.T, a, b []byte) bool {
	t.Helper()
	var one, two map[string]any
	if err := errors.Join(json.Unmarshal(a, &one), json.Unmarshal(b, &two)); err != nil {
		t.Fatal(err)
	}
	return reflect.DeepEqual(one, two)
}

// A kind is served as soon as its definition is stored, and its objects are what the schema says.
func TestDefinedKind(t *testing.T) {
	s, _ := objectstest.New(t)
	define(t, s, ships)
	to := target(t, s, "ships", "a")
	made := decode[registry.Object](t, create(t, s, "ship", ship(t, s, "a", `name: Anna, colour: red`)))
	spec := contentOf(t, made)["spec"].(map[string]any)
	if spec["masts"] != int64(3) || spec["colour"] != nil || made.GetGeneration() != 1 {
		t.Errorf("made %v", contentOf(t, made))
	}
	if _, err := read(t, to.Kind, `{spec: {name: a, colour: red}}`, codec.Strict); err == nil || !strings.Contains(err.Error(), `unknown field "spec.colour"`) {
		t.Errorf("an unknown field, strictly: %v", err)
	}
	for spec, want := range map[string]string{
		`masts: 2`:          "spec.name: Required value",
		`name: b, masts: 0`: "should be greater than or equal to 1",
		`name: b, masts: 9`: "too many masts",
	} {
		if _, err := s.Create(admin, target(t, s, "sh", ""), ship(t, s, "b", spec), false); !apierrors.IsInvalid(err) || !strings.Contains(err.Error(), want) {
			t.Errorf("{%s}: %v, want %s", spec, err, want)
		}
	}
	stored, err := s.Get(admin, to, "")
	if err != nil {
		t.Fatal(err)
	}
	direct, err := s.JSON(stored)
	if err != nil {
		t.Fatal(err)
	}
	if decoded, err := json.Marshal(decode[registry.Object](t, stored)); err != nil || !sameJSON(t, direct, decoded) {
		t.Errorf("written as it is stored: %s\ndecoded before: %s", direct, decoded)
	}
	patch := func(sub, data string) registry.Object {
		t.Helper()
		to := to
		to.Subresource = sub
		stored, err := s.Patch(admin, to, objects.Patch{Type: types.MergePatchType, Data: []byte(data), Validation: codec.Strict}, false)
		if err != nil {
			t.Fatal(err)
		}
		return decode[registry.Object](t, stored)
	}
	if got := patch("status", `{"spec":{"masts":5},"status":{"afloat":true}}`); contentOf(t, got)["spec"].(map[string]any)["masts"] != int64(3) || got.GetGeneration() != 1 {
		t.Errorf("a change of the status made %v", contentOf(t, got))
	}
	if got := patch("", `{"spec":{"masts":5},"status":null}`); contentOf(t, got)["status"] == nil || got.GetGeneration() != 2 {
		t.Errorf("a change of the spec made %v", contentOf(t, got))
	}
	if _, err := s.Patch(admin, to, objects.Patch{Type: types.StrategicMergePatchType, Data: []byte(`{}`)}, false); !apierrors.IsUnsupportedMediaType(err) {
		t.Errorf("a strategic patch: %v", err)
	}
	other, _ := s.Kinds().ByResource(to.Kind.GVR().GroupResource().WithVersion("v2"))
	stored, err = s.Get(admin, objects.Target{Kind: other, Namespace: "default", Name: "a"}, "")
	if err != nil {
		t.Fatal(err)
	}
	if got := decode[registry.Object](t, stored); got.GetObjectKind().GroupVersionKind() != other.GVK || contentOf(t, got)["spec"] == nil {
		t.Errorf("as v2: %v", contentOf(t, got))
	}
}

// What is stored fits the schema of today when it is read.
func TestChangedSchema(t *testing.T) {
	s, _ := objectstest.New(t)
	def := define(t, s, ships)
	create(t, s, "ship", ship(t, s, "a", `name: Anna`))
	before, late := target(t, s, "sh", ""), ship(t, s, "b", `name: Berta`)
	if stored, err := s.Get(admin, target(t, s, "sh", "a"), ""); err != nil {
		t.Fatal(err)
	} else if _, err := s.JSON(stored); err != nil { // which is not to be remembered
		t.Fatal(err)
	}
	watching, err := s.Watch(admin, before, objects.WatchOptions{ResourceVersion: def.GetResourceVersion()})
	if err != nil {
		t.Fatal(err)
	}
	next, err := read(t, target(t, s, "crd", "").Kind, strings.ReplaceAll(ships, "MORE", `, port: {type: string, default: Kiel}`), codec.Strict)
	if err != nil {
		t.Fatal(err)
	}
	next.SetResourceVersion(def.GetResourceVersion())
	if _, err := s.Update(admin, target(t, s, "crd", "ships.example.com"), next, false); err != nil {
		t.Fatal(err)
	}
	stored, err := s.Get(admin, target(t, s, "sh", "a"), "")
	if err != nil {
		t.Fatal(err)
	}
	if spec := contentOf(t, decode[registry.Object](t, stored))["spec"].(map[string]any); spec["port"] != "Kiel" {
		t.Errorf("after the schema got a default: %v", spec)
	}
	if text, err := s.JSON(stored); err != nil || !strings.Contains(string(text), `"port":"Kiel"`) {
		t.Errorf("in JSON: %s, %v", text, err)
	}
	if _, err := s.Create(admin, before, late, false); !apierrors.IsServerTimeout(err) {
		t.Errorf("an object that was read by the old schema: %v", err)
	}
	if _, err := watching.Next(t.Context()); !apierrors.IsResourceExpired(err) {
		t.Errorf("a watch from before: %v", err)
	}
}

// Each version has its own rules, whichever is stored.
func TestRulesOfVersions(t *testing.T) {
	s, _ := objectstest.New(t)
	define(t, s, `{metadata: {name: boats.example.com}, spec: {group: example.com, scope: Cluster, names: {plural: boats, kind: Boat}, versions: [
  {name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, properties: {spec: {type: object, properties: {oars: {type: integer}}}}}}},
  {name: v2, served: true, storage: false, subresources: {status: {}, scale: {specReplicasPath: .spec.oars, statusReplicasPath: .status.oars}}, schema: {openAPIV3Schema: {type: object, properties: {
    spec: {type: object, required: [oars], properties: {oars: {type: integer}}}, status: {type: object, properties: {oars: {type: integer}}}}}}}]}}`)
	for version, valid := range map[string]bool{"v1": true, "v2": false} {
		k, ok := s.Kinds().ByResource(schema.GroupVersionResource{Group: "example.com", Version: version, Resource: "boats"})
		if !ok {
			t.Fatal(version + " is not served")
		}
		obj, err := read(t, k, `{metadata: {name: `+version+`}, spec: {}}`, codec.Strict)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := s.Create(admin, objects.Target{Kind: k}, obj, false); valid != (err == nil) || (!valid && !apierrors.IsInvalid(err)) {
			t.Errorf("a boat of %s without oars: %v", version, err)
		}
	}
	k, _ := s.Kinds().ByResource(schema.GroupVersionResource{Group: "example.com", Version: "v2", Resource: "boats"})
	scale := objects.Target{Kind: k, Name: "v1", Subresource: "scale"}
	if _, err := s.Get(admin, scale, ""); !apierrors.IsInternalError(err) || !strings.Contains(err.Error(), `".spec.oars" does not exist`) {
		t.Errorf("the scale of a boat that says nothing of its oars: %v", err)
	}
	if _, err := s.Patch(admin, scale, objects.Patch{Type: types.MergePatchType, Data: []byte(`{"spec":{"replicas":4}}`)}, false); err != nil {
		t.Fatalf("scale a boat that says nothing of its oars: %v", err)
	}
	of := &autoscalingv1.Scale{Name: "v1", UID: "the boat before", Spec: autoscalingv1.ScaleSpec{Replicas: 5}}
	if _, err := s.Update(admin, scale, of, false); !apierrors.IsConflict(err) {
		t.Errorf("scale another boat of that name: %v", err)
	}
	stored, err := s.Get(admin, objects.Target{Kind: k, Name: "v1"}, "")
	if err != nil {
		t.Fatal(err)
	}
	if spec := contentOf(t, decode[registry.Object](t, stored))["spec"].(map[string]any); spec["oars"] != int64(4) {
		t.Errorf("scaled to 4: %v", spec)
	}
}

// What clients write beside the spec does not make a definition forget its objects or its names.
func TestCarelessDefinition(t *testing.T) {
	s, _ := objectstest.New(t)
	define(t, s, ships)
	crd := target(t, s, "crd", "ships.example.com")
	for sub, data := range map[string]string{"": `{"metadata":{"finalizers":null}}`, "status": `{"status":{"acceptedNames":{"plural":"","kind":""}}}`} {
		to := crd
		to.Subresource = sub
		if _, err := s.Patch(admin, to, objects.Patch{Type: types.MergePatchType, Data: []byte(data)}, false); err != nil {
			t.Fatal(err)
		}
	}
	create(t, s, "sh", ship(t, s, "a", `name: Anna`))
	if out, err := s.Delete(admin, crd, metav1.DeleteOptions{}); err != nil || out.Gone {
		t.Errorf("a definition went before its objects: %v", err)
	}
}

// A definition that is being deleted takes no new objects, and its names are free afterwards.
func TestDeletedDefinition(t *testing.T) {
	s, _ := objectstest.New(t)
	define(t, s, ships)
	twin, err := read(t, target(t, s, "crd", "").Kind, strings.ReplaceAll(strings.ReplaceAll(ships, "MORE", ""), "ships", "boats"), codec.Strict)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := s.Create(admin, target(t, s, "crd", ""), twin, false); !apierrors.IsInvalid(err) || !strings.Contains(err.Error(), "is already in use in this group by CustomResourceDefinition ships.example.com") {
		t.Errorf("a second kind Ship: %v", err)
	}
	own, err := read(t, target(t, s, "crd", "").Kind, strings.ReplaceAll(strings.ReplaceAll(ships, "MORE", ""), "example.com", "networking.k8s.io"), codec.Strict)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := s.Create(admin, target(t, s, "crd", ""), own, false); !apierrors.IsInvalid(err) || !strings.Contains(err.Error(), "is reserved for built-in Kubernetes APIs") {
		t.Errorf("a kind in a group of Kubernetes: %v", err)
	}
	late, to := ship(t, s, "late", `name: a`), target(t, s, "sh", "")
	crd := target(t, s, "crd", "ships.example.com")
	if _, err := s.Delete(admin, crd, metav1.DeleteOptions{}); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Create(admin, to, late, false); !apierrors.IsMethodNotSupported(err) {
		t.Errorf("an object of a definition that is being deleted: %v", err)
	}
	if slices.Contains(target(t, s, "sh", "").Kind.Verbs, "create") {
		t.Error("discovery still offers to create objects")
	}
	if _, err := s.Patch(admin, crd, objects.Patch{Type: types.MergePatchType, Data: []byte(`{"metadata":{"finalizers":null}}`)}, false); err != nil {
		t.Fatal(err)
	}
	if _, ok := s.Kinds().ByShortName("ships"); ok {
		t.Error("the kind outlives its definition")
	}
	if _, err := s.Create(admin, target(t, s, "crd", ""), twin, false); err != nil {
		t.Errorf("the names are not free: %v", err)
	}
}
