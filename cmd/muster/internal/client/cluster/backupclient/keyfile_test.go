package backupclient

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	backupv1 "github.com/musterhq/muster/proto/muster/backup/v1"
	"github.com/musterhq/muster/services/apiserver/backup"
)

func newKeys(t *testing.T) *backupv1.GetKeyResponse {
	t.Helper()
	key, err := backup.NewKey()
	if err != nil {
		t.Fatal(err)
	}
	return &backupv1.GetKeyResponse{ClusterId: "0123456789abcdef", KeyId: key.ID(), Keys: []string{string(key)}}
}

// newComputer creates a home directory with some files, and enters its directory "here".
func newComputer(t *testing.T, files ...string) string {
	t.Helper()
	home := t.TempDir()
	for _, name := range append(files, "here/index.html") {
		path := filepath.Join(home, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("HOME", home)
	t.Setenv("USERPROFILE", home)
	t.Setenv("KUBECONFIG", "")
	t.Chdir(filepath.Join(home, "here"))
	return home
}

func TestDefaultKeyFileIsOutsideProjects(t *testing.T) {
	home := newComputer(t, "configs/prod", "here/config", "here/deploy/config", "repo/.git/HEAD", "repo/ops/config", "server/raft/log", "server/kubeconfig",
		"dev/cluster.json", "dev/kubeconfig")
	for kubeconfig, want := range map[string]string{
		"../configs/prod":      "configs",
		"config":               ".kube",
		"deploy/config":        ".kube",
		"../repo/ops/config":   ".kube",
		"../server/kubeconfig": ".kube",
		"../dev/kubeconfig":    ".kube",
		os.DevNull:             ".kube",
		"":                     ".kube",
	} {
		got, err := DefaultKeyFile(kubeconfig, newKeys(t))
		if err != nil || got != filepath.Join(home, want, "muster-0123456789ab-recovery.key") {
			t.Errorf("with the kubeconfig %q, the key is saved in %s (%v), want %s", kubeconfig, got, err, want)
		}
	}
}

func TestDifferentKeysOfOneClusterAreKeptAndFound(t *testing.T) {
	newComputer(t, "configs/prod")
	all := []*backupv1.GetKeyResponse{newKeys(t), newKeys(t)}
	for _, keys := range slices.Concat(all, all) {
		path, err := DefaultKeyFile("../configs/prod", keys)
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, FormatKeys(keys), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("KUBECONFIG", "absent"+string(filepath.ListSeparator)+"../configs/prod")
	found := slices.Concat(SavedKeys("")...)
	if len(found) != 2 || found[0] == found[1] {
		t.Errorf("found %d keys, want the two different ones", len(found))
	}
}
