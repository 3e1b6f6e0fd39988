//go:build e2e

package cluster_test

import (
	"crypto/rand"
	"path/filepath"
	"strings"
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
)

// A server that was given a key file says so, and does not start without it.
func TestEncryptionKeyFile(t *testing.T) {
	t.Parallel()
	m := newMachine(t, nil, 239)
	dir, key := filepath.Join(m.dir, "server"), filepath.Join(m.dir, "muster.key")
	harness.WriteFile(t, key, rand.Text()+rand.Text())
	server := []string{"server", "--data-dir", dir, "--name", "first", "--advertise-address", m.ip}
	t.Run("with it", func(t *testing.T) { // the server ends with this
		m.start(t, append(append([]string{harness.Muster()}, server...), "--encryption-key-file", key)...).says(t, "server is ready")
		out, err := m.run(t, harness.Muster(), "encryption", "status", "--kubeconfig", filepath.Join(dir, "kubeconfig"))
		if err != nil || !strings.Contains(out, key) {
			t.Errorf("status: %v\n%s", err, out)
		}
	})
	m.refuses(t, server, "the server's keys are wrapped by the key that was in "+key)
}
