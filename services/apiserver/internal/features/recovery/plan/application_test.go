package plan_test

import (
	"fmt"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/application"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/plan"
)

const recordName = "muster-application.compose.blog"

func applicationRecord() (configMap, secret *plan.Object) {
	const labels = "labels: {muster.io/application-record: compose}"
	configMap = object("ConfigMap/"+recordName, "metadata: {uid: record, "+labels+"}")
	secret = object("Secret/"+recordName, "metadata: {uid: contents, "+labels+"}")
	return configMap, secret
}

func TestUndoLeavesTheRecord(t *testing.T) {
	record, contents := applicationRecord()
	other := object("ConfigMap/a")
	undo := func(w world, changes ...[]plan.Delta) string {
		var command []plan.Change
		for _, deltas := range changes {
			command = append(command, plan.Change{Objects: deltas})
		}
		return w.format(plan.New(plan.Request{Change: plan.Combine(command)}, w))
	}
	deployed := world{live: objects{object("Namespace/shop"), record, contents, other}}
	check(t, undo(deployed, []plan.Delta{{After: record}, {After: contents}}, []plan.Delta{{After: other}}), "delete configmap/a")
	removed := world{live: objects{object("Namespace/shop")}}
	check(t, undo(removed, []plan.Delta{{Before: record}, {Before: contents}, {Before: other}}), "create configmap/a")
	namespace := world{history: deletedNamespace(record, contents, other)}
	check(t, namespace.describe(t, plan.Request{}), "create namespace/shop", "create configmap/a")
}

func TestRestoreOfARecord(t *testing.T) {
	const createIndex, createWeb = "create configmap/compose-blog", "create deployment/web"
	record, contents := applicationRecord()
	index := object("ConfigMap/compose-blog")
	namespace := object("Namespace/shop")
	whole := backups(saved("b", 9, record, contents, index, object("Deployment/web")))
	copied := whole
	copied.Copy = true
	runRestores(t, map[string]restoreScenario{
		"it follows its objects": {Restore: whole, want: lines(createIndex, createWeb, "create configmap/"+recordName, "create secret/"+recordName)},
		"copy":                   {Restore: copied, want: lines(createIndex, createWeb)},
		"the project exists":     {Restore: whole, live: objects{namespace, index}, want: lines(createWeb)},
		"a newer record exists":  {Restore: whole, live: objects{namespace, record}, want: lines(createIndex, createWeb)},
	})
}

func TestUndoWarnsOfDrift(t *testing.T) {
	const inProject = "metadata: {labels: {app.kubernetes.io/managed-by: muster-compose, app.kubernetes.io/part-of: blog}}"
	web := func(image string) *plan.Object {
		return object("Deployment/web", inProject, "spec: {template: {spec: {containers: [{name: web, image: "+image+"}]}}}")
	}
	template := &corev1.PodTemplateSpec{Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "web", Image: "deployed"}}}}
	record := application.Record{
		Objects:   []application.Object{{Group: "apps", Kind: "Deployment", Namespace: "shop", Name: "web", Fingerprint: application.Fingerprint(template)}},
		Revisions: []application.Revision{{Number: 1, Outcome: application.Succeeded}},
	}
	stored := object("ConfigMap/"+recordName, fmt.Sprintf("data: {record.json: %q}", record.Data()["record.json"]))
	index := object("ConfigMap/compose-blog", "data: {recorded: 'true'}")
	undo := func(deltas ...plan.Delta) string {
		w := world{live: objects{stored, index, deltas[0].After}}
		return w.format(plan.New(plan.Request{Change: plan.Change{Objects: deltas}}, w))
	}
	const warning = "note /: The undo is not a revision of application blog…"
	check(t, undo(plan.Delta{Before: web("older"), After: web("deployed")}), "update deployment/web…", warning)
	check(t, undo(plan.Delta{After: web("deployed")}), "delete deployment/web", warning)
	check(t, undo(plan.Delta{Before: web("deployed"), After: web("edited")}), "update deployment/web…")
	check(t, undo(plan.Delta{After: web("deployed")}, plan.Delta{After: index}), "delete deployment/web", "delete configmap/compose-blog")
}
