package apiserver_test

import (
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/internal/model/settings"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/internal/testing/poll"
	"github.com/musterhq/muster/services/apiserver"
)

func settingsWith(key, value string) *corev1.ConfigMap {
	return &corev1.ConfigMap{Name: settings.Name, Data: map[string]string{key: value}}
}

func TestOnlyAdministratorsStoreValidSettings(t *testing.T) {
	t.Parallel()
	live := settings.NewLive()
	server := startServer(t, func(c *apiserver.Config) { c.Settings = live })
	admin := server.client(t, pki.AdminIdentity())
	bindRole(t, admin, settings.Namespace, "edit", rbacv1.Subject{Kind: "User", Name: "ann"})
	editor := server.client(t, pki.Identity{User: "ann"}).CoreV1().ConfigMaps(settings.Namespace)
	_, err := editor.Create(t.Context(), settingsWith("backup-every", "1h"), metav1.CreateOptions{})
	if !apierrors.IsForbidden(err) || !strings.Contains(err.Error(), "only a cluster administrator") {
		t.Errorf("an editor gets %v", err)
	}
	configMaps := admin.CoreV1().ConfigMaps(settings.Namespace)
	if _, err := configMaps.Create(t.Context(), settingsWith("backup-every", "daily"), metav1.CreateOptions{}); !apierrors.IsInvalid(err) {
		t.Errorf("an invalid value gets %v", err)
	}
	if _, err := configMaps.Create(t.Context(), settingsWith("backup-every", "1h"), metav1.CreateOptions{}); err != nil {
		t.Fatal(err)
	}
	poll.True(t, "the interval applies", func() bool { return settings.Or(live.Get().BackupEvery, 0) == time.Hour })
	if err := configMaps.Delete(t.Context(), settings.Name, metav1.DeleteOptions{}); err != nil {
		t.Fatal(err)
	}
	poll.True(t, "the flag applies again", func() bool { return live.Get().BackupEvery == nil })
}

func TestEditedSettingsAreStoredInGoSyntax(t *testing.T) {
	t.Parallel()
	configMaps := startServer(t, func(*apiserver.Config) {}).client(t, pki.AdminIdentity()).CoreV1().ConfigMaps(settings.Namespace)
	if _, err := configMaps.Create(t.Context(), settingsWith("backup-every", "1d"), metav1.CreateOptions{}); err != nil {
		t.Fatal(err)
	}
	for _, edit := range []struct {
		kind             types.PatchType
		patch, key, want string
	}{
		{types.MergePatchType, `{}`, "backup-every", "24h"},
		{types.MergePatchType, `{"data": {"backup-volumes": "yes"}}`, "backup-volumes", "true"},
		{
			types.ApplyPatchType, `{apiVersion: v1, kind: ConfigMap, metadata: {name: muster-settings}, data: {raise-level-after: 2d}}`,
			"raise-level-after", "48h",
		},
	} {
		stored, err := configMaps.Patch(t.Context(), settings.Name, edit.kind, []byte(edit.patch), metav1.PatchOptions{FieldManager: "test"})
		if err != nil || stored.Data[edit.key] != edit.want {
			t.Errorf("%s: got %v and %v, want %s", edit.patch, stored.Data, err, edit.want)
		}
	}
}

func TestServerCopiesItsFlags(t *testing.T) {
	t.Parallel()
	server := startServer(t, func(c *apiserver.Config) {
		c.Flags = func() (settings.Values, error) {
			return settings.Values{settings.BackupTo: "s3://backups", "backup-s3-credentials-file": "key"}, nil
		}
	})
	core := server.client(t, pki.AdminIdentity()).CoreV1()
	var stored settings.Objects
	poll.True(t, "the server has a record", func() bool {
		var err error
		stored.ConfigMap, err = core.ConfigMaps(settings.Namespace).Get(t.Context(), settings.FilesName, metav1.GetOptions{})
		return err == nil
	})
	stored.Secret, _ = core.Secrets(settings.Namespace).Get(t.Context(), settings.FilesName, metav1.GetOptions{})
	overrides, _ := settings.Read(settings.Objects{}, stored).Overrides(nil)
	want := settings.Destination{Location: "s3://backups", Credentials: "key"}
	if got := settings.Or(overrides.BackupDestination, settings.Destination{}); got != want {
		t.Errorf("a new server gets %+v, want %+v", got, want)
	}
}
