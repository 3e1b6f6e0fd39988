package snapshot

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"time"

	"github.com/musterhq/muster/internal/linux/cgroup"
	"github.com/musterhq/muster/internal/process/wait"
)

// PauseLimit is the longest time for which pods are frozen.
const PauseLimit = 2 * time.Second

// frozenFile, in capturesDir, lists the freezers of the pause in progress.
const frozenFile = "frozen.json"

// thawScript is the companion process. Its arguments are a delay in seconds, and pairs of a text and a file.
const thawScript = `trap '' HUP INT TERM; sleep "$1"; shift; while [ $# -gt 0 ]; do echo "$1" >"$2"; shift 2; done`

var errPauseLimit = errors.New("the pause has reached its limit")

// freezers are the freezers of pods, by UID.
type freezers map[string]cgroup.Freezer

// writers returns the pods that can write to the targets' volumes.
func (m *Manager) writers(ctx context.Context, targets []*target) (freezers, error) {
	pods := freezers{}
	for _, t := range targets {
		users, known := m.users(t)
		if !known {
			return nil, errStarting
		}
		for _, uid := range users {
			f, err := m.cfg.Freezer(ctx, uid)
			if errors.Is(err, fs.ErrNotExist) {
				continue
			}
			if err != nil {
				return nil, fmt.Errorf("find the cgroup of pod %s: %w", uid, err)
			}
			pods[uid] = f
		}
	}
	return pods, nil
}

func (m *Manager) users(t *target) (pods []string, known bool) {
	if t.host != nil {
		return m.cfg.HostUsers(*t.host)
	}
	return m.cfg.Users(t.Handle)
}

// paused calls do while the pods are frozen, and returns for how long they were. The pods are thawed at the
// limit even if do has not returned; the error is then errPauseLimit.
func (m *Manager) paused(ctx context.Context, pods freezers, do func(context.Context) error) (time.Duration, error) {
	if len(pods) == 0 {
		return 0, do(ctx)
	}
	// One pause at a time: it has the disk to itself, and cannot be ended by another capture of the same pod.
	select {
	case m.pausing <- struct{}{}:
		defer func() { <-m.pausing }()
	case <-ctx.Done():
		return 0, ctx.Err()
	}
	all := slices.Collect(maps.Values(pods))
	disarm, err := m.armThaw(all)
	if err != nil {
		return 0, err
	}
	resume := m.rests.begin(slices.Collect(maps.Keys(pods)))
	begin := time.Now()
	limited, cancel := context.WithTimeoutCause(ctx, m.cfg.PauseLimit, errPauseLimit)
	defer cancel()
	thaw := sync.OnceValues(func() (time.Duration, error) {
		defer resume()
		if err := thawAll(all); err != nil {
			return 0, err // The companion tries again.
		}
		took := time.Since(begin)
		disarm()
		return took, nil
	})
	defer func() { _, _ = thaw() }() // after a panic
	if err = freezeAll(limited, all); err == nil {
		defer context.AfterFunc(limited, func() { _, _ = thaw() })()
		err = do(limited)
	}
	if err == nil && !allFrozen(all) {
		err = errors.New("another process resumed the pods during the pause")
	}
	if cause := context.Cause(limited); cause != nil {
		err = cause
	}
	took, thawErr := thaw()
	if thawErr != nil {
		return 0, fmt.Errorf("resume the pods: %w", thawErr)
	}
	return took, err
}

// armThaw ensures that the pods are thawed if this process hangs or dies: by a companion process, or by the
// next agent if the companion dies, too. The record needs no sync, because a reboot thaws everything.
func (m *Manager) armThaw(all []cgroup.Freezer) (disarm func(), err error) {
	record := filepath.Join(m.cfg.Local.Path(capturesDir), frozenFile)
	content, err := json.Marshal(all)
	if err != nil {
		return nil, err
	}
	if err := errors.Join(os.MkdirAll(filepath.Dir(record), 0o700), os.WriteFile(record, content, 0o600)); err != nil {
		return nil, err
	}
	args := []string{"-c", thawScript, "muster-thaw", strconv.Itoa(int(m.cfg.PauseLimit/time.Second) + 1)}
	for _, f := range all {
		args = append(args, f.Thawed, f.File)
	}
	companion := exec.Command("/bin/sh", args...)
	companion.Env = []string{"PATH=/usr/bin:/bin:" + os.Getenv("PATH")}
	companion.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if err := companion.Start(); err != nil {
		return nil, fmt.Errorf("start the process that resumes pods if the agent fails: %w", err)
	}
	return func() {
		_ = syscall.Kill(-companion.Process.Pid, syscall.SIGKILL)
		_ = companion.Wait()
		_ = os.Remove(record)
	}, nil
}

// thawRecorded ends the pause of an earlier agent.
func thawRecorded(record string) error {
	content, err := os.ReadFile(record)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	var all []cgroup.Freezer
	if err != nil || json.Unmarshal(content, &all) != nil { // Nothing is frozen until the record is complete.
		return err
	}
	return thawAll(all)
}

func freezeAll(ctx context.Context, all []cgroup.Freezer) error {
	for {
		// With cgroup v1, repeating the request catches processes that were forking.
		for _, f := range all {
			if err := f.Freeze(); err != nil {
				return fmt.Errorf("freeze a pod: %w", err)
			}
		}
		if allFrozen(all) {
			return nil
		}
		if !wait.Sleep(ctx, time.Millisecond) {
			return ctx.Err()
		}
	}
}

func allFrozen(all []cgroup.Freezer) bool {
	return !slices.ContainsFunc(all, func(f cgroup.Freezer) bool {
		frozen, err := f.Frozen()
		return err != nil || !frozen
	})
}

func thawAll(all []cgroup.Freezer) (err error) {
	for _, f := range all {
		err = errors.Join(err, f.Thaw())
	}
	return err
}
