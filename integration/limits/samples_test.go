//go:build long

package limits_test

import (
	"cmp"
	"slices"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/internal/model/composemeta"
)

// sampleFiles have small valid objects. A kind's samples come from the first file that has any.
var sampleFiles = []string{"testdata/samples.yaml", "../differential/testdata/seeds.yaml", "../api/clientgo/testdata/samples.yaml"}

// namespace holds the samples that name no other.
const namespace = "seeds"

// kind is a stored kind that discovery lists.
type kind struct {
	metav1.APIResource
	apiVersion string
}

// storeName returns the name by which Muster's commands and views know the kind, such as "deployments.apps".
func (k kind) storeName() string { return strings.TrimSuffix(k.Name+"."+k.Group, ".") }

// collection returns the URL path at which obj is created.
func (k kind) collection(obj object) string {
	path := "/apis/" + k.apiVersion
	if k.Group == "" {
		path = "/api/" + k.apiVersion
	}
	if k.Namespaced {
		path += "/namespaces/" + meta(obj).GetNamespace()
	}
	return path + "/" + k.Name
}

func (k kind) path(obj object) string { return k.collection(obj) + "/" + meta(obj).GetName() }

func meta(obj object) *unstructured.Unstructured { return &unstructured.Unstructured{Object: obj} }

// storedKinds returns the kinds in every version. It omits the kinds that cannot be watched, which are not stored.
func (s *server) storedKinds(t *testing.T) (kinds []kind) {
	_, lists, err := s.admin.ServerGroupsAndResources()
	harness.Must(t, err)
	for _, list := range lists {
		for _, r := range list.APIResources {
			if group, _, ok := strings.Cut(list.GroupVersion, "/"); ok {
				r.Group = group
			}
			if slices.Contains(r.Verbs, "watch") {
				kinds = append(kinds, kind{r, list.GroupVersion})
			}
		}
	}
	slices.SortFunc(kinds, func(a, b kind) int {
		return cmp.Or(cmp.Compare(a.Group, b.Group), cmp.Compare(a.Name, b.Name), cmp.Compare(a.apiVersion, b.apiVersion))
	})
	return kinds
}

func readObjects(t *testing.T, file string) (objects []object) {
	for document := range strings.SplitSeq(harness.ReadFile(t, file), "\n---\n") {
		var obj object
		harness.Must(t, yaml.Unmarshal([]byte(document), &obj))
		objects = append(objects, obj)
	}
	return objects
}

// samples returns the objects from which the largest objects of a kind grow.
func (s *server) samples(t *testing.T, k kind) (samples []object) {
	for _, file := range sampleFiles {
		for _, obj := range readObjects(t, file) {
			if obj["apiVersion"] == k.apiVersion && obj["kind"] == k.Kind {
				s.completeMetadata(t, k, meta(obj))
				activate(t, obj)
				samples = append(samples, obj)
			}
		}
		if len(samples) > 0 {
			return samples
		}
	}
	t.Fatalf("there is no sample of %s %s; add one to %s", k.apiVersion, k.Kind, sampleFiles[0])
	return nil
}

// completeMetadata gives each list and map of the metadata an item, and makes the object part of a project.
func (s *server) completeMetadata(t *testing.T, k kind, obj *unstructured.Unstructured) {
	if k.Namespaced {
		obj.SetNamespace(cmp.Or(obj.GetNamespace(), namespace))
		s.ensureNamespace(t, obj.GetNamespace())
	}
	for key, value := range map[string]string{composemeta.ManagedByLabel: composemeta.Manager, composemeta.ProjectLabel: project} {
		harness.Must(t, unstructured.SetNestedField(obj.Object, value, "metadata", "labels", key))
	}
	obj.SetAnnotations(map[string]string{"note": ""})
	obj.SetFinalizers([]string{"example.com/hold"})
	obj.SetOwnerReferences([]metav1.OwnerReference{{APIVersion: "v1", Kind: "Namespace", Name: namespace, UID: s.ensureNamespace(t, namespace)}})
}

// activate makes the controllers and the scheduler act on a sample.
func activate(t *testing.T, obj object) {
	delete(obj, "status")
	spec, _ := obj["spec"].(object)
	for _, field := range []string{"paused", "schedulerName"} {
		delete(spec, field)
	}
	if obj["kind"] == "Job" { // A CronJob would start at an arbitrary point of the test.
		delete(spec, "suspend")
	}
	if _, scalable := spec["replicas"]; scalable {
		spec["replicas"] = 3.0
	}
	if _, ok := spec["template"]; ok {
		unstructured.RemoveNestedField(spec, "template", "spec", "nodeSelector")
		harness.Must(t, unstructured.SetNestedField(spec, 0.0, "template", "spec", "terminationGracePeriodSeconds"))
		harness.Must(t, unstructured.SetNestedSlice(spec, []any{object{"operator": "Exists"}}, "template", "spec", "tolerations"))
	}
}
