package apps_test

import (
	"slices"
	"testing"

	appsv1 "k8s.io/api/apps/v1"

	"github.com/musterhq/muster/services/apiserver/internal/registry/kindtest"
)

// An update that means the same leaves the stored claim templates and the generation alone, whether
// they have defaults or not. Those of kubectl apply have none.
func TestClaimTemplatesStayAsStored(t *testing.T) {
	const (
		k      = "statefulsets.apps"
		before = `{metadata: {name: w, annotations: {kubectl.kubernetes.io/last-applied-configuration: "{}"}}, spec: {selector: {matchLabels: {app: w}}, template: {metadata: {labels: {app: w}}, spec: {containers: [{name: a, image: a}]}}, volumeClaimTemplates: [{`
		claim  = `metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}`
		typed  = `apiVersion: v1, kind: PersistentVolumeClaim, ` + claim + `}`
		filled = claim + `, volumeMode: Filesystem}, status: {phase: Pending}`
		after  = `}]}}`
	)
	kind := kindtest.Kind(t, k)
	forms := map[string]string{"plain": claim + `}`, "typed": typed, "filled": filled}
	for was, oldClaim := range forms {
		for is, newClaim := range forms {
			old := kindtest.Prepare(kind, kindtest.Decode(t, kind, before+oldClaim+after)).(*appsv1.StatefulSet)
			if mode := old.Spec.VolumeClaimTemplates[0].Spec.VolumeMode; (mode != nil) != (was == "filled") {
				t.Errorf("%s is stored with volumeMode %v", was, mode)
			}
			obj := kindtest.PrepareChange(kind, kindtest.Decode(t, kind, before+newClaim+after), old)
			kindtest.WantErrors(t, kindtest.ValidateChange(kind, obj, old))
			if obj.GetGeneration() != old.GetGeneration() {
				t.Errorf("from %s to %s is a new generation", was, is)
			}
		}
	}
}

// A template may name the source of its data by the newer field alone.
func TestClaimTemplateWithSource(t *testing.T) {
	kind := kindtest.Kind(t, "statefulsets.apps")
	obj := kindtest.Prepare(kind, kindtest.Decode(t, kind, named(`{`+goodSelector+`, `+goodTemplate+`, volumeClaimTemplates: [{metadata: {name: data}, spec: {
		accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}, dataSourceRef: {kind: PersistentVolumeClaim, name: a}}}]}`)))
	kindtest.WantErrors(t, kindtest.ValidateNew(kind, obj))
}

// The controller gives pods their names, so those of the template need not be valid.
func TestNamesInTheTemplateOfAStatefulSet(t *testing.T) {
	kind := kindtest.Kind(t, "statefulsets.apps")
	obj := kindtest.Prepare(kind, kindtest.Decode(t, kind, named(`{`+goodSelector+`, template: {metadata: {labels: {app: w}}, spec: {subdomain: a.b, containers: [{name: a, image: a}]}}}`)))
	kindtest.WantErrors(t, kindtest.ValidateNew(kind, obj))
	if got := kind.Warnings(obj); len(got) != 1 {
		t.Errorf("warnings %q", got)
	}
}

func TestStatefulSetWarnings(t *testing.T) {
	kind := kindtest.Kind(t, "statefulsets.apps")
	obj := kindtest.Decode(t, kind, named(`{revisionHistoryLimit: -1, volumeClaimTemplates: [{spec: {resources: {requests: {storage: 10m}}}}]}`))
	want := []string{
		`spec.volumeClaimTemplates[0].resources.requests[storage]: fractional byte value "10m" is invalid, must be an integer`,
		"spec.revisionHistoryLimit: a negative value retains all historical revisions; a value >= 0 is recommended",
	}
	if got := kind.Warnings(obj); !slices.Equal(got, want) {
		t.Errorf("got %q\nwant %q", got, want)
	}
}
