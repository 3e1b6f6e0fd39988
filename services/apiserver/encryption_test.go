package apiserver_test

import (
	"crypto/rand"
	"path/filepath"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/internal/testing/poll"
	"github.com/musterhq/muster/services/apiserver"
	"github.com/musterhq/muster/services/apiserver/internal/store/diskscan"
)

// A Secret's value is in no file of a server.
func TestStolenDisk(t *testing.T) {
	t.Parallel()
	if found := filesWithSecret(t); len(found) > 0 {
		t.Errorf("the value is found in %v", found)
	}
}

// filesWithSecret has a server store a Secret and take a snapshot, and returns the kinds of the
// files that hold the value then.
func filesWithSecret(t *testing.T) (kinds []string) {
	dir, value := t.TempDir(), rand.Text()
	server := startServer(t, func(c *apiserver.Config) {
		c.DataDir, c.InMemory, c.AdvertiseAddress = dir, false, "127.0.0.1"
		c.SnapshotEntries, c.SnapshotInterval = 4, 20*time.Millisecond
	})
	secrets := server.client(t, pki.AdminIdentity()).CoreV1().Secrets("default")
	secret := &corev1.Secret{GenerateName: "db-", Data: map[string][]byte{"password": []byte(value)}}
	seen := map[string]bool{}
	poll.True(t, "five snapshots were taken", func() bool {
		if _, err := secrets.Create(t.Context(), secret, metav1.CreateOptions{}); err != nil {
			t.Fatal(err)
		}
		snapshots, _ := filepath.Glob(filepath.Join(dir, "raft", "snapshots", "*")) // The pattern is valid.
		for _, path := range snapshots {
			if !strings.HasSuffix(path, ".tmp") {
				seen[path] = true
			}
		}
		return len(seen) > 4 // two were there, one was under way, and two are kept
	})
	for _, path := range diskscan.Search(t, dir, value) {
		kinds = append(kinds, filepath.Ext(path))
	}
	return kinds
}
