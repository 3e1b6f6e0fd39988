package plan_test

import (
	"testing"

	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/plan"
)

const (
	alice       = "{kind: User, name: alice}"
	app         = "{kind: ServiceAccount, name: app}"
	notToAlice  = "note rolebinding/team: The role edit is not granted to user alice again…"
	toAlice     = "note rolebinding/team: This grants the role edit to user alice again."
	privileged  = "metadata: {labels: {a: b, pod-security.kubernetes.io/enforce: privileged}}"
	tokenSecret = "type: kubernetes.io/service-account-token, metadata: {annotations: {kubernetes.io/service-account.name: app}}"
)

func team(role, subjects string) *plan.Object {
	return object("RoleBinding/team", "roleRef: {kind: Role, name: "+role+"}", "subjects: ["+subjects+"]")
}

func role(verbs string) *plan.Object {
	return object("Role/edit", "rules: [{apiGroups: [''], resources: [pods], verbs: ["+verbs+"]}]")
}

func TestUndoOfNamespaceBindsOnlyWorkloads(t *testing.T) {
	for subjects, want := range map[string][]string{
		alice:              {"create namespace/shop", notToAlice},
		alice + ", " + app: {"create namespace/shop", "create rolebinding/team subjects…", notToAlice},
		app:                {"create namespace/shop", "create rolebinding/team"},
	} {
		check(t, world{history: deletedNamespace(team("edit", subjects))}.describe(t, plan.Request{}), want...)
	}
	named := plan.Request{Selected: func(key plan.Key) bool { return key.Name == "team" }}
	check(t, world{history: deletedNamespace(team("edit", alice))}.describe(t, named), "create namespace/shop", "create rolebinding/team", toAlice)
}

// Each change is undone alone, and then as a part of a command that has also deleted a ConfigMap.
func TestOnlyDeliberateUndoGivesAccessBack(t *testing.T) {
	const keeps = ": It keeps its present permissions…"
	namespace := object("Namespace/shop", "metadata: {labels: {a: b}}")
	shared := func(with string) string {
		return "metadata: {annotations: {muster.io/share-backends-with: '" + with + "'}}"
	}
	sharing := object("Namespace/shop", shared("a"))
	replacement := team("view", alice)
	replacement.SetUID("replacement")
	for name, c := range map[string]struct {
		deltas         []plan.Delta
		live           objects
		alone, carried []string
	}{
		"deleted binding": {[]plan.Delta{{Before: team("edit", alice)}}, nil, lines("create rolebinding/team", toAlice), lines(notToAlice)},
		"removed subject": {[]plan.Delta{{Before: team("edit", app+", "+alice), After: team("edit", app)}}, objects{team("edit", app)},
			lines("update rolebinding/team…", toAlice), lines(notToAlice)},
		"demotion": {[]plan.Delta{{Before: team("edit", alice)}, {After: replacement}}, objects{replacement},
			lines("update rolebinding/team…", "note rolebinding/team: It was deleted…", "note rolebinding/team: This gives the binding its former role."),
			lines("note rolebinding/team: It was deleted…", "note rolebinding/team"+keeps)},
		"narrower role": {[]plan.Delta{{Before: role("get, delete"), After: role("get")}}, objects{role("get")},
			lines("update role/edit…", "note role/edit: This grants permissions…"), lines("note role/edit" + keeps)},
		"deleted role": {[]plan.Delta{{Before: role("get")}}, objects{team("edit", alice)},
			lines("create role/edit", "note role/edit: This grants its permissions to user alice again."), lines("note role/edit: Not restored…")},
		"shared backends": {[]plan.Delta{{Before: object("Namespace/shop", shared("a, b")), After: sharing}}, objects{sharing},
			lines("update namespace/shop…", "note namespace/shop: This grants what muster.io/share…"), lines("note namespace/shop" + keeps)},
		"pod security": {[]plan.Delta{{Before: object("Namespace/shop", privileged), After: namespace}}, nil,
			lines("update namespace/shop…", "note namespace/shop: This grants what pod-security…"), lines("note namespace/shop" + keeps)},
	} {
		t.Run(name, func(t *testing.T) {
			w := world{history: c.deltas[:1], live: append(c.live, namespace)}
			change := w.change(0)
			change.Objects = c.deltas
			check(t, w.format(plan.New(plan.Request{Change: change}, w)), c.alone...)
			change.Objects = append(c.deltas, plan.Delta{Before: object("ConfigMap/settings")})
			check(t, w.format(plan.New(plan.Request{Change: change}, w)), append(lines("create configmap/settings"), c.carried...)...)
		})
	}
}

func TestRestoreGivesNoAccessBack(t *testing.T) {
	account := object("ServiceAccount/app")
	labelled := saved("b1", 0, account)
	labelled.Namespace = object("Namespace/shop", privileged)
	runRestores(t, map[string]restoreScenario{
		"lost namespace": {
			Restore: backups(saved("b1", 0, account, object("Secret/token", tokenSecret), team("edit", alice+", "+app))),
			want:    lines("create serviceaccount/app", "create secret/token", "create rolebinding/team", notToAlice),
		},
		"revoked service account": {
			Restore: backups(saved("b1", 0, account, object("Secret/token", tokenSecret), team("edit", app))),
			live:    objects{object("Namespace/shop"), account},
			want:    lines("note secret/token: Not restored…", "note rolebinding/team: The role edit is not granted to serviceaccount app again…"),
		},
		"shared service": {
			Restore: backups(saved("b1", 0, object("Service/web", "metadata: {annotations: {a: b, muster.io/share-backends-with: blog}}"))),
			want:    lines("create service/web", "note service/web: Its muster.io/share-backends-with is not restored…"),
		},
		"pod security": {
			Restore: backups(labelled),
			want:    lines("create serviceaccount/app", "note namespace/shop: Its pod-security.kubernetes.io/enforce is not restored…"),
		},
	})
}
