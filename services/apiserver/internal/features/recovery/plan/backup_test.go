package plan_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/plan"
)

const claim0 = "persistentvolumeclaim/d-db-0"

// bound returns the PVC of the StatefulSet db with a provisioned volume. Its UID is the volume's name.
func bound(volume string) *plan.Object {
	return object("PersistentVolumeClaim/d-db-0",
		"metadata: {uid: "+volume+", annotations: {pv.kubernetes.io/bound-by-controller: 'yes'}}, spec: {volumeName: "+volume+"}")
}

// saved returns a backup of shop. Each of its volumes has size bytes, in a snapshot with the backup's name, or no data
// if size is negative.
func saved(name string, size int64, contents ...*plan.Object) plan.Backup {
	b := plan.Backup{Name: name, Namespace: object("Namespace/shop"), Objects: contents, Volumes: map[string]plan.Saved{}}
	for _, o := range contents {
		if o.GetKind() == "PersistentVolumeClaim" && size >= 0 {
			b.Volumes[plan.VolumeID(o)] = plan.Saved{Snapshot: name, Size: size}
		}
	}
	return b
}

func backups(all ...plan.Backup) plan.Restore { return plan.Restore{Backups: all, Namespace: "shop"} }

type restoreScenario struct {
	plan.Restore
	live      objects
	nodesDown bool
	// want has the steps, without the namespace, and the notes.
	want  []string
	fails bool
}

func runRestores(t *testing.T, scenarios map[string]restoreScenario) {
	for name, s := range scenarios {
		t.Run(name, func(t *testing.T) {
			w := world{live: s.live, nodesDown: s.nodesDown}
			for _, o := range s.live {
				if o.GetKind() == "PersistentVolume" {
					s.Volumes = append(s.Volumes, o)
				}
			}
			p, err := plan.NewRestore(s.Restore, w)
			fails := err != nil
			for _, n := range p.Notes {
				fails = fails || (n.Missing && !n.Harmless)
			}
			if fails != s.fails {
				t.Errorf("fails: %t", fails)
			}
			check(t, strings.TrimPrefix(w.format(p, err), "create namespace/shop\n"), s.want...)
		})
	}
}

func from(backup string) string { return "create " + claim0 + " from " + backup }
func note(text string) string   { return "note " + claim0 + ": " + text + "…" }

func TestRestoreChoosesTheData(t *testing.T) {
	const start = "create statefulset/db"
	db, shop := database(1, ""), object("Namespace/shop")
	good := saved("old", 9, db, bound("v"))
	ending := saved("new", 9, terminating(bound("v")))
	ending.Namespace = terminating(shop)
	restoredCopy := saved("new", 5, db, bound("w"))
	restoredCopy.Volumes["w"] = plan.Saved{Snapshot: "new", Size: 5, Restored: true}
	password := object("Secret/password")
	user := object("Deployment/api", "spec: {template: {spec: {volumes: [{secret: {secretName: password}}]}}}")
	undone := saved("new", 0, user)
	undone.Namespace = object("Namespace/shop", "metadata: {uid: again}")
	withObsolete := saved("old", 9, db, bound("v"), object("PersistentVolumeClaim/obsolete", "metadata: {uid: o}, spec: {volumeName: o}"))
	future := saved("old", 9, db, bound("v"))
	future.Volumes["v"] = plan.Saved{Snapshot: "old", Size: 9, Taken: time.Now().AddDate(1, 0, 0)}
	const ambiguous = "error: " + claim0 + " was emptied or replaced between the backups, so choose its data: --from new…"
	runRestores(t, map[string]restoreScenario{
		"wrong clock":           {Restore: backups(saved("new", 9, db, bound("v")), future), want: lines(from("new"), start)},
		"terminating PVC":       {Restore: backups(saved("new", 9, db, terminating(bound("v")))), want: lines(from("new"), start)},
		"terminating namespace": {Restore: backups(ending, good), want: lines(from("new"), start)},
		"after an undo": {Restore: backups(saved("new", 0, database(0, "")), good), live: objects{shop, database(0, "")},
			want: lines(from("old"), note("The data comes from old"))},
		"Secret after an undo": {Restore: backups(undone, saved("old", 0, password, object("Secret/unused"))),
			want: lines("create secret/password", "create deployment/api", "note secret/password: It comes from old…")},
		"excluded since": {Restore: backups(saved("new", -1, db, bound("v")), good), want: lines(from("old"), start, note("The data comes from old"))},
		"pending successor": {Restore: backups(saved("new", -1, db, object("PersistentVolumeClaim/d-db-0")), good),
			want: lines(from("old"), start, note("The data comes from old"))},
		"empty successor":       {Restore: backups(saved("new", 0, db, bound("w")), good), want: lines(from("old"), start, note("The data comes from old"))},
		"initialized successor": {Restore: backups(saved("new", 5, db, bound("w")), good), want: lines(ambiguous), fails: true},
		"emptied":               {Restore: backups(saved("new", 0, db, bound("v")), good), want: lines(ambiguous), fails: true},
		"restored successor":    {Restore: backups(restoredCopy, good), want: lines(from("new"), start)},
		"no data": {Restore: backups(saved("new", -1, db, bound("v"))), fails: true,
			want: lines(start, note("Not restored, because the backups lack its data"), "note statefulset/db: Restored with 0 replicas…")},
		"no PVC after an undo": {Restore: backups(saved("new", 0, database(0, ""))), live: objects{shop, database(0, "")}, fails: true,
			want: lines(note("Not restored, because the backups lack this PVC"))},
		"never started": {Restore: backups(saved("new", 0, database(0, ""))),
			want: lines(start, note("Not restored, because the backups lack this PVC"))},
		"empty namespace": {Restore: backups(saved("new", 0, object("ServiceAccount/default"), object("ConfigMap/kube-root-ca.crt")), good),
			live: objects{shop}, want: lines(from("old"), start)},
		"deleted with its workload": {Restore: backups(saved("new", 0, password), good), live: objects{shop, password}, fails: true,
			want: lines(note("Not restored, because it was deleted before the newest backup"))},
		"deleted before another PVC": {Restore: backups(saved("new", 9, db, bound("v")), withObsolete), live: objects{shop},
			want: lines(from("new"), start, "note persistentvolumeclaim/obsolete: Not restored, because it was deleted before…")},
		"deleted before the namespace": {Restore: backups(saved("new", 0, password), good),
			want: lines("create secret/password", note("Not restored, because it was deleted before"))},
	})
}

func TestRestoreConsidersTheCluster(t *testing.T) {
	const start, stopped = "create statefulset/db", "note statefulset/db: Restored with 0 replicas…"
	shop := object("Namespace/shop")
	good := backups(saved("old", 9, database(1, ""), bound("v")))
	chosen, accepting := good, good
	chosen.Chosen, accepting.KeepExisting = true, true
	volume := func(name, annotations string) *plan.Object {
		return object("PersistentVolume/"+name, "metadata: {annotations: {"+annotations+"}}",
			"spec: {persistentVolumeReclaimPolicy: Retain, claimRef: {namespace: shop, name: d-db-0, uid: "+name+"}}")
	}
	unsaved, waiting := backups(saved("old", -1, database(1, ""), bound("v"))), good
	waiting.Awaited = map[string]string{"d-db-0": "other"}
	annotated, recreated := bound("v"), bound("v")
	annotated.SetAnnotations(map[string]string{"muster.io/restore": "old"})
	recreated.SetUID("again")
	const reserve = "update persistentvolume/v…"
	named := note("It gets the backup's data. The retained persistentvolume/v belonged to this PVC")
	runRestores(t, map[string]restoreScenario{
		"retained": {Restore: good, live: objects{shop, volume("v", "")},
			want: lines("update persistentvolume/v…", "create "+claim0, start, note("It is bound to the retained persistentvolume/v again"))},
		"retained on a node that is down": {Restore: good, live: objects{volume("v", "")}, nodesDown: true, fails: true,
			want: lines(reserve, "create "+claim0, start, note("It is bound to the retained persistentvolume/v, whose node is not ready"))},
		"retained on a lost disk, without a backup": {Restore: unsaved, live: objects{volume("v", "muster.io/data-lost: gone")}, fails: true,
			want: lines(reserve, "create "+claim0, start, note("The node of persistentvolume/v has lost the data"))},
		"names a released volume": {Restore: good, live: objects{shop, recreated, volume("v", "")}, fails: true,
			want: lines(start, note("Not restored, because it exists, and cannot bind"), stopped)},
		"volume is missing": {Restore: accepting, live: objects{shop, bound("v")}, fails: true,
			want: lines(start, note("Not restored, because it exists, and persistentvolume/v does not"), stopped)},
		"outdated annotation": {Restore: accepting, live: objects{shop, annotated, volume("v", "")},
			want: lines(start, note("It keeps its present data"))},
		"after the restore of the cluster": {Restore: waiting, live: objects{shop, bound("v"), volume("v", "")}, fails: true,
			want: lines(start, note("Not restored, because it is waiting for another restore"), stopped)},
		"retained, with --from":    {Restore: chosen, live: objects{volume("v", "")}, want: lines(from("old"), start, named)},
		"retained on a lost disk":  {Restore: good, live: objects{volume("v", "muster.io/data-lost: gone")}, want: lines(from("old"), start, named)},
		"original exists":          {Restore: good, live: objects{shop, bound("v"), volume("v", "")}, fails: true, want: lines(start, note("Not restored, because it exists"))},
		"original is accepted":     {Restore: accepting, live: objects{shop, bound("v"), volume("v", "")}, want: lines(start, note("It keeps its present data"))},
		"successor exists":         {Restore: good, live: objects{shop, bound("w"), volume("w", "")}, fails: true, want: lines(start, note("Not restored, because another PVC"), stopped)},
		"pending successor exists": {Restore: accepting, live: objects{shop, object("PersistentVolumeClaim/d-db-0")}, fails: true, want: lines(start, note("Not restored"), stopped)},
		"repeated": {Restore: good, live: objects{shop, bound("w"), volume("w", plan.AnnotationRestoredFrom+": old")},
			want: lines(start, note("An earlier restore"))},
		"terminating PVC": {Restore: good, live: objects{shop, terminating(bound("v"))}, fails: true,
			want: lines("error: " + claim0 + " is still terminating, and a deletion cannot be canceled. PersistentVolumeClaim shop/d-db-0 was deleted…")},
		"terminating namespace": {Restore: good, live: objects{terminating(shop)}, fails: true, want: lines("error: namespace/shop is still terminating…")},
	})
}

func TestRestoreRepeatsNoWork(t *testing.T) {
	pod := object("Pod/migrate", "spec: {restartPolicy: Never, volumes: [{persistentVolumeClaim: {claimName: d-db-0}}]}")
	runRestores(t, map[string]restoreScenario{
		"Job": {Restore: backups(saved("b", 0, object("Job/j"))), want: lines("create job/j", "note job/j: Restored suspended…")},
		"pod": {Restore: backups(saved("b", 9, bound("v"), pod)), want: lines(from("b"), "note pod/migrate: Not restored, because it runs to completion…")},
	})
}

func TestRestoreReportsRolloutsThatWereHeldBack(t *testing.T) {
	canary := object("StatefulSet/db", "spec: {replicas: 3, updateStrategy: {rollingUpdate: {partition: 2}}}",
		"status: {currentRevision: a, updateRevision: b}")
	runRestores(t, map[string]restoreScenario{
		"partition": {Restore: backups(saved("b", 0, canary)), fails: true,
			want: lines("create statefulset/db", "note statefulset/db: Restored with 0 replicas, because a partition…")},
		"paused": {Restore: backups(saved("b", 0, object("Deployment/web", "spec: {paused: true}"))),
			want: lines("create deployment/web", "note deployment/web: It is paused…")},
	})
}

func TestRejectedRevisionsStayOut(t *testing.T) {
	template := func(image string) string {
		return "template: {spec: {containers: [{name: c, image: " + image + "}], volumes: [{persistentVolumeClaim: {claimName: d-db-0}}]}}"
	}
	for _, c := range []struct {
		kind, state, image string
		stopped            bool
	}{
		{"Deployment", `"phase":"RolledBack"`, "stable", false},
		{"Deployment", `"phase":"AwaitingApproval"`, "stable", false},
		{"Deployment", `"phase":"Halted"`, "stable", true},
		{"Deployment", `"phase":"Promoting"`, "new", false},
		{"Deployment", `"phase":"Succeeded"`, "new", false},
		{"DaemonSet", `"phase":"RolledBack","revision":2`, "stable", false},
		{"StatefulSet", `"phase":"RolledBack","revision":2`, "stable", false},
		{"StatefulSet", `"phase":"Halted","revision":2,"touched":[1]`, "stable", true},
		{"StatefulSet", `"phase":"Observing","revision":2,"touched":[0,1]`, "new", false},
	} {
		revision := func(name string, number int, state string) *plan.Object {
			o := object("ControllerRevision/"+name, ownedBy(c.kind+"/app"), fmt.Sprintf("revision: %d, data: {spec: {%s}}", number, template(name)))
			if c.kind == "Deployment" {
				o = object("ReplicaSet/"+name, ownedBy("Deployment/app"), "spec: {"+template(name)+"}")
			}
			o.SetAnnotations(map[string]string{"deployment.kubernetes.io/revision": fmt.Sprint(number), "muster.io/rollout-state": state})
			return o
		}
		workload := object(c.kind+"/app", "metadata: {annotations: {muster.io/rollout: rolling}}, spec: {replicas: 2, "+template("new")+"}")
		stable, latest := revision("stable", 1, ""), revision("new", 2, `{"stable":"stable",`+c.state+"}")
		restored, err := plan.NewRestore(backups(saved("b", 9, bound("v"), workload, stable, latest)), world{})
		if err != nil {
			t.Fatal(err)
		}
		w := world{history: []plan.Delta{{Before: workload}, {Before: stable}, {Before: latest}}, live: objects{object("Namespace/shop"), bound("v")}}
		undone, err := plan.New(plan.Request{Change: w.change(0)}, w)
		if err != nil {
			t.Fatal(err)
		}
		for _, p := range []plan.Plan{restored, undone} {
			got := fmt.Sprint(p.Steps[len(p.Steps)-1].After.Object["spec"])
			if !strings.Contains(got, "image:"+c.image) || strings.Contains(got, "replicas:0") != c.stopped {
				t.Errorf("%s with %s: %s", c.kind, c.state, got)
			}
		}
	}
}

func TestUndoKeepsThePodsOfADeletedClaim(t *testing.T) {
	app := object("Deployment/app", "spec: {replicas: 1, template: {spec: {volumes: [{persistentVolumeClaim: {claimName: d-db-0}}]}}}")
	const rejected = " would complete the deletion of " + claim0 + "…"
	run(t, map[string]scenario{
		"creation": {world{history: []plan.Delta{{After: app}}, live: objects{app, terminating(bound("v"))}}, lines("error: replacing the pods of deployment/app" + rejected)},
		"scale-up": {world{history: []plan.Delta{{Before: database(0, ""), After: database(1, "")}}, live: objects{database(1, ""), terminating(bound("v"))}},
			lines("error: replacing the pods of statefulset/db" + rejected)},
	})
}
