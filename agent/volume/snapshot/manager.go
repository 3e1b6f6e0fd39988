// Package snapshot captures local volumes at one instant, for snapshots, clones, backups and replication.
package snapshot

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"sync"
	"time"

	"github.com/musterhq/muster/agent/volume/directory"
	"github.com/musterhq/muster/agent/volume/space"
	"github.com/musterhq/muster/internal/linux/cgroup"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/internal/restic/remote"
)

const (
	// capturesDir is the entry of the volumes directory for everything that does not outlive the agent.
	capturesDir = ".captures"
	// shadowLifetime keeps an unused shadow for the next daily backup.
	shadowLifetime = 50 * time.Hour
	// sweepInterval is how often shadows are checked, while there are any.
	sweepInterval = time.Minute
	// problemLifetime is for how long Problem reports a failure that does not recur.
	problemLifetime = time.Hour
)

var (
	// ErrNoData means that a volume has no directory on this node, as before its first pod has started.
	ErrNoData = errors.New("the volume has no data on this node")
	// ErrNoSpace means that a copy does not fit.
	ErrNoSpace = space.ErrNoSpace
	// ErrTooBusy means that the pods would have to be paused for too long.
	ErrTooBusy = remote.ErrTooBusy

	errStarting = space.ErrStarting
)

// Config configures a Manager. Its functions are called concurrently. Those with the result known return false
// while the agent is starting.
type Config struct {
	Local directory.Driver
	// Users returns the UIDs of the pods that have mounted a volume.
	Users func(handle string) (pods []string, known bool)
	// HostUsers returns the UIDs of the pods that can write to a HostDir.
	HostUsers func(HostDir) (pods []string, known bool)
	// Awaited reports whether a volume is waiting for a snapshot's data.
	Awaited func(snapshot string) (awaited, known bool)
	// Freezer returns the freezer of a pod's cgroup, or fs.ErrNotExist if the pod has none.
	Freezer func(ctx context.Context, podUID string) (cgroup.Freezer, error)
	// Intact, if set, returns a driver.ErrLost for a volume whose data is lost, even if it has a directory.
	Intact func(handle string) error
	// Space permits the copies. New makes the shadows its cache.
	Space *space.Keeper
	// PauseLimit defaults to the constant.
	PauseLimit time.Duration
	// Settle is filetree.Mirror's. Tests shorten it.
	Settle time.Duration
	Logger *slog.Logger
}

// Manager captures this node's local volumes. It is safe for concurrent use.
type Manager struct {
	cfg        Config
	wake       chan struct{} // signalled by Changed
	pausing    chan struct{} // a lock
	publishing sync.Mutex
	emptying   sync.Mutex
	rests      rests
	barriers   barriers

	mu       sync.Mutex
	shadows  map[string]*shadow // by volume
	problems map[string]problem // by volume
	reserved map[string]bool    // by snapshot
	readers  map[string]int     // by snapshot
}

type problem struct {
	err error
	at  time.Time
}

// New resumes the pods that an earlier agent has left paused, and returns a Manager.
func New(cfg Config) *Manager {
	cfg.PauseLimit = cmp.Or(cfg.PauseLimit, PauseLimit)
	if err := Recover(cfg.Local); err != nil {
		cfg.Logger.Warn("cleanup of interrupted volume snapshots failed; the agent tries again when it restarts",
			"directory", cfg.Local.Dir, "error", err)
	}
	m := &Manager{
		cfg: cfg, wake: make(chan struct{}, 1), pausing: make(chan struct{}, 1),
		shadows: map[string]*shadow{}, problems: map[string]problem{}, reserved: map[string]bool{}, readers: map[string]int{},
	}
	cfg.Space.SetCache(m)
	return m
}

// Space returns the keeper of the volumes' disk.
func (m *Manager) Space() *space.Keeper { return m.cfg.Space }

// Recover resumes the pods that an agent has left paused, and hands its temporary copies to
// directory.Driver.FinishDeletions. The agent must not be running.
func Recover(local directory.Driver) error {
	if err := thawRecorded(filepath.Join(local.Path(capturesDir), frozenFile)); err != nil {
		return err
	}
	return local.Discard(local.Path(capturesDir))
}

// Run deletes shadows that are no longer worth their space, until ctx ends.
func (m *Manager) Run(ctx context.Context) error {
	// The last agent's captures may hold borrowed space, so this cannot wait for a server. It must not delay
	// a shutdown either. The provisioner repeats it, and reports errors.
	go func() { _ = m.cfg.Local.FinishDeletions() }()
	due := wait.Forever
	for wait.For(ctx, m.wake, due) {
		due = wait.Forever
		if m.sweep(ctx) {
			due = sweepInterval
		}
	}
	return ctx.Err()
}

// Changed makes Run check whether the shadows still fit. Call it when a volume was added or expanded.
func (m *Manager) Changed() { wait.Notify(m.wake) }

// Problem returns why the latest attempt to capture a volume has failed, if an administrator can fix that.
func (m *Manager) Problem() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	for handle, p := range m.problems {
		if time.Since(p.at) < problemLifetime {
			return fmt.Errorf("snapshots, backups and standby updates of volume %s fail: %w", handle, p.err)
		}
		delete(m.problems, handle)
	}
	return nil
}

func (m *Manager) noteResult(targets []*target, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, t := range targets {
		if err == nil {
			delete(m.problems, t.Handle)
		} else if errors.Is(err, ErrTooBusy) || errors.Is(err, ErrNoSpace) || errors.Is(err, errNested) {
			m.problems[t.Handle] = problem{err, time.Now()}
		}
	}
}

// scratch returns an unused path, which the next agent deletes.
func (m *Manager) scratch() string { return filepath.Join(m.cfg.Local.Dir, capturesDir, rand.Text()) }

func (m *Manager) discard(dir string) {
	if err := directory.Remove(dir); err != nil {
		m.cfg.Logger.Warn("deleting temporary snapshot data failed; the agent tries again when it restarts", "path", dir, "error", err)
	}
}
