//go:build e2e

package git_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
)

// shared starts on first use, because some tests and benchmarks need a dedicated cluster.
var shared struct {
	once    sync.Once
	cluster *harness.Cluster
	err     error
}

func TestMain(m *testing.M) {
	if err := runIsolated(m); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func runIsolated(m *testing.M) error {
	if err := harness.Isolate(); err != nil {
		return err
	}
	m.Run()
	if shared.cluster == nil {
		return nil
	}
	return shared.cluster.Down(context.Background())
}

// sharedCluster returns a cluster with one server, one node and the example images.
func sharedCluster(t testing.TB) *harness.Cluster {
	t.Helper()
	shared.once.Do(func() {
		shared.cluster, shared.err = harness.Up(t.Context(), "git", filepath.Join(os.TempDir(), "git"), 1, 1)
		if shared.err == nil {
			shared.err = shared.cluster.LoadImages(t.Context())
		}
	})
	harness.Must(t, shared.err)
	return shared.cluster
}
