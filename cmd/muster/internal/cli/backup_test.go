package cli_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/musterhq/muster/internal/membership/join"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/services/apiserver"
	"github.com/musterhq/muster/services/apiserver/backup"
	"github.com/musterhq/muster/services/apiserver/backup/storage"
)

// startBackedUp runs a server that takes backups on request, and returns its CA.
func startBackedUp(t *testing.T, to storage.Config) (ca *pki.CA) {
	t.Helper()
	account, err := pki.NewKey()
	if err != nil {
		t.Fatal(err)
	}
	startServer(t, func(c *apiserver.Config) {
		ca = c.Authority
		c.Backups = apiserver.BackupConfig{Keep: 2, Storage: to, Identity: func() (backup.Identity, error) {
			return backup.Identity{CACertificate: ca.CertificatePEM(), CAKey: ca.KeyPEM(), ServiceAccountKey: account, GossipKey: make([]byte, 32)}, nil
		}}
	})
	says(t, 0, fmt.Sprint("level ", apiserver.FeatureLevel), "upgrade", "confirm")
	return ca
}

// says runs a command, and returns its standard output.
func says(t *testing.T, code int, want string, args ...string) string {
	t.Helper()
	got, out, complaint := run(args...)
	if got != code || !strings.Contains(out+complaint, want) {
		t.Fatalf("%v: %d\n%s%s\nwant %d and %q", args, got, out, complaint, code, want)
	}
	return out
}

func TestBackUpAndRestore(t *testing.T) {
	ca := startBackedUp(t, storage.Config{})
	here := t.TempDir()
	key, moved := filepath.Join(here, "key"), filepath.Join(here, "moved.age")
	says(t, 0, "test restore succeeded", "backup", "now")
	says(t, 0, "the recovery key has not been fetched", "backup")
	says(t, 0, "Store it", "backup", "key", key)
	says(t, 0, "The old key still decrypts", "rotate", "recovery-key", key)
	says(t, 0, "last fetched", "backup", "status")

	var listed []struct{ File string }
	if err := json.Unmarshal([]byte(says(t, 0, "worked", "backup", "list", "-o", "json")), &listed); err != nil || len(listed) != 1 {
		t.Fatal(listed, err)
	}
	says(t, 0, listed[0].File, "backup", "list", filepath.Dir(listed[0].File))
	says(t, 0, "with the recovery key", "backup", "inspect", listed[0].File)
	if err := os.Rename(listed[0].File, moved); err != nil {
		t.Fatal(err)
	}
	says(t, 1, "set --key-file", "backup", "inspect", moved)

	for _, keep := range []string{"true", "false"} {
		dir := filepath.Join(here, keep)
		says(t, 0, "restored revision", "backup", "restore-cluster", moved, "--key-file", key, "--keep-identity="+keep,
			"--data-dir", dir, "--name", "s", "--advertise-address", "127.0.0.1")
		got, err := pki.LoadCA(join.PKIDir(dir))
		m, unread := join.LoadMembership(dir)
		if err != nil || unread != nil {
			t.Fatal(err, unread)
		}
		if same := keep == "true"; (got.Pin() == ca.Pin()) != same || (m.ClusterID == "test") != same || (m.Epoch > 0) != same {
			t.Errorf("--keep-identity=%s: cluster %s in epoch %d", keep, m.ClusterID, m.Epoch)
		}
	}
}

func TestSaveEncryptsAndSavesTheKey(t *testing.T) {
	t.Setenv("HOME", t.TempDir())
	startBackedUp(t, storage.Config{})
	here := t.TempDir()
	file, key := filepath.Join(here, "a.snap"), filepath.Join(here, "key")
	save := func(encrypted bool, want string, flags ...string) {
		t.Helper()
		if out := says(t, 0, want, append([]string{"backup", "save", file}, flags...)...); !strings.HasPrefix(out, "saved revision") {
			t.Errorf("%v: the standard output is %q", flags, out)
		}
		if content, err := os.ReadFile(file); err != nil || bytes.HasPrefix(content, []byte("age-encryption.org")) != encrypted {
			t.Fatalf("%v: it is not as asked for, %v", flags, err)
		}
		if !encrypted && strings.Contains(says(t, 0, "namespaces", "backup", "inspect", file), "_recoverykey") {
			t.Errorf("%v: the recovery key is in a file that is not encrypted", flags)
		}
	}
	says(t, 2, "muster backup setup", "backup", "save", "s3://backups/a.snap")
	save(true, "Saved the recovery key in")
	says(t, 0, "with the recovery key", "backup", "inspect", file)
	says(t, 0, "Store it", "backup", "key", key)
	save(false, "saved", "--encrypt=false")
	says(t, 1, "should be encrypted but is not", "backup", "inspect", file, "--key-file", key)
	save(true, "saved")
	says(t, 0, "_recoverykey", "backup", "inspect", file, "--key-file", key)
}

func TestFailedBackupIsShown(t *testing.T) {
	startBackedUp(t, storage.Config{Location: filepath.Join(manifests(t, "a file"), "backups")})
	says(t, 1, "not a directory", "backup", "now")
	says(t, 1, "failing", "backup")
	config, err := clientcmd.BuildConfigFromFlags("", os.Getenv("KUBECONFIG"))
	if err != nil {
		t.Fatal(err)
	}
	events, err := kubernetes.NewForConfigOrDie(config).CoreV1().Events("default").List(t.Context(), metav1.ListOptions{FieldSelector: "reason=BackupFailed"})
	if err != nil || len(events.Items) != 1 || !strings.Contains(events.Items[0].Message, "not a directory") {
		t.Errorf("events: %v, %v", events, err)
	}
}

func TestBackUpToS3(t *testing.T) {
	backend := s3mem.New()
	if err := backend.CreateBucket("backups"); err != nil {
		t.Fatal(err)
	}
	s3 := httptest.NewServer(gofakes3.New(backend).Server())
	t.Cleanup(s3.Close)
	credentials := manifests(t, "aws_access_key_id = a\naws_secret_access_key = b")
	startBackedUp(t, storage.Config{Location: "s3://backups/prod", S3: storage.S3Config{Endpoint: s3.URL, CredentialsFile: credentials}})
	here, reach := t.TempDir(), []string{"--backup-s3-endpoint", s3.URL, "--backup-s3-credentials-file", credentials}
	says(t, 0, "test restore succeeded", "backup", "now")
	says(t, 0, "Store it", "backup", "key", filepath.Join(here, "key"))

	t.Setenv("KUBECONFIG", "/none") // as if the cluster were gone
	listed := strings.Fields(says(t, 0, "s3://backups/prod/muster-", append([]string{"backup", "list", "s3://backups/prod"}, reach...)...))
	says(t, 0, "restored revision", append([]string{"backup", "restore-cluster", listed[len(listed)-1], "--key-file", filepath.Join(here, "key"),
		"--data-dir", filepath.Join(here, "server"), "--name", "s", "--advertise-address", "127.0.0.1"}, reach...)...)
}
