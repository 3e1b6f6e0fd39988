//go:build long

package dev_test

import (
	"os/exec"
	"syscall"
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
)

// background runs muster in a member's namespace until the test ends.
func background(t *testing.T, c *harness.Cluster, member string, args ...string) {
	t.Helper()
	out := &harness.Buffer{}
	all := append([]string{"dev", "exec", "--name", c.Name, "--data-dir", c.Dir, member, "--", harness.Muster()}, args...)
	cmd := exec.Command(harness.Muster(), all...)
	cmd.Stdout, cmd.Stderr = out, out
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Signal(syscall.SIGTERM)
		if err := cmd.Wait(); err != nil {
			t.Errorf("muster %s: %v\n%s", args[0], err, out.String())
		}
	})
}
