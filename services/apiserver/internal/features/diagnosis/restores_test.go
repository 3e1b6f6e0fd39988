package diagnosis_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/musterhq/muster/internal/model/localvolume"
)

const restoredClaim = "v1 PersistentVolumeClaim shop/data spec: {volumeName: pv1}, status: {phase: Bound}"

func restoredVolume(host string, waits bool) string {
	annotations := ""
	if waits {
		annotations = localvolume.AnnotationSource + `: '{"backup":true}'`
	}
	return "v1 PersistentVolume /pv1 meta: {annotations: {" + annotations + "}}, status: {phase: Bound}, " +
		"spec: {claimRef: {namespace: shop, name: data}, csi: {driver: local.muster.io, volumeHandle: pv1}, nodeAffinity: {required: " +
		"{nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [" + host + "]}]}]}}}"
}

func TestRestoresThatDoNotFinish(t *testing.T) {
	earlier := func(reason string) string {
		return strings.Replace(event("PersistentVolumeClaim", "data", reason, "no pack"), "@5s", "@1m", 1)
	}
	later := func(reason string) string { return event("PersistentVolumeClaim", "data", reason, "text") }
	waiting, failed := restoredVolume("n1", true), earlier("RestoreFailed")
	user := pod("web-1", "", onNode+claims, "phase: Pending")
	rules{
		"fails": {list{restoredClaim, waiting, failed, user},
			list{"FAILING RestoreFailed persistentvolumeclaims/data [… failed: No pack. | kubectl describe"}},
		"is retried":      {list{restoredClaim, waiting, failed, later("Restoring")}, list{"FAILING RestoreFailed"}},
		"has succeeded":   {list{restoredClaim, waiting, failed, later("Restored")}, nil},
		"has ended":       {list{restoredClaim, restoredVolume("n1", false), failed}, nil},
		"is blocked":      {list{restoredClaim, waiting, earlier("RestoreWaiting")}, list{"DEGRADED RestoreWaiting persistentvolumeclaims/data"}},
		"is in progress":  {list{restoredClaim, waiting, earlier("RestoreWaiting"), later("Restoring")}, nil},
		"waits for a pod": {list{"v1 PersistentVolumeClaim shop/data status: {phase: Pending}", earlier("RestoreWaiting")}, nil},
	}.run(t)
}

func TestSecondCopyOfAVolume(t *testing.T) {
	message := localvolume.OrphansHead(2, "/volumes") + "other, " + localvolume.Orphan{Handle: "pv1", Claim: "shop/data"}.String()
	forged := fmt.Sprintf("v1 Event default/n2.1 type: Warning, involvedObject: {kind: Node, name: n2}, reason: %s, message: %q, "+
		"lastTimestamp: @1m", localvolume.ReasonOrphaned, message)
	const orphans = `storage.k8s.io/v1 CSIStorageCapacity kube-system/local-n2 meta: {annotations: {muster.io/orphans: ` +
		`'{"dir":"/volumes","handles":["other","pv1"]}'}}`
	late := node("n2", nodeUp)
	rules{
		"restored elsewhere": {list{restoredClaim, restoredVolume("n1", false), late, orphans},
			list{"DEGRADED VolumeHasSecondCopy persistentvolumeclaims/data … node n2 has another copy in /volumes/pv1."}},
		"found":            {list{restoredClaim, restoredVolume("n2", false), late, orphans}, nil},
		"still searched":   {list{restoredClaim, restoredVolume("n1", true), late, orphans}, nil},
		"only in an event": {list{restoredClaim, restoredVolume("n1", false), late, forged}, nil},
	}.run(t)
}

func TestInPlaceRestoresThatDoNotFinish(t *testing.T) {
	claim := func(name string, age time.Duration, state string) string {
		since := now.Add(-age).Format(time.RFC3339)
		return fmt.Sprintf(`v1 PersistentVolumeClaim shop/%s meta: {annotations: {%s: '{"id":"r1","since":%q%s}'}}, status: {phase: Bound}`,
			name, localvolume.AnnotationRestoring, since, state)
	}
	const failed, waits = `,"failure":"the disk is full"`, `,"waiting":"node n1 is not ready"`
	rules{
		"has failed": {list{claim("data", time.Second, failed), claim("files", time.Second, failed)},
			list{"DEGRADED RestoreFailed persistentvolumeclaims/data [PersistentVolumeClaim/files] … The disk is full. | muster restore pvc/data"}},
		"has just begun": {list{claim("data", time.Minute, waits)}, nil},
		"waits":          {list{claim("data", 3*time.Minute, waits)}, list{"DEGRADED RestoreWaiting … Node n1 is not ready."}},
	}.run(t)
}
