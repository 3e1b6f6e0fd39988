package cli_test

import (
	"strings"
	"testing"
)

// A forgotten or empty --restore must not create an empty cluster.
func TestInitRejectsIncompleteRestores(t *testing.T) {
	t.Setenv("PATH", t.TempDir()) // There is no ssh.
	for flags, want := range map[string]string{
		"--restore=":                      "--restore is empty",
		"--key-file=recovery.key":         "--key-file requires --restore",
		"--rehearsal":                     "--rehearsal requires --restore",
		"--backup-s3-region=eu-central-1": "require --restore",
		"--restore=" + t.TempDir():        "has no backups",
	} {
		code, _, message := run("machine", "init", "first", "--kubeconfig", t.TempDir()+"/config", flags)
		if code == 0 || !strings.Contains(message, want) {
			t.Errorf("%s: exit code %d, %s", flags, code, message)
		}
	}
}
