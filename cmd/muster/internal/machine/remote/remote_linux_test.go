package remote_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	"github.com/musterhq/muster/cmd/muster/internal/machine/remote"
	"github.com/musterhq/muster/cmd/muster/internal/machine/ssh"
)

var first = kubeconfig.Login{Destination: "first"}

// machineWith returns a client whose ssh starts a local shell, in which a program is a script.
func machineWith(t *testing.T, program, script string) remote.Client {
	dir := t.TempDir()
	for name, content := range map[string]string{"ssh": "exec sh", "id": "echo 0", program: script} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte("#!/bin/sh\n"+content), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	return remote.Client{SSH: ssh.Client{Stderr: t.Output()}}
}

func TestDoctor(t *testing.T) {
	findings, err := machineWith(t, "muster", `echo '[{"check": "dns", "status": "failed"}]'; exit 1`).Doctor(t.Context(), first)
	if err != nil || len(findings) != 1 || !findings[0].Failed() {
		t.Errorf("a failed check: got %v, %v", findings, err)
	}
	_, err = machineWith(t, "muster", "echo broken >&2; exit 1").Doctor(t.Context(), first)
	if err == nil || !strings.Contains(err.Error(), "broken") {
		t.Errorf("a failed doctor: got %v", err)
	}
}

func TestLogsAreFollowedUntilCanceled(t *testing.T) {
	client := machineWith(t, "journalctl", `echo "$*"; while printf '\033[2J\n'; do sleep 0.05; done`)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var lines []string
	err := client.Logs(ctx, first, remote.LogQuery{Since: time.Unix(7, 0), Lines: -1, Follow: true}, func(line string) {
		lines = append(lines, line)
		if len(lines) == 3 {
			cancel()
		}
	})
	hasEscape := func(line string) bool { return strings.Contains(line, "\033") }
	if !errors.Is(err, context.Canceled) || !strings.HasSuffix(lines[0], "--since=@7 --follow --lines=all") || slices.ContainsFunc(lines, hasEscape) {
		t.Errorf("got %q, %v", lines, err)
	}
}
