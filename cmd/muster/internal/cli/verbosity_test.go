package cli_test

import (
	"strings"
	"testing"

	"github.com/musterhq/muster/cmd/muster/internal/cli"
)

// Without a command, -v is still the short form of --version.
func TestVerboseFlagAlonePrintsVersion(t *testing.T) {
	for _, flag := range []string{"-v", "--version"} {
		if code, out, errOut := run(flag); code != 0 || !strings.HasPrefix(out, "muster version ") || errOut != "" {
			t.Errorf("%s: %d %q %q", flag, code, out, errOut)
		}
	}
}

// Commands accept both flags, even if the flags change nothing.
func TestAllCommandsAcceptVerbosityFlags(t *testing.T) {
	for _, flag := range []string{"-q", "-v", "--quiet", "--verbose"} {
		if code, out, errOut := run("version", flag); code != 0 || !strings.HasPrefix(out, "muster v") || errOut != "" {
			t.Errorf("version %s: %d %q %q", flag, code, out, errOut)
		}
		if code, _, errOut := run(flag, "member", "--kubeconfig", "/none"); code != 1 || !strings.Contains(errOut, "/none") {
			t.Errorf("an error with %s: %d %q", flag, code, errOut)
		}
		if code, _, errOut := run("dev", "exec", "node1", "ls", flag); code != 2 || !strings.Contains(errOut, "write -- before the command") {
			t.Errorf("%s of the executed command: %d %q", flag, code, errOut)
		}
	}
	if cli.Command().PersistentFlags().Lookup("quiet") == nil {
		t.Error("--quiet is not a persistent flag")
	}
}
