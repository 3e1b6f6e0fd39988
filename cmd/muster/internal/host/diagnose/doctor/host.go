package doctor

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/agent/node"
	"github.com/musterhq/muster/agent/runtime/containerd"
	"github.com/musterhq/muster/cmd/muster/internal/host/diagnose/distro"
	"github.com/musterhq/muster/cmd/muster/internal/reexec"
	"github.com/musterhq/muster/internal/linux/diskhealth"
)

const containerdTimeout = 5 * time.Second

// readContainerd queries the version of containerd at a socket, and checks its snapshotter and default runtime.
func readContainerd(socket, snapshotter string) Reading[string] {
	return func(ctx context.Context) (string, error) {
		system := distro.This()
		restart := system.Service("restart", "containerd")
		err := unix.Access(socket, unix.W_OK)
		if errors.Is(err, fs.ErrNotExist) {
			return "", &Fault{fmt.Sprintf("containerd was not found at %s; nodes need it.", socket),
				lines("Install and start it:", "  "+system.InstallContainerd(), "  "+system.Service("start", "containerd"),
					"or specify its socket with --containerd.")}
		}
		if err != nil {
			return "", fmt.Errorf("%s: %w", socket, err)
		}
		runtime, err := containerd.New(containerd.Config{Address: socket, Snapshotter: snapshotter, StateDir: "/", LogWriter: []string{"/", reexec.LogWriter}})
		if err != nil {
			return "", err
		}
		defer runtime.Close()
		ctx, cancel := context.WithTimeout(ctx, containerdTimeout)
		defer cancel()
		version, err := runtime.Version(ctx)
		if err != nil {
			return "", &Fault{fmt.Sprintf("containerd is not responding at %s.", socket),
				"Restart it: " + restart + ". If that fails, run: " + system.Service("status", "containerd")}
		}
		if err := runtime.CheckVersion(ctx); err != nil {
			return "", &Fault{err.Error() + ".", lines("Upgrade and restart it:", "  "+system.UpgradeContainerd(), "  "+restart,
				"If your distribution has no newer version, install containerd.io from Docker's repository.")}
		}
		if err := runtime.CheckSnapshotter(ctx); err != nil {
			return "", &Fault{Detail: "The " + err.Error() + "."}
		}
		if err := runtime.CheckDefaultHandler(ctx); err != nil {
			return "", &Fault{Detail: "Pods without a RuntimeClass cannot start: " + err.Error() + "."}
		}
		return version, nil
	}
}

func evaluateContainerd(version string) Finding { return passed(version) }

// nearestExisting returns dir or its nearest existing ancestor.
func nearestExisting(dir string) string {
	for {
		if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) || dir == filepath.Dir(dir) {
			return dir
		}
		dir = filepath.Dir(dir)
	}
}

func evaluatePressure(p node.Pressure) Finding {
	switch {
	case p.Disk:
		detail := "Less than " + p.DiskThreshold + " of the data directory's disk is free: new pods are not scheduled here."
		return Finding{Status: Failed, Detail: detail, Remedy: "Free some space, or use a larger disk."}
	case p.Memory:
		return Finding{Status: Failed, Detail: "Memory is almost exhausted: new pods are not scheduled here.", Remedy: "Stop some processes, or add memory."}
	case p.PIDs:
		return Finding{Status: Failed, Detail: "Process IDs are almost exhausted: new pods are not scheduled here.", Remedy: "Stop some processes, or raise the sysctl kernel.pid_max."}
	}
	return passed("There is enough free disk space and memory.")
}

const (
	syncs       = 5
	syncBytes   = 4096
	slowSync    = 20 * time.Millisecond
	maxSync     = 200 * time.Millisecond
	syncTimeout = 30 * time.Second
)

// readSync measures the median latency of a small write and fsync. It abandons a disk that hangs.
func readSync(dir string) Reading[time.Duration] {
	type result struct {
		took time.Duration
		err  error
	}
	return func(ctx context.Context) (time.Duration, error) {
		done := make(chan result, 1)
		go func() {
			took, err := measureSync(dir)
			done <- result{took, err}
		}()
		var r result
		select {
		case r = <-done:
		case <-ctx.Done():
			r.err = ctx.Err()
		case <-time.After(syncTimeout):
			r.err = diskhealth.ErrHung
		}
		if diskhealth.IsFailure(r.err) {
			return 0, &Fault{Detail: fmt.Sprintf("A write to %s fails: %v.", dir, r.err),
				Remedy: "Look for the cause with `dmesg`. Repair or replace the disk, and reboot."}
		}
		return r.took, r.err
	}
}

func measureSync(dir string) (time.Duration, error) {
	f, err := os.CreateTemp(dir, ".muster-doctor-*")
	if err != nil {
		return 0, err
	}
	defer func() { _, _ = f.Close(), os.Remove(f.Name()) }()
	took := make([]time.Duration, syncs)
	for i := range took {
		start := time.Now()
		if _, err := f.Write(make([]byte, syncBytes)); err != nil {
			return 0, err
		}
		if err := f.Sync(); err != nil {
			return 0, err
		}
		took[i] = time.Since(start)
	}
	slices.Sort(took)
	return took[syncs/2], nil
}

func evaluateSync(took time.Duration) Finding {
	f := passed(fmt.Sprintf("A small write and fsync takes %s.", took.Round(10*time.Microsecond)))
	if took > slowSync {
		f.Status, f.Remedy = Warning, "Put a server's data directory on an SSD: every write to the cluster waits for fsync."
	}
	if took > maxSync {
		f.Status = Failed
	}
	return f
}

// readClock asks the kernel whether the clock is synchronized.
func readClock(context.Context) (bool, error) {
	var t unix.Timex // without modes, nothing is set
	if _, err := unix.Adjtimex(&t); err != nil {
		return false, err
	}
	return t.Status&unix.STA_UNSYNC == 0, nil
}

func evaluateClock(right bool) Finding {
	if right {
		return passed("The clock is synchronized.")
	}
	return Finding{Status: Warning, Detail: "The clock is not synchronized: certificates and tokens need the correct time.",
		Remedy: lines("Run `timedatectl set-ntp true`, or use chrony ("+distro.This().Install("chrony")+").", "Some virtual machines get the time from their host.")}
}
