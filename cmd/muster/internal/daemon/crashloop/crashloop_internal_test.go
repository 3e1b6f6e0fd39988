package crashloop

import (
	"context"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// host runs one server process after another in virtual time.
type host struct {
	t   *testing.T
	dir string

	mu      sync.Mutex
	machine machine
}

func onHost(t *testing.T, test func(h *host)) {
	synctest.Test(t, func(t *testing.T) { test(&host{t: t, dir: t.TempDir(), machine: machine{BootID: "first"}}) })
}

func (h *host) observe() machine {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.machine
}

func (h *host) oomKill() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.machine.OOMKills++
}

// run runs a process during a function, and stops it cleanly. It returns the file that a kill would have left.
func (h *host) run(controllers bool, during func()) (left []byte) {
	started := make(chan struct{})
	if controllers {
		close(started)
	}
	ctx, stop := context.WithCancel(h.t.Context())
	var running sync.WaitGroup
	running.Go(func() { newGuard(h.dir, h.observe).Run(ctx, started, slog.New(slog.DiscardHandler)) })
	synctest.Wait()
	during()
	synctest.Wait()
	left, err := os.ReadFile(filepath.Join(h.dir, fileName))
	if err != nil {
		h.t.Error(err)
	}
	stop()
	running.Wait()
	return left
}

// kill runs a process during a function, and ends it with SIGKILL.
func (h *host) kill(during func()) {
	if err := os.WriteFile(filepath.Join(h.dir, fileName), h.run(false, during), 0o600); err != nil {
		h.t.Fatal(err)
	}
}

func (h *host) crash() {
	h.kill(func() {})
	h.oomKill()
}

// expect checks what the next process would find.
func (h *host) expect(after string, crashes int, hold time.Duration) {
	h.t.Helper()
	if g := newGuard(h.dir, h.observe); g.Crashes != crashes || g.HoldLeft() != hold {
		h.t.Errorf("after %s: %d crashes and a hold of %v, want %d and %v", after, g.Crashes, g.HoldLeft(), crashes, hold)
	}
}

func TestHoldsGrowFromTheThirdCrash(t *testing.T) {
	onHost(t, func(h *host) {
		for i, minutes := range []time.Duration{0, 0, 5, 10, 20, 40, 60, 60} {
			h.crash()
			h.expect("a crash", i+1, minutes*time.Minute)
		}
		h.kill(func() { time.Sleep(20 * time.Minute) })
		h.expect("a kill during the hold", 8, 40*time.Minute)
		h.run(false, func() {})
		h.expect("a clean stop", 8, 0)
		h.run(true, func() { time.Sleep(9 * time.Minute) })
		h.expect("nine healthy minutes", 8, 0)
		h.run(true, func() { time.Sleep(11 * time.Minute) })
		h.expect("eleven healthy minutes", 0, 0)
	})
}

func TestOtherEndsAreNotCrashes(t *testing.T) {
	onHost(t, func(h *host) {
		h.kill(func() {})
		h.expect("a kill", 0, 0)
		h.kill(func() {
			h.oomKill()
			time.Sleep(checkInterval)
		})
		h.expect("a kill that follows a pod's OOM kill", 0, 0)
		h.run(true, func() {})
		h.oomKill()
		h.expect("an OOM kill while the server was stopped", 0, 0)
		h.crash()
		h.machine.BootID = "second"
		h.expect("a power loss", 0, 0)
	})
}

func overflow(depth int) int {
	if depth < 0 {
		return 0
	}
	return overflow(depth+1) + 1
}

// The runtime's output is not documented, so a child process produces it.
func TestCausesInTheRuntimesOutput(t *testing.T) {
	const dirVariable, endVariable = "CRASHLOOP_TEST_DIR", "CRASHLOOP_TEST_END"
	if dir := os.Getenv(dirVariable); dir != "" {
		if err := write(dir, record{}); err != nil {
			t.Fatal(err)
		}
		switch os.Getenv(endVariable) {
		case "panic":
			go panic("a bug")
		case "overflow":
			debug.SetMaxStack(1 << 20)
			t.Log(overflow(0))
		case "quit":
			self, _ := os.FindProcess(os.Getpid())
			_ = self.Signal(syscall.SIGQUIT)
		}
		select {}
	}
	for end, want := range map[string]string{"panic": "panic: a bug", "overflow": "fatal error of the Go runtime", "quit": ""} {
		dir := t.TempDir()
		child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$", "-test.timeout=1m")
		child.Env = append(os.Environ(), dirVariable+"="+dir, endVariable+"="+end)
		output, _ := child.CombinedOutput()
		if got, _, _ := strings.Cut(New(dir).Cause, ";"); got != want {
			t.Errorf("%s: the cause is %q, want %q; output:\n%.1000s", end, got, want, output)
		}
	}
}
