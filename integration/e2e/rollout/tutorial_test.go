//go:build long

package rollout_test

import (
	"context"
	"os"
	"path/filepath"
	"testing"

	"github.com/musterhq/muster/integration/e2e/manual"
	"github.com/musterhq/muster/integration/framework/harness"
)

// TestTutorial runs the console blocks of the tutorial on rollouts.
func TestTutorial(t *testing.T) {
	c, _ := harness.NewExampleCluster(t, 1, 1)
	manual.Follow(t, newTutorialShell(t, c), manual.Blocks(t, "tutorials/rollouts.md")...)
}

// newTutorialShell returns a reader's shell in a checkout.
func newTutorialShell(t testing.TB, c *harness.Cluster) harness.Shell {
	s := c.Shell(t)
	if err := os.Symlink(filepath.Join(harness.Root(), "deploy"), filepath.Join(s.Dir, "deploy")); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { // The tutorial's background requests outlive a failure.
		_, _ = s.Run(context.Background(), `[ ! -e requests.log ] || kill "$LOAD"`)
	})
	return s
}
