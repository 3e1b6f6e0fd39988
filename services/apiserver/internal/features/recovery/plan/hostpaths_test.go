package plan_test

import (
	"fmt"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/plan"
)

// mounting returns a workload with one volume.
func mounting(ref, spec, source string, more ...string) *plan.Object {
	pod := fmt.Sprintf("{volumes: [{name: v, %s}], containers: [{volumeMounts: [{name: v}]}]}", source)
	return object(ref, append(more, fmt.Sprintf("spec: {template: {spec: %s}, %s}", pod, spec))...)
}

const hostDir = "hostPath: {path: /srv/db}"

func TestCopySparesTheOriginalsFiles(t *testing.T) {
	copyOf := func(contents ...*plan.Object) plan.Restore {
		r := backups(saved("b", -1, contents...))
		r.Copy = true
		return r
	}
	db := func(source string) *plan.Object { return mounting("Deployment/db", "replicas: 1", source) }
	const create, stopped = "create deployment/db", "note deployment/db: Restored with 0 replicas, because it would write to the original's files in "
	waker := object("HorizontalPodAutoscaler/waker", "spec: {minReplicas: 0, scaleTargetRef: {kind: Deployment, name: db}}")
	retained := object("PersistentVolume/v", "spec: {persistentVolumeReclaimPolicy: Retain, "+hostDir+"}")
	runRestores(t, map[string]restoreScenario{
		"host path": {Restore: copyOf(db(hostDir)), fails: true, want: lines(create, stopped+"the host path /srv/db.…")},
		"NFS":       {Restore: copyOf(db("nfs: {server: nas, path: /db}")), fails: true, want: lines(create, stopped+"the NFS export nas:/db.…")},
		"read-only": {Restore: copyOf(db("nfs: {server: nas, path: /db, readOnly: true}")), want: lines(create)},
		"time zone": {Restore: copyOf(db("hostPath: {path: /etc/localtime}")), want: lines(create)},
		"stopped":   {Restore: copyOf(mounting("Deployment/db", "replicas: 0", hostDir)), want: lines(create, "note deployment/db: It is stopped.…")},
		"DaemonSet": {Restore: copyOf(mounting("DaemonSet/db", "", hostDir)), fails: true, want: lines("note daemonset/db: Not restored, because it would write…")},
		"operator": {Restore: copyOf(object("Database/pg"), mounting("StatefulSet/db", "replicas: 1", hostDir, ownedBy("Database/pg"))), fails: true,
			want: lines("note database/pg: Not restored, because it would write…")},
		"autoscaler": {Restore: copyOf(db(hostDir), waker), fails: true,
			want: lines(create, stopped+"…", "note horizontalpodautoscaler/waker: Not restored, because it could start…")},
		"PersistentVolume": {Restore: copyOf(database(1, ""), bound("v")), live: objects{retained}, fails: true,
			want: lines("create statefulset/db", note("Not restored"), "note statefulset/db: Restored with 0 replicas…")},
	})
}

func TestNothingStartsOnAMissingHostPath(t *testing.T) {
	lacking := func(missing string, contents ...*plan.Object) plan.Restore {
		r := backups(saved("b", -1, contents...))
		r.MissingHostData = func(_ *corev1.PodSpec, _ *corev1.VolumeNodeAffinity, path string) string {
			if path == missing {
				return "it is gone"
			}
			return ""
		}
		return r
	}
	db := mounting("Deployment/db", "replicas: 1", hostDir)
	retained := object("PersistentVolume/v", "spec: {persistentVolumeReclaimPolicy: Retain, "+hostDir+"}")
	static := object("PersistentVolume/v", "spec: {persistentVolumeReclaimPolicy: Retain, local: {path: /srv/db/}}")
	runRestores(t, map[string]restoreScenario{
		"static local volume": {Restore: lacking("/srv/db", database(1, ""), bound("v")), live: objects{static}, fails: true,
			want: lines("update persistentvolume/v…", "create "+claim0, "create statefulset/db", note("It is bound"),
				"note statefulset/db: Restored with 0 replicas, because it is gone.…")},
		"present": {Restore: lacking("/other", db), want: lines("create deployment/db")},
		"missing": {Restore: lacking("/srv/db", db), fails: true,
			want: lines("create deployment/db", "note deployment/db: Restored with 0 replicas, because it is gone.…")},
		"PersistentVolume": {Restore: lacking("/srv/db", database(1, ""), bound("v")), live: objects{retained}, fails: true,
			want: lines("update persistentvolume/v…", "create "+claim0, "create statefulset/db", note("It is bound"),
				"note statefulset/db: Restored with 0 replicas, because it is gone.…")},
	})
}
