package snapshot_test

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/musterhq/muster/agent/volume/snapshot"
	"github.com/musterhq/muster/agent/volume/space"
	"github.com/musterhq/muster/internal/linux/cgroup"
	volumev1 "github.com/musterhq/muster/proto/muster/volume/v1"
)

const (
	prepare = volumev1.BarrierStep_BARRIER_STEP_PREPARE
	freeze  = volumev1.BarrierStep_BARRIER_STEP_FREEZE
	thaw    = volumev1.BarrierStep_BARRIER_STEP_THAW
)

// member is a call of Synchronize, and the capture of the volume "a" that follows it.
type member struct {
	grpc.ServerStream
	rig       *rig
	requests  chan *volumev1.SynchronizeRequest
	responses chan bool
	running   sync.WaitGroup
	tree      snapshot.Tree
}

func (m *member) Context() context.Context { return m.rig.Context() }

func (m *member) Send(r *volumev1.SynchronizeResponse) error {
	m.responses <- r.GetOk()
	return nil
}

func (m *member) Recv() (*volumev1.SynchronizeRequest, error) {
	if r, open := <-m.requests; open {
		return r, nil
	}
	return nil, io.EOF
}

// synchronize opens the barrier "id".
func (r *rig) synchronize() *member {
	m := &member{rig: r, requests: make(chan *volumev1.SynchronizeRequest), responses: make(chan bool)}
	m.running.Go(func() { _ = snapshot.Service{Manager: r.Manager}.Synchronize(m) })
	m.requests <- &volumev1.SynchronizeRequest{Barrier: "id"}
	<-m.responses
	return m
}

func (r *rig) join() *member {
	m := r.synchronize()
	m.running.Go(func() {
		trees, err := r.CaptureInto(r.Context(), map[string]string{"a": filepath.Join(r.TempDir(), "copy")}, space.Capture, "id")
		if err != nil {
			r.Error(err)
			return
		}
		m.tree = trees[0]
	})
	return m
}

func (m *member) expect(step volumev1.BarrierStep, want bool) {
	m.rig.Helper()
	m.requests <- &volumev1.SynchronizeRequest{Step: step}
	if got := <-m.responses; got != want {
		m.rig.Errorf("%v returned %v", step, got)
	}
}

// finish returns the captured content.
func (m *member) finish() string {
	close(m.requests)
	m.running.Wait()
	return m.rig.read(m.tree.Dir)
}

// startPod imitates a pod in a cgroup v2, which writes what it receives to the volume "a" unless it is frozen.
func (r *rig) startPod() (write func(content string)) {
	dir := r.TempDir()
	r.pod = &cgroup.Freezer{File: filepath.Join(dir, "cgroup.freeze"), Thawed: "0"}
	r.must(os.WriteFile(r.pod.File, []byte("0"), 0o600))
	report := func(state string) { r.must(os.WriteFile(filepath.Join(dir, "cgroup.events"), []byte(state), 0o600)) }
	report("frozen 0\n")
	contents, written := make(chan string), make(chan struct{})
	var running sync.WaitGroup
	r.Cleanup(running.Wait)
	running.Go(func() {
		for frozen := false; r.Context().Err() == nil; time.Sleep(100 * time.Microsecond) {
			if r.frozen() != frozen {
				frozen = !frozen
				report(map[bool]string{true: "frozen 1\n", false: "frozen 0\n"}[frozen])
			} else if !frozen {
				select {
				case content := <-contents:
					r.write("a", content)
					close(written)
				default:
				}
			}
		}
	})
	return func(content string) {
		done := make(chan struct{})
		written = done
		contents <- content
		<-done
	}
}

func (r *rig) frozen() bool {
	state, _ := os.ReadFile(r.pod.File)
	return strings.HasPrefix(string(state), "1")
}

// newBusyRig has a running pod, and a volume that never seems unchanged.
func newBusyRig(t *testing.T, limit time.Duration) (_ *rig, write func(string)) {
	r := newRig(t, t.TempDir(), func(c *snapshot.Config) { c.Settle, c.PauseLimit = time.Hour, limit })
	r.write("a", "0")
	return r, r.startPod()
}

func TestNoRowLacksItsFile(t *testing.T) {
	uploads, writeFile := newBusyRig(t, time.Minute)
	database, writeRow := newBusyRig(t, time.Minute)
	ctx, stop := context.WithCancel(t.Context())
	var writer sync.WaitGroup
	defer writer.Wait()
	defer stop()
	writer.Go(func() {
		for n := 1; ctx.Err() == nil; n++ {
			writeFile(strconv.Itoa(n))
			writeRow(strconv.Itoa(n))
		}
	})
	for range 3 {
		members := []*member{uploads.join(), database.join()}
		for _, step := range []volumev1.BarrierStep{prepare, freeze, thaw} {
			for _, m := range members {
				m.expect(step, true)
				time.Sleep(20 * time.Millisecond) // The second node lags.
			}
		}
		files, _ := strconv.Atoi(members[0].finish())
		rows, _ := strconv.Atoi(members[1].finish())
		if rows > files || files > rows+1 {
			t.Errorf("the captures have %d rows and %d files", rows, files)
		}
	}
}

func TestIdleNodeChecksItsVolumesAgain(t *testing.T) {
	r := newRig(t, t.TempDir())
	r.write("a", "old")
	write := r.startPod()
	time.Sleep(50 * time.Millisecond) // The file's times settle.
	m := r.join()
	m.expect(prepare, true)
	m.expect(prepare, true)
	m.expect(freeze, true)
	if r.frozen() {
		t.Fatal("an idle pod was paused")
	}
	write("new")
	m.expect(thaw, false)
	time.Sleep(50 * time.Millisecond)
	m.expect(prepare, true)
	m.expect(prepare, true)
	m.expect(freeze, true)
	if !r.frozen() {
		t.Error("the second round has no pause")
	}
	m.expect(thaw, true)
	if got := m.finish(); got != "new" {
		t.Error(got)
	}
}

func TestSilentServerCannotExtendThePause(t *testing.T) {
	r, write := newBusyRig(t, time.Second)
	m := r.join()
	m.expect(prepare, true)
	m.expect(freeze, true)
	write("after the limit")
	m.expect(thaw, false)
	if got := m.finish(); got != "after the limit" || r.frozen() {
		t.Errorf("the node alone captured %q", got)
	}
}
