//go:build e2e

package cluster_test

import (
	"context"
	"os"
	"path/filepath"
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/integration/framework/transcript"
)

// TestComposeProjects checks that some projects of `make test-docker-compose` print what Docker Compose printed.
func TestComposeProjects(t *testing.T) {
	t.Parallel()
	testdata := filepath.Join(harness.Root(), "integration/thirdparty/dockercompose/testdata")
	path := "PATH=" + testdata + "/muster:" + filepath.Dir(harness.Muster()) + ":" + os.Getenv("PATH")
	for _, name := range []string{"environment", "names", "order"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			project := transcript.Read(t, filepath.Join(testdata, "projects", name+".txtar"))
			shell := cluster.Shell(t, path)
			project.Unpack(t, shell)
			t.Cleanup(func() {
				if out, err := shell.Run(context.Background(), "compose down --volumes"); err != nil {
					t.Error(out, err)
				}
			})
			project.Replay(t, shell)
		})
	}
}
