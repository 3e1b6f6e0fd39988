//go:build root

package nettest

import (
	"fmt"
	"os/exec"
	"testing"
)

// Shell runs a script in the namespace, and returns its output.
func (n *Namespace) Shell(t testing.TB, script string) string {
	t.Helper()
	var out []byte
	n.Do(t, func() (err error) {
		if out, err = exec.Command("sh", "-ec", script).CombinedOutput(); err != nil {
			return fmt.Errorf("%s: %w: %s", script, err, out)
		}
		return nil
	})
	return string(out)
}

// Ruleset returns the output of "nft list ruleset", and ends the test if nft cannot list every rule.
func (n *Namespace) Ruleset(t testing.TB) string {
	t.Helper()
	return n.Shell(t, "nft --json list ruleset >/dev/null; nft list ruleset")
}
