//go:build long

package volumes_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
)

// counterManifest takes the pod's name, its script, and the data sources of its two PVCs.
const counterManifest = `
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: %[1]s-a}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 10Mi}}, dataSource: %[3]s}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: %[1]s-b}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 10Mi}}, dataSource: %[4]s}
---
apiVersion: v1
kind: Pod
metadata: {name: %[1]s}
spec:
  terminationGracePeriodSeconds: 1
  containers:
  - name: c
    image: busybox
    command: [sh, -c, %[2]q]
    volumeMounts: [{name: a, mountPath: /a}, {name: b, mountPath: /b}]
  volumes:
  - {name: a, persistentVolumeClaim: {claimName: %[1]s-a}}
  - {name: b, persistentVolumeClaim: {claimName: %[1]s-b}}
`

// The writer appends to its two volumes in turn, so at any instant they differ by at most one line.
func TestSnapshotsOfAPodShowOneInstant(t *testing.T) {
	c, kubectl := harness.NewExampleCluster(t, 1, 2)
	volume := func(args ...string) {
		t.Helper()
		harness.MustRun(t, harness.Muster(), slices.Concat([]string{"volume"}, args, []string{"--kubeconfig", c.Kubeconfig()})...)
	}
	start := func(name, script, a, b string) {
		t.Helper()
		kubectl.Do(t, harness.Step{Args: "apply -f -", Stdin: fmt.Sprintf(counterManifest, name, script, a, b)})
		kubectl.Do(t, harness.Step{Args: "wait --for=condition=Ready --timeout=2m pod/" + name})
	}
	const snapshot = "{apiGroup: snapshot.storage.k8s.io, kind: VolumeSnapshot, name: writer-%s-one}"
	const clone = "{kind: PersistentVolumeClaim, name: restored-%s}"
	const compare = ` -- sh -c 'a=$(wc -l </a/log) b=$(wc -l </b/log); [ $b -gt 0 -a $a -ge $b -a $a -le $((b+1)) ] && echo consistent || echo $a $b'`

	volume("snapshot-api")
	start("writer", "while :; do echo >>/a/log; echo >>/b/log; usleep 1000; done", "null", "null")
	volume("snapshot", "writer", "--set", "one")
	kubectl.Do(t, harness.Step{Args: "delete pod/writer pvc/writer-a pvc/writer-b --timeout=2m"})

	start("restored", "sleep 10000", fmt.Sprintf(snapshot, "a"), fmt.Sprintf(snapshot, "b"))
	kubectl.Do(t, harness.Step{Args: "exec restored" + compare, Want: "consistent"})
	kubectl.Do(t, harness.Step{Args: "delete volumesnapshots -l muster.io/snapshot-set=one --timeout=2m"})
	kubectl.Do(t, harness.Step{Args: "get volumesnapshotcontents", Want: "No resources found", Poll: true})

	start("cloned", "sleep 10000", fmt.Sprintf(clone, "a"), fmt.Sprintf(clone, "b"))
	kubectl.Do(t, harness.Step{Args: "exec cloned" + compare, Want: "consistent"})
}
