package apiserver_test

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	editv1 "github.com/musterhq/muster/proto/muster/edit/v1"
	undov1 "github.com/musterhq/muster/proto/muster/undo/v1"

	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/services/apiserver"
)

func configMapJSON(name, value string) string {
	return fmt.Sprintf(`{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":%q},"data":{"key":%q}}`, name, value)
}

func applying(objects ...string) *editv1.ApplyRequest {
	return &editv1.ApplyRequest{Objects: objects, FieldManager: "editor"}
}

func TestEditApply(t *testing.T) {
	t.Parallel()
	ctx, editor := sdkContext(t), editv1.NewEditServiceClient(startServer(t).sdkClient(t).Conn())
	apply := func(r *editv1.ApplyRequest) *editv1.Result {
		t.Helper()
		got, err := editor.Apply(ctx, r)
		if err != nil {
			t.Fatal(err)
		}
		return got.Results[0]
	}
	preview := applying(configMapJSON("a", "one"))
	preview.DryRun = true
	apply(preview)
	first := apply(applying(configMapJSON("a", "one")))
	if !first.Created || first.Before != "" || first.Resource != "configmaps" {
		t.Errorf("creation after a dry run: %v", first)
	}
	edited := strings.Replace(first.After, `"key":"one"`, `"other":"two"`, 1)
	second := apply(applying(edited))
	var stored corev1.ConfigMap
	if err := json.Unmarshal([]byte(second.After), &stored); err != nil || second.Before != first.After || fmt.Sprint(stored.Data) != "map[other:two]" {
		t.Errorf("replacement: %v (%v)", second, err)
	}

	fresh, taken := configMapJSON("b", "one"), strings.Replace(configMapJSON("a", "three"), "key", "other", 1)
	for want, r := range map[string]*editv1.ApplyRequest{
		"Aborted desc = operation 1: Operation cannot be fulfilled": applying(fresh, edited),
		"Aborted desc = operation 1: Apply failed with 1 conflict":  applying(fresh, taken),
		"AlreadyExists desc = operation 1: ":                        {Objects: []string{fresh, taken}, FieldManager: "editor", CreateOnly: true},
		`unknown field "date"`:                                      applying(fresh, strings.Replace(taken, `"data"`, `"date"`, 1)),
		`duplicate field "kind"`:                                    applying(strings.Replace(fresh, "{", `{"kind":"ConfigMap",`, 1)),
		`does not store the kind "Map"`:                             applying(strings.Replace(fresh, "ConfigMap", "Map", 1)),
		"metadata.name is required":                                 applying(configMapJSON("", "")),
		"the object is not valid":                                   applying("[]"),
		"field_manager is required":                                 {Objects: []string{fresh}},
		"limited to 1000 objects":                                   applying(make([]string, 1001)...),
	} {
		if _, err := editor.Apply(ctx, r); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
	forced := applying(fresh, taken)
	forced.Force = true
	if !apply(forced).Created {
		t.Error("a rejected transaction stored its first object")
	}
}

func TestEditAppliesCRDWithItsObjects(t *testing.T) {
	t.Parallel()
	ctx, editor := sdkContext(t), editv1.NewEditServiceClient(startServer(t).sdkClient(t).Conn())
	const crd = `{"apiVersion":"apiextensions.k8s.io/v1","kind":"CustomResourceDefinition","metadata":{"name":"mice.example.com"},
		"spec":{"group":"example.com","scope":"Namespaced","names":{"kind":"Mouse","plural":"mice"},"versions":[{"name":"v1",
		"served":true,"storage":true,"schema":{"openAPIV3Schema":{"type":"object","properties":{"size":{"type":"integer"}}}}}]}}`
	got, err := editor.Apply(ctx, applying(crd, `{"apiVersion":"example.com/v1","kind":"Mouse","metadata":{"name":"m"},"size":1}`))
	if err != nil {
		t.Fatal(err)
	}
	mouse := got.Results[1]
	if mouse.Resource != "mice.example.com" || !strings.Contains(mouse.After, `"namespace":"default"`) {
		t.Errorf("creation: %v", mouse)
	}
	if _, err := editor.Apply(ctx, applying(strings.Replace(mouse.After, `"size":1`, `"seize":2`, 1))); status.Code(err) != codes.InvalidArgument {
		t.Errorf("unknown field: %v", err)
	}
	got, err = editor.Apply(ctx, applying(strings.Replace(mouse.After, `"size":1`, `"size":2`, 1)))
	if err != nil || !strings.Contains(got.Results[0].After, `"size":2`) {
		t.Errorf("replacement: %v (%v)", got, err)
	}
}

func TestEditUsesCallersPermissions(t *testing.T) {
	t.Parallel()
	ctx, server := sdkContext(t), startServer(t)
	editor := editv1.NewEditServiceClient(server.sdkClient(t).Conn())
	if _, err := editor.Apply(ctx, applying(configMapJSON("a", "private"))); err != nil {
		t.Fatal(err)
	}
	ann, admin := metadata.AppendToOutgoingContext(ctx, "impersonate-user", "ann"), server.client(t, pki.AdminIdentity())
	if _, err := editor.Apply(ann, applying(configMapJSON("a", "new"))); status.Code(err) != codes.PermissionDenied {
		t.Errorf("without a role: %v", err)
	}
	role := &rbacv1.ClusterRole{Name: "patcher",
		Rules: []rbacv1.PolicyRule{{Verbs: []string{"patch"}, APIGroups: []string{""}, Resources: []string{"configmaps"}}}}
	if _, err := admin.RbacV1().ClusterRoles().Create(ctx, role, metav1.CreateOptions{}); err != nil {
		t.Fatal(err)
	}
	bindRole(t, admin, "default", role.Name, rbacv1.Subject{Kind: "User", Name: "ann"})
	if got, err := editor.Apply(ann, applying(configMapJSON("a", "new"))); err != nil || got.Results[0].Before != "" {
		t.Errorf("without permission to get: %v (%v)", got, err)
	}
}

func TestEditUndo(t *testing.T) {
	t.Parallel()
	ctx := sdkContext(t)
	server := startServer(t, func(c *apiserver.Config) {
		c.DataDir, c.InMemory, c.History = t.TempDir(), false, apiserver.HistoryConfig{Days: 1, SizeMiB: 16}
	})
	editor := editv1.NewEditServiceClient(server.sdkClient(t).Conn())
	set := func(value string) {
		if _, err := editor.Apply(ctx, applying(configMapJSON("a", value))); err != nil {
			t.Fatal(err)
		}
	}
	latest := &undov1.PlanRequest{Namespace: "default"}
	preview := func(want string) string {
		got, err := editor.Undo(ctx, &editv1.UndoRequest{Change: latest})
		if err != nil || len(got.Steps) != 1 || !strings.Contains(got.Steps[0].Diff, want) {
			t.Fatalf("preview %v (%v), want %s", got, err, want)
		}
		return got.Digest
	}
	set("one")
	set("two")
	stale := preview("+  key: one")
	set("three")
	if _, err := editor.Undo(ctx, &editv1.UndoRequest{Change: latest, Confirm: stale}); status.Code(err) != codes.Aborted {
		t.Errorf("with the digest of another plan: %v", err)
	}
	if _, err := editor.Undo(ctx, &editv1.UndoRequest{Change: latest, Confirm: preview("+  key: two")}); err != nil {
		t.Fatal(err)
	}
	got, err := server.client(t, pki.AdminIdentity()).CoreV1().ConfigMaps("default").Get(ctx, "a", metav1.GetOptions{})
	if err != nil || got.Data["key"] != "two" {
		t.Errorf("after the undo: %v (%v)", got, err)
	}

	if _, err := editor.Apply(ctx, applying(configMapJSON("b", "one"))); err != nil {
		t.Fatal(err)
	}
	if _, err := editor.Undo(ctx, &editv1.UndoRequest{Change: latest, Confirm: preview("-  key: one")}); err != nil {
		t.Fatal(err)
	}
	if _, err := editor.Undo(ctx, &editv1.UndoRequest{Change: latest}); !strings.Contains(fmt.Sprint(err), "is itself an undo") {
		t.Errorf("second undo: %v", err)
	}
}

func TestEditIsAudited(t *testing.T) {
	t.Parallel()
	audit := apiserver.AuditConfig{PolicyFile: filepath.Join(t.TempDir(), "policy"), Path: filepath.Join(t.TempDir(), "log")}
	if err := os.WriteFile(audit.PolicyFile, []byte(`{apiVersion: audit.k8s.io/v1, kind: Policy, rules: [{level: Metadata}]}`), 0o600); err != nil {
		t.Fatal(err)
	}
	editor := editv1.NewEditServiceClient(startServer(t, func(c *apiserver.Config) { c.Audit = audit }).sdkClient(t).Conn())
	if _, err := editor.Apply(sdkContext(t), applying(configMapJSON("audited", "one"))); err != nil {
		t.Fatal(err)
	}
	log, err := os.ReadFile(audit.Path)
	for _, verb := range []string{"get", "patch"} {
		if !regexp.MustCompile(`"verb":"` + verb + `".*"name":"audited"`).Match(log) {
			t.Errorf("the audit log has no %s: %s (%v)", verb, log, err)
		}
	}
}
