package cli_test

import (
	"os"
	"os/exec"
	"regexp"
	"strconv"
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

// Every command and daemon runs the initializers of all packages. A pattern such as \pL{0,99} once took 4 MB.
func TestInitializersAreSmall(t *testing.T) {
	const limit = 1 << 20
	command := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^$")
	command.Env = append(os.Environ(), "GODEBUG=inittrace=1")
	out, err := command.CombinedOutput()
	traces := regexp.MustCompile(`(?m)^init (github.com/musterhq/\S+) .*, (\d+) bytes,`).FindAllSubmatch(out, -1)
	if err != nil || len(traces) == 0 {
		t.Fatalf("%v: %s", err, out)
	}
	for _, trace := range traces {
		if size, _ := strconv.Atoi(string(trace[2])); size > limit {
			t.Errorf("the initializers of %s allocate %d bytes; use sync.OnceValue", trace[1], size)
		}
	}
}
