package cli_test

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"

	"github.com/musterhq/muster/services/apiserver/backup/storage"
)

// startBucket serves the bucket "backups" to the access key "good". The key "appendonly" cannot delete.
func startBucket(t *testing.T) (endpoint string) {
	t.Helper()
	backend := s3mem.New()
	if err := backend.CreateBucket("backups"); err != nil {
		t.Fatal(err)
	}
	bucket := gofakes3.New(backend).Server()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		uses := func(key string) bool { return strings.Contains(r.Header.Get("Authorization"), "Credential="+key+"/") }
		if uses("good") || (uses("appendonly") && r.Method != http.MethodDelete) {
			bucket.ServeHTTP(w, r)
			return
		}
		http.Error(w, "<Error><Code>AccessDenied</Code><Message>Access Denied</Message></Error>", http.StatusForbidden)
	}))
	t.Cleanup(server.Close)
	t.Setenv("AWS_ACCESS_KEY_ID", "good")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
	return server.URL
}

// startWebhook returns a receiver's URL, and the number of its requests.
func startWebhook(t *testing.T, code int) (string, *atomic.Int32) {
	t.Helper()
	requests := new(atomic.Int32)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		requests.Add(1)
		w.WriteHeader(code)
	}))
	t.Cleanup(server.Close)
	return server.URL + "/hook", requests
}

func TestBackupSetupCanBeRepeatedWithOtherValues(t *testing.T) {
	endpoint := "--backup-s3-endpoint=" + startBucket(t)
	startBackedUp(t, storage.Config{})
	t.Chdir(t.TempDir())
	t.Setenv("HOME", t.TempDir())
	first, firstRequests := startWebhook(t, http.StatusOK)
	second, secondRequests := startWebhook(t, http.StatusOK)
	var said string
	for range 2 {
		said = says(t, 0, "test restore succeeded", "backup", "setup", "s3://backups/one", endpoint, "--alerts", first)
	}
	inProject, _ := filepath.Glob("*")
	if len(inProject) > 0 || firstRequests.Load() < 2 {
		t.Fatalf("the working directory has %v, and there were %d test messages", inProject, firstRequests.Load())
	}
	saved := says(t, 0, "-recovery.key", "backup", "key")
	if !strings.Contains(said, saved) {
		t.Errorf("backup key printed %q, and backup setup:\n%s", saved, said)
	}
	listed := strings.Fields(says(t, 0, "s3://backups/one/muster-", "backup", "list"))
	former := listed[len(listed)-1]

	says(t, 0, "The backups in s3://backups/one stay", "backup", "setup", "s3://backups/two", endpoint, "--alerts", second)
	if status := says(t, 0, "s3://backups/two", "backup"); strings.Contains(status, "backups/one") {
		t.Errorf("the status has the former destination:\n%s", status)
	}
	tested := firstRequests.Load()
	says(t, 0, "default: accepted", "alerts", "test")
	if firstRequests.Load() != tested || secondRequests.Load() < 2 {
		t.Errorf("the receiver was not replaced")
	}
	says(t, 0, "namespaces", "backup", "inspect", former, endpoint)
	says(t, 1, "is not in "+filepath.Base(former), "backup", "restore", "--namespace", "absent", "--from", former, "--dry-run")
}

func TestFailedBackupSetupKeepsTheDestination(t *testing.T) {
	endpoint := "--backup-s3-endpoint=" + startBucket(t)
	startBackedUp(t, storage.Config{})
	t.Chdir(t.TempDir())
	t.Setenv("HOME", t.TempDir())
	broken, _ := startWebhook(t, http.StatusNotFound)
	if err := os.WriteFile("other.key", []byte("precious"), 0o600); err != nil {
		t.Fatal(err)
	}
	says(t, 1, "absolute path", "backup", "setup", "backups")
	says(t, 1, "NoSuchBucket", "backup", "setup", "s3://absent", endpoint)
	says(t, 1, "was not overwritten", "backup", "setup", "s3://backups", endpoint, "--key-file", "other.key")
	says(t, 1, "write recovery key", "backup", "setup", "s3://backups", endpoint, "--key-file", "absent/key")
	says(t, 1, "its test failed", "backup", "setup", "s3://backups", endpoint, "--alerts", broken)
	t.Setenv("AWS_ACCESS_KEY_ID", "wrong")
	says(t, 1, "write a file: S3 error AccessDenied", "backup", "setup", "s3://backups", endpoint)
	t.Setenv("AWS_ACCESS_KEY_ID", "appendonly")
	says(t, 1, "delete a file: S3 error AccessDenied", "backup", "setup", "s3://backups", endpoint)
	if status := says(t, 0, "DESTINATION", "backup"); strings.Contains(status, "s3://") {
		t.Errorf("a destination was stored:\n%s", status)
	}
}

func TestBackupSetupWarnsOfTheDataDisk(t *testing.T) {
	startBackedUp(t, storage.Config{})
	dir := t.TempDir()
	says(t, 0, "is on the data disk", "backup", "setup", dir, "--key-file", filepath.Join(t.TempDir(), "key"))
	if left, _ := filepath.Glob(filepath.Join(dir, "muster-test-*")); len(left) > 0 {
		t.Errorf("the test has left %v", left)
	}
}
