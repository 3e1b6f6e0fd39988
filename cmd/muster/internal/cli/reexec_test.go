package cli_test

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/musterhq/muster/cmd/muster/internal/reexec"
)

// This test's binary has all the packages that muster has.
func TestReexecRunsBeforeOtherPackagesInitialize(t *testing.T) {
	command := exec.CommandContext(t.Context(), os.Args[0], reexec.LogWriter)
	command.Env = append(os.Environ(), "GODEBUG=inittrace=1")
	out, err := command.CombinedOutput()
	if err == nil || !strings.Contains(string(out), "this command is for containerd") || !strings.Contains(string(out), "init os @") {
		t.Fatalf("%v: %s", err, out)
	}
	// Most of Kubernetes' packages and of ours come after these.
	for _, heavy := range []string{"net", "regexp", "golang.org/x/net/html", "google.golang.org/protobuf/types/descriptorpb"} {
		if strings.Contains(string(out), "init "+heavy+" @") {
			t.Errorf("%s is initialized for every container's log", heavy)
		}
	}
}
