//go:build long

package rollout_test

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/musterhq/muster/integration/e2e/manual"
	"github.com/musterhq/muster/integration/framework/harness"
)

// ingressURL stands for the address that a reader copies from kubectl's output.
const ingressURL = `http://$(kubectl get ingress shop -o jsonpath='{.status.loadBalancer.ingress[0].ip}')`

// TestTutorial runs the console blocks of the tutorial on rollouts.
func TestTutorial(t *testing.T) {
	c, _ := harness.NewExampleCluster(t, 1, 1)
	shell := newTutorialShell(t, c)
	for _, block := range manual.Blocks(t, "tutorials/rollouts.md") {
		block.Text.Text = strings.ReplaceAll(block.Text.Text, "http://10.0.0.1", ingressURL)
		switch {
		case block.Language == "sh":
			startRequests(t, shell, block.Text.Text)
		case strings.Contains(block.Text.Text, "VERSION=third"):
			shell.Must(t, ": >requests.log") // Forget the bad canary's errors.
		case strings.Contains(block.Text.Text, "kubectl delete"):
			codes := shell.Must(t, "sort -u requests.log")
			if codes != "200" {
				t.Errorf("the blue-green switch returned the status codes %q", codes)
			}
		}
		manual.Follow(t, shell, block)
	}
}

// startRequests runs the commands of the reader's second terminal until the test ends.
func startRequests(t *testing.T, shell harness.Shell, script string) {
	pid := shell.Must(t, "("+script+") >>requests.log 2>&1 & echo $!")
	t.Cleanup(func() { _, _ = shell.Run(context.Background(), "kill "+pid) })
}

// newTutorialShell returns a reader's shell in a checkout.
func newTutorialShell(t testing.TB, c *harness.Cluster) harness.Shell {
	s := c.Shell(t)
	if err := os.Symlink(filepath.Join(harness.Root(), "deploy"), filepath.Join(s.Dir, "deploy")); err != nil {
		t.Fatal(err)
	}
	return s
}
