package plan_test

import (
	"testing"

	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/plan"
)

func TestUndoKeepsTheHostnamesThatItsCommandHasRecorded(t *testing.T) {
	for manager, want := range map[string]string{"muster-compose": "db-x7k2p", "other": ""} {
		before := object("Deployment/db", "metadata: {labels: {app.kubernetes.io/managed-by: "+manager+"}}")
		after := before.DeepCopy()
		after.SetAnnotations(map[string]string{dockercompat.ReplicaName: "shop-db", dockercompat.ReplicaHostnames: "db-x7k2p"})
		change := plan.Combine([]plan.Change{{Objects: []plan.Delta{{Before: before, After: after}}}, {Objects: []plan.Delta{{Before: after}}}})
		if got := change.Objects[0].Before.GetAnnotations()[dockercompat.ReplicaHostnames]; got != want {
			t.Errorf("the Deployment of %s returns with the hostnames %q, want %q", manager, got, want)
		}
	}
}
