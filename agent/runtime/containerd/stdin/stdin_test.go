package stdin_test

import (
	"errors"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/musterhq/muster/agent/logs/console"
	"github.com/musterhq/muster/agent/runtime/containerd/stdin"
)

// TestMain makes the test binary the wrapper as well.
func TestMain(m *testing.M) {
	if stdin.Invoked(os.Args) {
		log.Fatal(stdin.Exec(os.Args))
	}
	os.Exit(m.Run())
}

func TestOnlyCreateGetsTheInputAndReplacesTheWrapper(t *testing.T) {
	bin := t.TempDir()
	dir, runc := filepath.Join(bin, "id"+stdin.DirSuffix), filepath.Join(bin, "runc")
	wrapper, err := os.Executable()
	err = errors.Join(err, os.Mkdir(dir, 0o700), os.WriteFile(filepath.Join(dir, console.Stdin), []byte("input\n"), 0o600),
		os.WriteFile(runc, []byte("#!/bin/sh\nread line\necho \"$1:$line\"\n"), 0o700))
	if err != nil {
		t.Fatal(err)
	}
	link, err := stdin.Prepare(dir, wrapper, "runc")
	if err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct{ path, command, output, target string }{
		{dir, "create", "runc is not on containerd's PATH", wrapper},
		{dir + ":" + bin, "state", "state:\n", wrapper},
		{dir + ":" + bin, "create", "create:input\n", runc},
	} {
		cmd := exec.CommandContext(t.Context(), link, step.command)
		cmd.Env = []string{"PATH=" + step.path}
		output, runErr := cmd.CombinedOutput()
		target, linkErr := os.Readlink(link)
		if !strings.Contains(string(output), step.output) || target != step.target {
			t.Errorf("%s printed %q and left a link to %s: %v", step.command, output, target, errors.Join(runErr, linkErr))
		}
	}
}
