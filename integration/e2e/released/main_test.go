//go:build e2e

package released_test

import (
	"os/exec"
	"syscall"
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/internal/testing/poll"
)

func TestMain(m *testing.M) { harness.Main(m) }

func releasedBinary(t *testing.T, r harness.Release) string {
	t.Helper()
	path, err := harness.Released(t.Context(), r.Commit)
	if err != nil {
		t.Fatalf("%v\nTests have no network: run scripts/released %s first.", err, r.Version)
	}
	return path
}

// process is a command that runs in the background.
type process struct {
	cmd  *exec.Cmd
	done chan struct{}
	out  harness.Buffer
}

// start runs a command until stop is called or the test ends.
func start(t *testing.T, name string, args ...string) *process {
	t.Helper()
	p := &process{cmd: exec.Command(name, args...), done: make(chan struct{})}
	p.cmd.Stdout, p.cmd.Stderr = &p.out, &p.out
	if err := p.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	go func() {
		defer close(p.done)
		_ = p.cmd.Wait() // The result is in cmd.ProcessState.
	}()
	t.Cleanup(func() {
		_ = p.cmd.Process.Kill()
		<-p.done
		if t.Failed() {
			t.Logf("output of %s:\n%s", p.cmd, p.out.String())
		}
	})
	return p
}

func (p *process) exited() bool {
	select {
	case <-p.done:
		return true
	default:
		return false
	}
}

// await waits until check returns nil. It fails immediately if the process exits.
func (p *process) await(t *testing.T, check func() error) {
	t.Helper()
	poll.NoError(t, func() error {
		if p.exited() {
			t.Fatalf("%s: %s", p.cmd, p.cmd.ProcessState)
		}
		return check()
	})
}

// stop sends SIGTERM and waits for the process to exit.
func (p *process) stop(t *testing.T) {
	t.Helper()
	if err := p.cmd.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatalf("stop %s: %v", p.cmd, err)
	}
	poll.True(t, p.cmd.String()+" exits", p.exited)
}
