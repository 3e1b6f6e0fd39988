package projectworker_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/application"
	projectv1 "github.com/musterhq/muster/proto/muster/project/v1"
	"github.com/musterhq/muster/sdk"
)

// twoServices returns a project with additional settings for each of its services.
func twoServices(vpn, web string) *projectv1.ComposeInput {
	return &projectv1.ComposeInput{File: "name: my_shop\nservices:\n" +
		"  vpn: {image: vpn, restart: always, healthcheck: {test: [CMD, \"true\"]}, " + vpn + "}\n" +
		"  web: {image: web, restart: always, healthcheck: {test: [CMD, \"true\"]}, " + web + "}\n"}
}

func (u user) label(level string) {
	patch := map[string]any{"metadata": map[string]any{"labels": map[string]string{"pod-security.kubernetes.io/enforce": level}}}
	must(sdk.MergePatch[*corev1.Namespace](u.Context(), u.api, "", u.namespace, "", patch))
}

func TestAnEditorsHostAccessFailsBeforeAnyChange(t *testing.T) {
	t.Parallel()
	admin := newAdmin(t)
	u := admin.with("edit")
	advice := "kubectl label --overwrite namespace " + u.namespace + " pod-security.kubernetes.io/enforce=privileged"
	rejects := func(setting, want string) {
		t.Helper()
		text := u.fails(u.deploy(twoServices(setting, ""), false), want).err.Error()
		if strings.Count(text, "violates PodSecurity") != 1 || !strings.Contains(text, "service vpn: deployments") || !strings.Contains(text, advice) {
			t.Errorf("%s: want one error with the advice, got:\n%s", setting, text)
		}
	}
	rejects(`volumes: ["/srv:/srv"]`, "use named volumes")
	rejects(`ports: ["127.0.0.1:5432:5432"]`, "kubectl port-forward")
	rejects(`network_mode: host`, "hostNetwork=true")
	admin.label("baseline")
	rejects(`cap_add: [NET_ADMIN]`, "NET_ADMIN")
	if created := must(sdk.List[*appsv1.Deployment](t.Context(), u.api, sdk.ListOptions{Namespace: u.namespace})); len(created.Items) > 0 {
		t.Errorf("created %s", created.Items[0].Name)
	}
	admin.label("privileged")
	u.ok(u.deploy(twoServices(`cap_add: [NET_ADMIN]`, ""), false))
}

func TestAnEditorUpdatesTheServicesAlongsideAPrivilegedOne(t *testing.T) {
	t.Parallel()
	admin := newAdmin(t)
	u := admin.with("edit")
	admin.ok(admin.deploy(twoServices(`cap_add: [NET_ADMIN]`, ""), false))
	u.ok(u.deploy(twoServices(`cap_add: [NET_ADMIN]`, `ports: ["18080:80", "90"], init: true, tmpfs: [/tmp], cap_add: [CHOWN]`), false))
	u.fails(u.deploy(twoServices(`cap_add: [NET_ADMIN], command: [sh]`, ""), false), "violates PodSecurity")
}

func TestAnAdministratorsRollbackGivesAnEditorNoHostAccess(t *testing.T) {
	t.Parallel()
	admin := newAdmin(t)
	admin.ok(admin.deploy(twoServices(`privileged: true`, ""), false))
	admin.ok(admin.deploy(twoServices("", ""), false))

	editor := admin.with("edit")
	name := application.ID{Kind: application.Compose, Name: "my-shop"}.RecordName()
	record := must(sdk.Get[*corev1.Secret](t.Context(), editor.api, editor.namespace, name))
	record.Data["2"] = record.Data["1"]
	must(editor.api.Transact(t.Context(), sdk.UpdateOp(record)))

	// Revision 3 copies the service vpn from revision 2.
	file := filepath.Join(t.TempDir(), "compose.yaml")
	if err := os.WriteFile(file, []byte(twoServices("", "command: [new]").File), 0o600); err != nil {
		t.Fatal(err)
	}
	admin.muster("compose -f " + file + " up -d web")
	admin.ok(admin.deploy(twoServices("", ""), false))
	for _, revision := range []uint32{2, 3} {
		admin.fails(admin.rollBack(compose, revision, ""), "a user without cluster-wide permissions has written")
	}
	admin.ok(admin.rollBack(compose, 1, admin.ok(admin.rollBack(compose, 1, "")).Confirmation.Digest))
}
