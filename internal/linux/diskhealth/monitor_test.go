package diskhealth_test

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/musterhq/muster/internal/linux/diskhealth"
)

// disks has /data and /volumes on one disk, which can fail, and /images on another.
type disks struct {
	mu                sync.Mutex
	readErr, writeErr error
	// gate blocks the tests while it is open, and busy makes the disk complete other requests meanwhile.
	gate chan struct{}
	busy bool
	// pendingWrites are other programs' writes that hang. Reads then pass the gate.
	pendingWrites           uint64
	writes, blocked, others int
}

func (d *disks) set(change func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	change()
}

func (d *disks) Test(dir string, depth diskhealth.Depth) (diskhealth.Disk, error) {
	if dir == "/images" {
		return diskhealth.Disk{ID: 2}, nil
	}
	disk := diskhealth.Disk{ID: 1, Name: "/dev/sda"}
	if depth == diskhealth.Look {
		return disk, nil
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if gate := d.gate; gate != nil && (depth == diskhealth.Write || d.pendingWrites == 0) {
		d.blocked++
		d.mu.Unlock()
		<-gate
		d.mu.Lock()
	}
	if depth == diskhealth.Read {
		return disk, d.readErr
	}
	d.writes++
	return disk, d.writeErr
}

func (d *disks) Activity(diskhealth.Disk) diskhealth.Activity {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.busy {
		d.others++
	}
	return diskhealth.Activity{Writes: uint64(d.others), PendingWrites: d.pendingWrites}
}

func (*disks) Clean(string) {}

func run(t *testing.T, test func(*testing.T, *disks, *diskhealth.Monitor)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		d := &disks{}
		m := diskhealth.New(d, slog.New(slog.DiscardHandler),
			diskhealth.At("/data", "data"), diskhealth.At("/volumes", "volumes"), diskhealth.At("/images", "images"))
		ctx, cancel := context.WithCancel(t.Context())
		var running sync.WaitGroup
		running.Go(func() { m.Run(ctx) })
		defer running.Wait()
		defer cancel()
		time.Sleep(time.Minute + time.Second)
		test(t, d, m)
	})
}

// expect waits, and compares the reasons of the failures.
func expect(t *testing.T, m *diskhealth.Monitor, after time.Duration, want string) {
	t.Helper()
	time.Sleep(after)
	var got []string
	for _, f := range m.Failures() {
		got = append(got, f.Reason())
	}
	if strings.Join(got, " ") != want || (m.Err("volumes") != nil) != (want != "") || m.Err("images") != nil {
		t.Fatalf("failures %v, volumes: %v, images: %v; want %q", got, m.Err("volumes"), m.Err("images"), want)
	}
}

func TestReadOnlyDiskFailsAndRecovers(t *testing.T) {
	run(t, func(t *testing.T, d *disks, m *diskhealth.Monitor) {
		d.set(func() { d.readErr, d.writeErr = syscall.EROFS, syscall.EROFS })
		expect(t, m, 5*time.Second, "DiskReadOnly")
		if got, want := m.Err("volumes").Error(), "the disk /dev/sda of /data is read-only; it holds data and volumes"; got != want {
			t.Errorf("message %q, want %q", got, want)
		}
		<-m.Changed()
		d.set(func() { d.readErr = nil })
		expect(t, m, time.Minute, "DiskReadOnly")
		d.set(func() { d.writeErr = nil })
		expect(t, m, 5*time.Second, "")
		<-m.Changed()
	})
}

func TestHarmlessErrors(t *testing.T) {
	for name, errs := range map[string][2]error{
		"full":                       {syscall.ENOSPC, syscall.ENOSPC},
		"quota":                      {syscall.EDQUOT, syscall.EDQUOT},
		"missing directory":          {syscall.ENOENT, syscall.ENOENT},
		"error that a write repairs": {syscall.EIO, nil},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, func(t *testing.T, d *disks, m *diskhealth.Monitor) {
				d.set(func() { d.readErr, d.writeErr = errs[0], errs[1] })
				expect(t, m, time.Hour, "")
				if len(m.Changed()) > 0 {
					t.Error("the disk was reported")
				}
			})
		})
	}
}

func TestHungDiskBlocksOneTest(t *testing.T) {
	run(t, func(t *testing.T, d *disks, m *diskhealth.Monitor) {
		d.set(func() { d.gate = make(chan struct{}) })
		expect(t, m, 30*time.Second, "")
		expect(t, m, 5*time.Second, "DiskHung")
		expect(t, m, time.Hour, "DiskHung")
		d.set(func() {
			if d.blocked != 1 {
				t.Errorf("%d tests are blocked", d.blocked)
			}
			close(d.gate)
		})
		expect(t, m, time.Second, "")
	})
}

func TestDiskWhoseWritesHang(t *testing.T) {
	run(t, func(t *testing.T, d *disks, m *diskhealth.Monitor) {
		d.set(func() { d.gate, d.pendingWrites = make(chan struct{}), 1 })
		defer close(d.gate)
		expect(t, m, 40*time.Second, "DiskHung")
	})
}

func TestSlowDiskHasMinutes(t *testing.T) {
	run(t, func(t *testing.T, d *disks, m *diskhealth.Monitor) {
		d.set(func() { d.gate, d.busy = make(chan struct{}), true })
		defer close(d.gate)
		expect(t, m, 5*time.Minute, "")
		expect(t, m, 10*time.Second, "DiskHung")
	})
}

func TestLoggedErrorCausesWrite(t *testing.T) {
	run(t, func(t *testing.T, d *disks, m *diskhealth.Monitor) {
		logger := diskhealth.Observe(slog.New(slog.NewTextHandler(io.Discard, nil)), m.Suspect).With("component", "logs")
		d.set(func() { d.writeErr = syscall.EIO })
		logger.Warn("saving failed", "error", syscall.ENOSPC)
		expect(t, m, time.Minute, "")
		logger.Warn("saving failed", "error", fmt.Errorf("write: %w", syscall.EIO))
		expect(t, m, 10*time.Second, "DiskErrors")
	})
}

func TestWritesAreRare(t *testing.T) {
	for name, suspicion := range map[string]error{"idle": nil, "recurring error": syscall.EROFS} {
		t.Run(name, func(t *testing.T) {
			run(t, func(t *testing.T, d *disks, m *diskhealth.Monitor) {
				for range 24 * 60 {
					m.Suspect(suspicion)
					time.Sleep(time.Minute)
				}
				d.set(func() {
					if d.writes < 90 || d.writes > 110 {
						t.Errorf("%d writes in a day, want about 96", d.writes)
					}
				})
			})
		})
	}
}
