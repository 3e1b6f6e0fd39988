package plan_test

import (
	"fmt"
	"testing"

	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/plan"
)

func database(replicas int, spec string) *plan.Object {
	return object("StatefulSet/db", fmt.Sprintf("spec: {replicas: %d, volumeClaimTemplates: [{metadata: {name: d}}], %s}", replicas, spec))
}

const deletesWhenScaled = "persistentVolumeClaimRetentionPolicy: {whenScaled: Delete}"

func TestAutoscalersStartNothingWithoutData(t *testing.T) {
	const atZero = "status: {conditions: [{type: ScaledToZero, status: 'True'}]}"
	hpa := func(minimum int, more ...string) *plan.Object {
		return object("HorizontalPodAutoscaler/h", append(more, fmt.Sprintf("spec: {minReplicas: %d, scaleTargetRef: {kind: StatefulSet, name: db}}", minimum))...)
	}
	shop, first := object("Namespace/shop"), object("PersistentVolumeClaim/d-db-0", "spec: {volumeName: v}")
	deleted := func(replicas int) []plan.Delta { return []plan.Delta{{Before: database(replicas, "")}} }
	skipped := lines("note statefulset/db: Not restored, because horizontalpodautoscaler/h could start it without the data of persistentvolumeclaim/d-db-0.…")
	mounting := func(claim string) *plan.Object {
		return object("StatefulSet/db", "spec: {replicas: 0, template: {spec: {volumes: [{persistentVolumeClaim: {claimName: "+claim+"}}]}}}")
	}
	run(t, map[string]scenario{
		"deleted at zero":     {world{history: deleted(0), live: objects{shop, hpa(0, atZero)}}, skipped},
		"stopped by the undo": {world{history: deleted(1), live: objects{shop, hpa(0, atZero)}}, skipped},
		"minimum raised":      {world{history: deleted(0), live: objects{shop, hpa(1, atZero)}}, skipped},
		"an operator's HPA":   {world{history: deleted(0), live: objects{shop, hpa(1, ownedBy("Database/scaler"))}}, skipped},
		"unknown": {world{history: deleted(0), live: objects{shop}, forbidden: "autoscalers"},
			lines("note statefulset/db: Not restored, because an autoscaler that you may not list could start it…")},
		"second replica's data": {world{history: append(deleted(0), plan.Delta{Before: object("PersistentVolumeClaim/d-db-1", ownedBy("StatefulSet/db"), "spec: {volumeName: w}")}),
			live: objects{shop, first, hpa(0, atZero)}},
			lines("note persistentvolumeclaim/d-db-1…", "note statefulset/db: Not restored, because horizontalpodautoscaler/h could start it without the data of persistentvolumeclaim/d-db-1.…")},
		"with its data":   {world{history: deleted(0), live: objects{shop, first, hpa(0, atZero)}}, lines("create statefulset/db")},
		"no data to lose": {world{history: []plan.Delta{{Before: database(0, deletesWhenScaled)}}, live: objects{shop, hpa(0, atZero)}}, lines("create statefulset/db")},
		"ordinary HPA":    {world{history: deleted(1), live: objects{shop, hpa(1)}}, lines("create statefulset/db replicas: 1 → 0", "note statefulset/db: Restored with 0…")},
		"restored for a stopped target": {world{history: []plan.Delta{{Before: object("Database/scaler", "spec: {scaleTargetRef: {name: db}}")}}, live: objects{shop, database(0, "")}},
			lines("note database/scaler: Not restored, because it could start statefulset/db.")},
		"reverted minimum": {world{history: []plan.Delta{{Before: hpa(1), After: hpa(0)}}, live: objects{hpa(0, atZero), database(0, "")}},
			lines("error: horizontalpodautoscaler/h could start statefulset/db without its data…")},
		"reverted mount": {world{history: []plan.Delta{{Before: mounting("old"), After: mounting("new")}}, live: objects{mounting("new"), hpa(0, atZero)}},
			lines("error: statefulset/db would start pods without the data of persistentvolumeclaim/old…")},
		"operator that scaled down first": {world{history: []plan.Delta{{Before: object("Database/pg")},
			{Before: object("StatefulSet/db", ownedBy("Database/pg"), "spec: {replicas: 0, volumeClaimTemplates: [{metadata: {name: d}}]}")}}, live: objects{shop}},
			lines("note database/pg: Not restored, because it would start without the data of persistentvolumeclaim/d-db-0.")},
	})
}

func TestVolumesThatAreAboutToBeDeleted(t *testing.T) {
	shop, first := object("Namespace/shop"), object("PersistentVolumeClaim/d-db-0", "spec: {volumeName: v}")
	condemned := object("PersistentVolumeClaim/d-db-1", ownedBy("Pod/db-1"), "spec: {volumeName: v}")
	volume := func(policy, phase string) *plan.Object {
		return object("PersistentVolume/v", "spec: {persistentVolumeReclaimPolicy: "+policy+"}, status: {phase: "+phase+"}")
	}
	retainedWhile := func(phase string) world {
		return world{history: []plan.Delta{{Before: first}, {Before: volume("Delete", phase), After: volume("Retain", phase)}}, live: objects{shop, volume("Retain", "Released")}}
	}
	image := func(name string) *plan.Object {
		return database(1, "template: {spec: {containers: [{name: c, image: "+name+"}]}}")
	}
	run(t, map[string]scenario{
		"scale-down in progress": {world{history: []plan.Delta{{Before: database(2, deletesWhenScaled), After: database(1, deletesWhenScaled)}},
			live: objects{database(1, deletesWhenScaled), first, condemned}},
			lines("error: statefulset/db would start pods without the data of persistentvolumeclaim/d-db-1…")},
		"retained after a scale-down": {world{history: []plan.Delta{{Before: condemned}}, live: objects{shop, volume("Retain", "Released")}},
			lines("update persistentvolume/v…", "create persistentvolumeclaim/d-db-1…")},
		"ephemeral volume": {world{history: []plan.Delta{{Before: object("PersistentVolumeClaim/p-scratch", ownedBy("Pod/p"))}}, live: objects{shop}},
			lines("note persistentvolumeclaim/p-scratch: Not restored, because its controller…")},
		"retained in time":  {retainedWhile("Bound"), lines("update persistentvolume/v…", "create persistentvolumeclaim/d-db-0")},
		"retained too late": {retainedWhile("Released"), lines("note persistentvolumeclaim/d-db-0: Not restored, because persistentvolume/v was released before…")},
		"rollout releases a deleted PVC": {world{history: []plan.Delta{{Before: image("a"), After: image("b")}}, live: objects{image("b"), terminating(first)}},
			lines("error: replacing the pods of statefulset/db would complete the deletion of persistentvolumeclaim/d-db-0…")},
		"rollout without access to PVCs": {world{history: []plan.Delta{{Before: image("a"), After: image("b")}}, live: objects{image("b")}, forbidden: "PersistentVolumeClaim"},
			lines("update statefulset/db image: b → a")},
	})
}

func TestStoppedWorkloadIsSelectedWithItsVolumes(t *testing.T) {
	w := world{history: deletedNamespace(database(0, ""), object("PersistentVolumeClaim/d-db-1", "spec: {volumeName: v}"), object("PersistentVolumeClaim/d-db-x-0")),
		live: objects{object("PersistentVolume/v", "spec: {persistentVolumeReclaimPolicy: Retain}")}}
	check(t, w.describe(t, plan.Request{Selected: func(k plan.Key) bool { return k.Name == "db" }}),
		"create namespace/shop", "update persistentvolume/v…", "create persistentvolumeclaim/d-db-1", "create statefulset/db")
}

func TestSnapshotsAreNotTakenAgain(t *testing.T) {
	snapshot := object("VolumeSnapshot/s", "spec: {source: {persistentVolumeClaimName: d}}")
	run(t, map[string]scenario{
		"deleted": {world{history: []plan.Delta{{Before: snapshot}}, live: objects{object("Namespace/shop")}},
			lines("note volumesnapshot/s: Not restored, because a deleted snapshot cannot be taken again.…")},
		"created": {world{history: []plan.Delta{{After: snapshot}}, live: objects{snapshot}},
			lines("delete volumesnapshot/s", "note volumesnapshot/s: The snapshot's data is deleted permanently…")},
	})
}
