//go:build long

package volumes_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
)

const movingWorkload = `
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: notes}
spec:
  selector: {matchLabels: {app: notes}}
  template:
    metadata: {labels: {app: notes}}
    spec:
      terminationGracePeriodSeconds: 1
      containers:
      - {name: c, image: busybox, command: [sleep, "10000"], volumeMounts: [{name: data, mountPath: /data}]}
  volumeClaimTemplates:
  - metadata: {name: data}
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 10Mi}}}
`

// TestMoveAndPromoteCommands follows the guide to standbys and moves.
func TestMoveAndPromoteCommands(t *testing.T) {
	c, kubectl := harness.NewExampleCluster(t, 1, 2)
	muster := func(fails bool, want string, args ...string) string {
		t.Helper()
		out, err := harness.Run(t.Context(), "", harness.Muster(), append(args, "--kubeconfig", c.Kubeconfig())...)
		if err != nil {
			out += err.Error()
		}
		if (err != nil) != fails || !strings.Contains(out, want) {
			t.Fatalf("muster %v: want %q, got\n%s", args, want, out)
		}
		return out
	}
	// locate checks the data, and returns the volume's node.
	locate := func() string {
		t.Helper()
		kubectl.Do(t, harness.Step{Args: "exec notes-0 -- cat /data/file", Want: "precious", Poll: true})
		var listing struct{ Volumes []struct{ Node string } }
		if err := json.Unmarshal([]byte(muster(false, "data-notes-0", "volume", "ls", "-o", "json")), &listing); err != nil {
			t.Fatal(err)
		}
		return listing.Volumes[0].Node
	}
	awaitStandby := func() {
		t.Helper()
		kubectl.Do(t, harness.Step{Args: "wait --for=condition=muster.io/Standby pvc/data-notes-0 --timeout=2m"})
	}
	kubectl.Do(t, harness.Step{Args: "apply -f -", Stdin: movingWorkload})
	kubectl.Do(t, harness.Step{Args: "rollout status statefulset/notes --timeout=2m"})
	kubectl.Do(t, harness.Step{Args: "exec notes-0 -- sh -c 'echo precious >/data/file'"})
	first := locate()
	muster(false, "muster backup setup", "volume", "ls")
	muster(true, "has no standby", "volume", "promote", "data-notes-0")
	muster(true, "node missing does not exist", "volume", "move", "data-notes-0", "--to", "missing", "--timeout=1m")

	muster(false, "no write was lost", "volume", "move", "--node", first, "--timeout=2m")
	if locate() == first {
		t.Fatalf("the volume is still on %s", first)
	}
	kubectl.Do(t, harness.Step{Args: "uncordon " + first})
	kubectl.Do(t, harness.Step{Args: "annotate pv --all muster.io/standby=true"})
	awaitStandby()
	muster(false, "no write was lost", "volume", "promote", "data-notes-0", "--timeout=2m")
	primary := locate()
	awaitStandby()

	c.MustDev(t, "kill", primary)
	kubectl.Do(t, harness.Step{Args: "wait --for=condition=Ready=Unknown node/" + primary + " --timeout=2m"})
	muster(true, "confirmation requires a terminal", "volume", "promote", "data-notes-0")
	muster(false, "are lost", "volume", "promote", "data-notes-0", "--yes", "--timeout=2m")
	if locate() == primary {
		t.Fatalf("the volume is still on %s", primary)
	}
}
