package plan_test

import (
	"fmt"
	"testing"

	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/plan"
)

type objects = []*plan.Object

type scenario struct {
	world
	want []string
}

func run(t *testing.T, scenarios map[string]scenario) {
	for name, s := range scenarios {
		t.Run(name, func(t *testing.T) { check(t, s.describe(t, plan.Request{}), s.want...) })
	}
}

func lines(want ...string) []string { return want }

func web(image string, replicas int, more ...string) *plan.Object {
	return object("Deployment/web", append(more, fmt.Sprintf("spec: {replicas: %d, template: {spec: {containers: [{name: web, image: %s}]}}}", replicas, image))...)
}

func TestRevert(t *testing.T) {
	image := plan.Delta{Before: web("a", 1), After: web("b", 1)}
	applied := func(value string) string {
		return "metadata: {annotations: {kubectl.kubernetes.io/last-applied-configuration: " + value + ", meta.helm.sh/release-name: shop}}"
	}
	cron := func(suspend bool) *plan.Object {
		return object("CronJob/c", fmt.Sprintf("spec: {suspend: %t}", suspend))
	}
	released := func(policy string) *plan.Object {
		return object("PersistentVolume/v", "spec: {persistentVolumeReclaimPolicy: "+policy+"}, status: {phase: Released}")
	}
	revision := func(number int) string {
		return fmt.Sprintf("metadata: {annotations: {deployment.kubernetes.io/revision: '%d'}}", number)
	}
	rescaled := plan.Delta{Before: web("a", 5), After: web("b", 2)}
	autoscaler := object("HorizontalPodAutoscaler/web", "spec: {scaleTargetRef: {kind: Deployment, name: web}}")
	secret := object("Secret/db", "data: {password: c2VjcmV0}")
	stop := plan.Delta{Before: object("Pod/web-1"), After: object("Pod/web-1", "metadata: {annotations: {muster.io/container-requests: stop}}")}
	run(t, map[string]scenario{
		"request to a pod that is gone": {world{history: []plan.Delta{stop}}, lines("")},
		"only the changed fields":       {world{history: []plan.Delta{image}, live: objects{web("b", 5)}}, lines("update deployment/web image: b → a")},
		"already reverted":              {world{history: []plan.Delta{image}, live: objects{web("a", 5)}}, lines("")},
		"changed again": {world{history: []plan.Delta{image, {Before: web("b", 1), After: web("c", 1)}, {Before: web("c", 1), After: web("c", 2)}}, live: objects{web("c", 2)}},
			lines("error: spec.template.spec.containers[web].image of deployment/web has changed since, in change 2 by ann…")},
		"changed in a gap": {world{history: []plan.Delta{image}, live: objects{web("c", 1)}}, lines("error: spec.template.spec.containers[web].image of deployment/web has changed since, and the history…")},
		"deleted since":    {world{history: []plan.Delta{image}}, lines("error: deployment/web has been deleted since…")},
		"applied again, by Helm": {world{history: []plan.Delta{{Before: web("a", 1, applied("p")), After: web("b", 1, applied("q"))}}, live: objects{web("b", 2, applied("r"))}},
			lines("update deployment/web image: b → a", "note deployment/web: The Helm release shop manages…")},
		"replaced, and numbered again": {
			world{history: []plan.Delta{{Before: web("a", 1, revision(1)), After: web("b", 1)}}, live: objects{web("b", 1, revision(2))}},
			lines("update deployment/web image: b → a")},
		"autoscaled since": {world{history: []plan.Delta{rescaled}, live: objects{web("b", 4), autoscaler}},
			lines("update deployment/web image: b → a", "note deployment/web: It keeps its current number of replicas…")},
		"scaled since":  {world{history: []plan.Delta{rescaled}, live: objects{web("b", 4)}}, lines("error: spec.replicas…")},
		"stopped since": {world{history: []plan.Delta{rescaled}, live: objects{web("b", 0), autoscaler}}, lines("error: spec.replicas…")},
		"resumed CronJob": {world{history: []plan.Delta{{Before: cron(false), After: cron(true)}}, live: objects{cron(true)}},
			lines("update cronjob/c suspend: true → false", "note cronjob/c: Missed runs are skipped…")},
		"resumed CronJob, by an editor": {world{history: []plan.Delta{{Before: cron(false), After: cron(true)}}, live: objects{cron(true)}, forbidden: "status"},
			lines("update cronjob/c suspend: true → false", "note cronjob/c: A missed run may start…")},
		"reclaim policy of a released volume": {world{history: []plan.Delta{{Before: released("Delete"), After: released("Retain")}}, live: objects{released("Retain")}},
			lines("error: persistentvolume/v is released…")},
		"values of a Secret": {world{history: []plan.Delta{{Before: object("Secret/db"), After: object("Secret/db", "data: {password: ''}"), SecretChanged: true}}, live: objects{secret}},
			lines("note secret/db: The values of Secrets are never recorded…")},
		"creation": {world{history: []plan.Delta{{After: web("a", 1)}}, live: objects{web("a", 1)}}, lines("delete deployment/web")},
		"creation, changed since": {world{history: []plan.Delta{{After: web("a", 1)}, image}, live: objects{web("b", 1)}},
			lines("error: deployment/web has changed since it was created, in change 2…")},
		"creation, replaced since": {world{history: []plan.Delta{{After: web("a", 1)}}, live: objects{web("a", 1, "metadata: {uid: new}")}}, lines("note deployment/web: It has already been deleted.")},
		"creation of a namespace in use": {world{history: []plan.Delta{{After: object("Namespace/shop")}, {After: secret}}, live: objects{object("Namespace/shop"), secret}},
			lines("error: deleting namespace/shop would also delete secret/db, from change 2…")},
	})
}

func TestRestore(t *testing.T) {
	const namespace = "create namespace/shop"
	shop, settings := object("Namespace/shop"), object("ConfigMap/settings")
	crd := object("CustomResourceDefinition/databases.example.com", "spec: {group: example.com, names: {kind: Database}}")
	service := object("Service/web", "spec: {clusterIP: 10.96.0.7, clusterIPs: [10.96.0.7], ports: [{port: 1, nodePort: 30001}, {port: 2, nodePort: 30002}]}")
	secret := object("Secret/db", "type: Opaque, data: {user: '', password: ''}")
	user := object("Deployment/api", "spec: {template: {spec: {containers: [{env: [{valueFrom: {secretKeyRef: {name: db}}}]}]}}}")
	const secretNote = "note secret/db: Its values are not kept. Create it again with the type Opaque and the keys password, user. It is needed by deployment/api."
	run(t, map[string]scenario{
		"order, and what controllers create": {world{history: deletedNamespace(object("ResourceQuota/q"), web("a", 1), object("LimitRange/l"), object("Pod/p", "spec: {nodeName: n1}"),
			object("ReplicaSet/web-1", ownedBy("Deployment/web")), object("ConfigMap/kube-root-ca.crt"), object("ServiceAccount/default"))},
			lines(namespace, "create serviceaccount/default", "create pod/p nodeName: n1 → (none)", "create limitrange/l", "create deployment/web", "create resourcequota/q")},
		"still terminating": {world{history: deletedNamespace(settings)[:2], live: objects{terminating(shop)}}, lines("error: namespace/shop is still terminating…")},
		"the removal":       {world{history: deletedNamespace()[1:]}, lines("error: this change only completed the deletion of namespace/shop…")},
		"end in a gap":      {world{history: deletedNamespace(settings)[:2]}, lines(namespace, "create configmap/settings", "note namespace/shop: The history does not contain the end…")},
		"name used again": {world{history: append(deletedNamespace(settings), plan.Delta{After: shop}, plan.Delta{Before: web("a", 1)}), live: objects{object("Namespace/shop", "metadata: {uid: new}")}},
			lines("create configmap/settings", "note /: Objects that exist again are left unchanged: namespace/shop.")},
		"namespace deleted later": {world{history: []plan.Delta{{Before: settings}}}, lines("error: the namespace of configmap/settings no longer exists…")},
		"CRD": {world{history: deletedWith(crd, object("Database/db"), settings), live: objects{shop}},
			lines("create customresourcedefinition/databases.example.com", "create database/db")},
		"free addresses": {world{history: deletedNamespace(service)}, lines(namespace, "create service/web")},
		"taken addresses": {world{history: deletedNamespace(service), taken: []string{"10.96.0.7", "UDP/30002"}},
			lines(namespace, `create service/web clusterIP: 10.96.0.7 → (none), clusterIPs: ["10.96.0.7"] → (none), ports[2].nodePort: 30002 → (none)`,
				"note service/web: The cluster IP 10.96.0.7…", "note service/web: The node port 30002…")},
		"Secret":       {world{history: deletedNamespace(secret, user, web("a", 1))}, lines(namespace, "create deployment/api", "create deployment/web", secretNote)},
		"Secret alone": {world{history: []plan.Delta{{Before: secret}}, live: objects{shop, user}}, lines(secretNote)},
		"finished": {world{history: deletedNamespace(object("Job/j", "status: {conditions: [{type: Complete, status: 'True'}]}"), object("Pod/p", "status: {phase: Succeeded}"))},
			lines(namespace, "note pod/p: Not restored, because it had finished…", "note job/j: Not restored, because it had finished…")},
		"finished custom resource": {world{history: deletedNamespace(object("Database/restore", "status: {phase: Completed}"))},
			lines(namespace, "note database/restore: Not restored, because it had finished…")},
		"an operator's Secret": {world{history: deletedNamespace(object("Database/db"), object("Secret/s", ownedBy("Database/db")), object("PersistentVolumeClaim/c"))},
			lines(namespace, "create persistentvolumeclaim/c", "create database/db", "note secret/s: Its values are not kept. Its controller, Database db…")},
		"running Job": {world{history: deletedNamespace(object("Job/j", "spec: {selector: {matchLabels: {a: j}}, template: {metadata: {labels: {controller-uid: j}}}}"))},
			lines(namespace, "create job/j selector removed, suspend: (none) → true, labels.controller-uid: j → (none)", "note job/j: Restored suspended…")},
	})
}

func TestVolumes(t *testing.T) {
	const namespace, mounts = "create namespace/shop", "volumes: [{persistentVolumeClaim: {claimName: data}}]"
	const bound = "annotations: {pv.kubernetes.io/bound-by-controller: 'yes'}"
	shop, claim := object("Namespace/shop"), object("PersistentVolumeClaim/data", "spec: {volumeName: v}")
	app := object("Deployment/app", "spec: {replicas: 2, template: {spec: {"+mounts+"}}}")
	volume := func(policy, claim string) objects {
		return objects{object("PersistentVolume/v", "spec: {persistentVolumeReclaimPolicy: "+policy+", claimRef: {apiVersion: v1, kind: PersistentVolumeClaim, namespace: shop, name: "+claim+", uid: old}}")}
	}
	set := func(replicas int, more ...string) *plan.Object {
		return object("StatefulSet/db", append(more, fmt.Sprintf("spec: {replicas: %d, volumeClaimTemplates: [{metadata: {name: d}}]}", replicas))...)
	}
	stopped := func(why string) []string {
		return lines(namespace, "create deployment/app replicas: 2 → 0", "note persistentvolumeclaim/data: Not restored, because "+why+"…",
			"note deployment/app: Restored with 0 replicas, without the data of persistentvolumeclaim/data. After you have restored the data: kubectl scale deployment/app -n shop --replicas=2")
	}
	first := object("PersistentVolumeClaim/d-db-0", "spec: {volumeName: v}")
	replacement := object("PersistentVolumeClaim/data", "metadata: {uid: new, creationTimestamp: '2026-01-31T08:00:00Z', "+bound+"}, spec: {volumeName: w}")
	run(t, map[string]scenario{
		"retained": {world{history: deletedNamespace(app, claim), live: volume("Retain", "data")},
			lines(namespace, "update persistentvolume/v claimRef.uid: old → (none)", "create persistentvolumeclaim/data", "create deployment/app")},
		"never bound":   {world{history: deletedNamespace(app, object("PersistentVolumeClaim/data"))}, lines(namespace, "create persistentvolumeclaim/data", "create deployment/app")},
		"deleted":       {world{history: deletedNamespace(app, claim)}, stopped("persistentvolume/v was deleted")},
		"being deleted": {world{history: deletedNamespace(app, claim), live: volume("Delete", "data")}, stopped("persistentvolume/v is being deleted")},
		"reused":        {world{history: deletedNamespace(app, claim), live: volume("Retain", "other")}, stopped("persistentvolume/v now belongs")},
		"forbidden":     {world{history: deletedNamespace(app, claim), live: volume("Retain", "data"), forbidden: "PersistentVolume"}, stopped("you may not read")},
		"other workloads": {world{history: deletedNamespace(object("Pod/p", "spec: {"+mounts+"}"), object("DaemonSet/d", "spec: {template: {spec: {"+mounts+"}}}"),
			object("CronJob/c", "spec: {jobTemplate: {spec: {template: {spec: {"+mounts+"}}}}}"))},
			lines(namespace, "create cronjob/c suspend: (none) → true", "note pod/p: Not restored…", "note daemonset/d: Not restored…", "note cronjob/c: Restored suspended…")},
		"autoscaler from zero": {world{history: deletedNamespace(set(1), object("HorizontalPodAutoscaler/h", "spec: {minReplicas: 0, scaleTargetRef: {name: db}}"))},
			lines(namespace, "create statefulset/db replicas: 1 → 0", "note statefulset/db: Restored with 0…", "note horizontalpodautoscaler/h: Not restored, because it could start statefulset/db.")},
		"operator": {world{history: []plan.Delta{{Before: object("Database/pg")}, {Before: set(1, ownedBy("Database/pg"))}}, live: objects{shop}},
			lines("note database/pg: Not restored, because it would start without the data of persistentvolumeclaim/d-db-0.")},
		"claim templates":     {world{history: []plan.Delta{{Before: set(1)}}, live: objects{shop, first}}, lines("create statefulset/db")},
		"one replica's claim": {world{history: []plan.Delta{{Before: set(2)}}, live: objects{shop, first}}, lines("create statefulset/db replicas: 2 → 0", "note statefulset/db: Restored with 0 replicas, without the data of persistentvolumeclaim/d-db-1.…")},
		"claim awaits collection": {world{history: []plan.Delta{{Before: set(1)}}, live: objects{shop, object("PersistentVolumeClaim/d-db-0", ownedBy("StatefulSet/db"))}},
			lines("error: persistentvolumeclaim/d-db-0 is still terminating…")},
		"autoscaler at zero": {world{history: deletedNamespace(set(0), object("Database/scaler", "spec: {scaleTargetRef: {name: db}}"))},
			lines(namespace, "create statefulset/db", "note database/scaler: Not restored, because it could start statefulset/db.")},
		"scaling down deletes volumes": {world{history: deletedNamespace(object("StatefulSet/db",
			"spec: {replicas: 2, volumeClaimTemplates: [{metadata: {name: d}}], persistentVolumeClaimRetentionPolicy: {whenScaled: Delete}}"))},
			lines(namespace, "note statefulset/db: Not restored…")},
		"scaled down": {world{history: []plan.Delta{{Before: set(2), After: set(1)}}, live: objects{set(1), first}},
			lines("error: statefulset/db would start pods without the data of persistentvolumeclaim/d-db-1…")},
		"claim replaced since": {world{history: []plan.Delta{{Before: app}, {Before: claim}, {After: replacement}}, live: objects{shop, replacement}},
			lines("create deployment/app replicas: 2 → 0", "note deployment/app…")},
	})
}

func TestSelection(t *testing.T) {
	w := world{history: deletedNamespace(object("ConfigMap/a"), object("ConfigMap/b"))}
	named := func(name string) func(plan.Key) bool { return func(k plan.Key) bool { return k.Name == name } }
	check(t, w.describe(t, plan.Request{Selected: named("b")}), "create namespace/shop", "create configmap/b")
	check(t, w.describe(t, plan.Request{Selected: named("shop"), Excluded: named("b")}), "create namespace/shop", "create configmap/a")

	set := object("StatefulSet/db", "spec: {replicas: 1, volumeClaimTemplates: [{metadata: {name: d}}]}")
	claim := object("PersistentVolumeClaim/d-db-0", ownedBy("StatefulSet/db"), "spec: {volumeName: v}")
	w = world{history: []plan.Delta{{Before: set}, {Before: claim}},
		live: objects{object("Namespace/shop"), object("PersistentVolume/v", "spec: {persistentVolumeReclaimPolicy: Retain}")}}
	check(t, w.describe(t, plan.Request{Selected: named("db")}), "update persistentvolume/v…", "create persistentvolumeclaim/d-db-0…", "create statefulset/db")
}

func TestTooLargeForOneTransaction(t *testing.T) {
	var contents objects
	for i := range 1200 {
		contents = append(contents, object(fmt.Sprint("ConfigMap/c", i)))
	}
	w := world{history: deletedNamespace(contents...)}
	check(t, w.describe(t, plan.Request{}), "error: the undo of 1201 objects needs 1201 operations…")
	for _, want := range [][2]int{{1000, 201}, {201, 0}} {
		p, err := plan.New(plan.Request{Change: w.change(0), Partial: true}, w)
		if got := [2]int{len(p.Steps), p.Remaining}; err != nil || got != want {
			t.Fatalf("steps and remaining: %v, want %v: %v", got, want, err)
		}
		for _, s := range p.Steps {
			w.live = append(w.live, s.After)
		}
	}
}
