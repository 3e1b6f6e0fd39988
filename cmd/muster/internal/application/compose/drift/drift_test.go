package drift_test

import (
	"slices"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/drift"
	"github.com/musterhq/muster/internal/model/objectdiff"
)

const edited = `{"apiVersion": "v1", "kind": "Pod",
"metadata": {"labels": {"app": "web", "team": "a", "hash": "1"}, "managedFields": [
  {"manager": "muster-compose", "fieldsV1": {"f:metadata": {"f:labels": {"f:app": {}}},
    "f:spec": {"f:containers": {"k:{\"name\":\"web\"}": {".": {}, "f:image": {}}}}}},
  {"manager": "muster-controller-manager", "fieldsV1": {"f:metadata": {"f:labels": {"f:hash": {}}}}},
  {"manager": "operator", "subresource": "status", "fieldsV1": {"f:status": {}}},
  {"manager": "kubectl-edit", "fieldsV1": {"f:metadata": {"f:labels": {".": {}, "f:app": {}, "f:team": {}}},
    "f:spec": {"f:containers": {"k:{\"name\":\"web\"}": {"f:tty": {}}, "k:{\"name\":\"debug\"}": {".": {}, "f:name": {}}}}}}]},
"spec": {"containers": [{"name": "web", "image": "web", "tty": true}, {"name": "debug"}]}}`

func TestWithoutRemovesWhatOnlyOthersOwn(t *testing.T) {
	o := &unstructured.Unstructured{}
	if err := o.UnmarshalJSON([]byte(edited)); err != nil {
		t.Fatal(err)
	}
	got := drift.Managers(o)
	for _, field := range objectdiff.Fields(drift.Without(o), o.Object) {
		got = append(got, field.Path.String())
	}
	want := []string{"kubectl-edit", "metadata.labels.team", "spec.containers[debug]", "spec.containers[web].tty"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
