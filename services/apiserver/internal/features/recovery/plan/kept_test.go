package plan_test

import (
	"encoding/base64"
	"fmt"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/plan"
)

// allKept has the password "old" for every deleted Secret.
type allKept struct{}

func (allKept) Deleted(o *plan.Object) (*corev1.Secret, error) {
	meta := metav1.ObjectMeta{Namespace: o.GetNamespace(), Name: o.GetName(), Labels: o.GetLabels()}
	return &corev1.Secret{ObjectMeta: meta, Data: map[string][]byte{"password": []byte("old")}}, nil
}

func (allKept) Replaced(*plan.Object) (*corev1.Secret, error) { return nil, nil }

func password(value string) string {
	return fmt.Sprintf("data: {password: %s}", base64.StdEncoding.EncodeToString([]byte(value)))
}

func TestARecordReturnsWithItsKeptRevisions(t *testing.T) {
	record, contents := applicationRecord()
	namespace := object("Namespace/shop")
	w := world{history: deletedNamespace(record, contents, object("ConfigMap/a"))}
	request := plan.Request{Secrets: allKept{}}
	check(t, w.describe(t, request), "create namespace/shop", "create configmap/a", "create configmap/"+recordName, "create secret/"+recordName)
	namespace.SetUID("later")
	w.live = objects{namespace, record}
	check(t, w.describe(t, request), "create configmap/a", "note /: Objects that exist again…")
}

func TestTheRevisionsOfAReinstalledReleaseStayDeleted(t *testing.T) {
	revision := func(name, uid string) *plan.Object {
		return object("Secret/sh.helm.release.v1.db."+name, "metadata: {uid: "+uid+", labels: {owner: helm, name: db, status: deployed}}")
	}
	w := world{history: deletedNamespace(revision("v2", "old"))}
	request := plan.Request{Secrets: allKept{}}
	check(t, w.describe(t, request), "create namespace/shop", "create secret/sh.helm.release.v1.db.v2")
	w.live = objects{revision("v1", "new")}
	w.history = append(w.history, plan.Delta{After: w.live[0]})
	check(t, w.describe(t, request), "create namespace/shop", "note /: The Helm release db has been installed again…")
}

func TestSecretsOnly(t *testing.T) {
	const ofCompose = "immutable: true, metadata: {labels: {app.kubernetes.io/managed-by: muster-compose, app.kubernetes.io/part-of: blog}}"
	web := object("Deployment/web", "spec: {template: {spec: {containers: [{envFrom: [{secretRef: {name: env-2}}]}]}}}")
	for name, tc := range map[string]struct {
		deleted *plan.Object
		live    objects
		want    []string
	}{
		"missing": {object("Secret/db"), nil, lines("create secret/db")},
		"equal":   {object("Secret/db"), objects{object("Secret/db", password("old"))}, lines("")},
		"new keys stay": {object("Secret/db"), objects{object("Secret/db", "data: {password: bmV3, added: bmV3}")},
			lines("update secret/db data.password: (current value) → (former value)")},
		"immutable":                     {object("Secret/db"), objects{object("Secret/db", "immutable: true", password("new"))}, lines("note secret/db: It is immutable…")},
		"Compose, with the same values": {object("Secret/env-1", ofCompose), objects{web, object("Secret/env-2", password("old"))}, lines("")},
		"Compose, with other values": {object("Secret/env-1", ofCompose), objects{web, object("Secret/env-2", password("new"))},
			lines("create secret/env-1", "note secret/env-1: It has the former variables…")},
	} {
		t.Run(name, func(t *testing.T) {
			w := world{history: []plan.Delta{{Before: tc.deleted}}, live: append(tc.live, object("Namespace/shop"))}
			check(t, w.describe(t, plan.Request{Secrets: allKept{}, SecretsOnly: true}), tc.want...)
		})
	}
}
