package cli_test

import (
	"path/filepath"
	"strings"
	"testing"
)

func TestAdministratorCommandsAcceptTokens(t *testing.T) {
	startServer(t)
	t.Chdir(t.TempDir())
	path := filepath.Join(t.TempDir(), "alice")
	if code, _, errs := run("token", "user", "alice", "--group", "system:masters", "--output", path); code != 0 {
		t.Fatal(errs)
	}
	t.Setenv("KUBECONFIG", path)
	for _, line := range []string{
		"member list", "token list", "token user bob --output bob", "image list", "upgrade status",
		"kubeconfig team --issuer https://login.example --client-id muster --server https://api.example",
	} {
		if code, _, errs := run(strings.Fields(line)...); code != 0 {
			t.Errorf("muster %s: code %d, %s", line, code, errs)
		}
	}
	if code, _, errs := run("upgrade", "resume"); code != 1 || !strings.Contains(errs, "needs a client certificate") {
		t.Errorf("muster upgrade resume: code %d, %s", code, errs)
	}
}
