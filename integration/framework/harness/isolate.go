package harness

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// RequireIsolation returns an error unless this process runs under scripts/isolate.
func RequireIsolation() error {
	if !isolated() {
		return errors.New("a test cluster must have no route to the outside: call harness.Main or harness.Isolate first")
	}
	return nil
}

func isolated() bool { return os.Getenv("MUSTER_ISOLATED") != "" }

// Isolate replaces this process with the same command under scripts/isolate, unless it already
// runs there. The clusters that it then starts have no route to the outside, see no other
// cluster, and end with it. Call it first: the program starts again from the beginning.
func Isolate() error {
	if err := requireRoot(); err != nil || isolated() {
		return err
	}
	self, err := os.Executable()
	if err != nil {
		return err
	}
	script := filepath.Join(Root(), "scripts", "isolate")
	return fmt.Errorf("run %s: %w", script, syscall.Exec(script, append([]string{script, self}, os.Args[1:]...), os.Environ()))
}

// Main is the TestMain of a package whose tests start clusters or machines. It first builds the
// third-party programs that the tests need, while the module proxy can still be reached.
func Main(m *testing.M, programs ...Programs) {
	var err error
	for _, p := range programs {
		if err == nil && !isolated() {
			err = p.install()
		}
	}
	if err == nil {
		err = Isolate()
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	os.Exit(m.Run())
}

// requireRoot reports what this machine lacks for tests with real processes.
func requireRoot() error {
	var missing []string
	if os.Geteuid() != 0 {
		missing = append(missing, "root")
	}
	for _, tool := range []string{"containerd", "runc", "ip", "nft", "curl"} {
		if _, err := exec.LookPath(tool); err != nil {
			missing = append(missing, tool)
		}
	}
	for _, file := range []string{Muster(), OwnKubectl()} {
		if _, err := os.Stat(file); err != nil {
			missing = append(missing, file)
		}
	}
	if len(missing) > 0 {
		return errors.New("missing " + strings.Join(missing, ", ") + ": run make setup images as root")
	}
	return nil
}
