package harness

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/musterhq/muster/internal/testing/poll"
)

// Shell is a user's terminal. Exported variables and the working directory persist between commands.
type Shell struct {
	// Dir is the first working directory.
	Dir   string
	state string
	env   []string
}

// NewShell returns a shell in an empty directory. The variables in env are added to those of this process.
func NewShell(t testing.TB, env ...string) Shell {
	return Shell{Dir: t.TempDir(), state: t.TempDir(), env: slices.Concat(os.Environ(), []string{"no_proxy=*"}, env)}
}

// Shell returns a shell that has muster, kubectl and the administrator's kubeconfig.
func (c *Cluster) Shell(t testing.TB, env ...string) Shell {
	path := "PATH=" + filepath.Dir(Muster()) + ":" + os.Getenv("PATH")
	return NewShell(t, append([]string{path, "KUBECONFIG=" + c.Kubeconfig()}, env...)...)
}

// Run runs a command and returns both of its streams together.
func (s Shell) Run(ctx context.Context, command string) (string, error) {
	out, _, err := s.Streams(ctx, "exec 2>&1\n"+command)
	return out, err
}

// Must is like Run, but ends the test if the command fails. It trims the output.
func (s Shell) Must(t testing.TB, command string) string {
	t.Helper()
	out, err := s.Run(t.Context(), command)
	if err != nil {
		t.Fatalf("%s: %v\n%s", command, err, out)
	}
	return strings.TrimSpace(out)
}

// Wait repeats a command until its output contains all texts, whatever its exit status is.
func (s Shell) Wait(t testing.TB, command string, texts ...string) (out string) {
	t.Helper()
	poll.NoError(t, func() error {
		out, _ = s.Run(t.Context(), command)
		for _, text := range texts {
			if !strings.Contains(out, text) {
				return fmt.Errorf("%s: no %q in\n%s", command, text, out)
			}
		}
		return nil
	})
	return out
}

// Streams runs a command and returns its standard output and standard error.
func (s Shell) Streams(ctx context.Context, command string) (stdout, stderr string, err error) {
	var files [2]*os.File // A background job would keep a pipe open.
	for i := range files {
		if files[i], err = os.CreateTemp(s.state, "output"); err != nil {
			return "", "", err
		}
		defer files[i].Close()
	}
	ctx, cancel := context.WithTimeout(ctx, poll.Limit)
	defer cancel()
	script := `[ ! -e "$0" ] || { . "$0"; cd "$PWD"; }` + "\n" + command + "\n" + `status=$?; export -p >"$0"; exit $status`
	cmd := exec.CommandContext(ctx, "sh", "-c", script, filepath.Join(s.state, "session"))
	cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr = s.Dir, s.env, files[0], files[1]
	failure := cmd.Run()
	printed, outErr := os.ReadFile(files[0].Name())
	complaints, errErr := os.ReadFile(files[1].Name())
	return string(printed), string(complaints), errors.Join(failure, outErr, errErr)
}
