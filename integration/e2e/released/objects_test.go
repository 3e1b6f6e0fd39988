//go:build e2e

package released_test

import (
	"compress/gzip"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"reflect"
	"slices"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	utiljson "k8s.io/apimachinery/pkg/util/json"
)

// transientKinds are kinds whose objects controllers rewrite or delete while the test runs.
var transientKinds = []string{
	"CertificateSigningRequest", "ComponentStatus", "EndpointSlice", "Endpoints", "Event", "Lease", "Node", "Pod", "ReplicaSet",
}

type objectKey struct{ kind, namespace, name string }

func (k objectKey) String() string { return k.kind + " " + k.namespace + "/" + k.name }

// object is an object as a release served it. The content has no status. Its only metadata is the labels
// and annotations, from feature level 5 on.
type object struct {
	key     objectKey
	uid     string
	content map[string]any
}

// UnmarshalJSON reads a row of objects.json.gz: apiVersion, kind, namespace, name, UID, creation
// time, and the content as a JSON string.
func (o *object) UnmarshalJSON(text []byte) error {
	var row [7]string
	if err := json.Unmarshal(text, &row); err != nil {
		return err
	}
	o.key, o.uid = objectKey{row[1], row[2], row[3]}, row[4]
	err := utiljson.Unmarshal([]byte(row[6]), &o.content) // It decodes numbers as client-go does.
	delete(o.content, "apiVersion")                       // The preferred version may change.
	// This hash changes whenever a controller adds a field to its object.
	unstructured.RemoveNestedField(o.content, "metadata", "annotations", "muster.io/applied")
	return err
}

// readObjects returns the objects of a fixture that must not change.
func readObjects(t *testing.T, path string) []object {
	t.Helper()
	file, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	text, err := gzip.NewReader(file)
	if err != nil {
		t.Fatal(err)
	}
	var objects []object
	if err := json.NewDecoder(text).Decode(&objects); err != nil {
		t.Fatal(err)
	}
	objects = slices.DeleteFunc(objects, func(o object) bool {
		// A restore may create a new CA, which kube-root-ca.crt publishes. It also creates a new data directory, whose ID is in
		// muster-server-settings.
		return slices.Contains(transientKinds, o.key.kind) || o.key.name == "kube-root-ca.crt" || o.key.name == "muster-server-settings"
	})
	if len(objects) < 100 {
		t.Fatalf("%s has only %d objects to compare", path, len(objects))
	}
	return objects
}

// compare describes what the served object, which may be nil, has lost.
func (o object) compare(served *unstructured.Unstructured) []string {
	switch {
	case served == nil:
		return []string{"not found"}
	case string(served.GetUID()) != o.uid:
		return []string{fmt.Sprintf("UID is %s, want %s", served.GetUID(), o.uid)}
	}
	return changedFields("", o.content, served.Object)
}

// changedFields describes the fields of want that got lacks or has changed. Additional fields
// are allowed, and so are additional rules, because default roles grow.
func changedFields(path string, want, got any) []string {
	var changes []string
	switch want := want.(type) {
	case map[string]any:
		if got, ok := got.(map[string]any); ok {
			for _, name := range slices.Sorted(maps.Keys(want)) {
				changes = append(changes, changedFields(path+"."+name, want[name], got[name])...)
			}
			return changes
		}
	case []any:
		got, ok := got.([]any)
		if ok && path == ".rules" {
			for _, rule := range want {
				if !slices.ContainsFunc(got, func(other any) bool { return reflect.DeepEqual(rule, other) }) {
					changes = append(changes, fmt.Sprintf("%s lacks %v", path, rule))
				}
			}
			return changes
		}
		if ok && len(want) == len(got) {
			for i := range want {
				changes = append(changes, changedFields(fmt.Sprintf("%s[%d]", path, i), want[i], got[i])...)
			}
			return changes
		}
	}
	if !reflect.DeepEqual(want, got) {
		changes = append(changes, fmt.Sprintf("%s is %.200s, want %.200s", path, fmt.Sprint(got), fmt.Sprint(want)))
	}
	return changes
}
