// Package archive keeps the logs of replaced containers and deleted pods, and searches them together with the
// live logs. See DESIGN.md for the files and their invariants.
package archive

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/musterhq/muster/agent/logs"
	"github.com/musterhq/muster/internal/process/fair"
	"github.com/musterhq/muster/internal/process/retention"
	"github.com/musterhq/muster/internal/process/wait"
	logsv1 "github.com/musterhq/muster/proto/muster/logs/v1"
)

// The default Limits of the command line.
const (
	DefaultMaxBytes  = 1 << 30
	DefaultRetention = 7 * 24 * time.Hour
)

const (
	// sweepInterval is how often rotated files are collected. A log writer keeps four of them, so a container
	// that writes less than 1.3 MiB a second loses nothing.
	sweepInterval = 30 * time.Second
	// expiryInterval is how often expired files are removed.
	expiryInterval = time.Hour
	// compressRate is how many bytes are compressed in a second, which bounds the CPU time.
	compressRate = 4 << 20
	// minHeldBytes is the size that the archive may reach even if the disk is low on space. It holds the
	// uncompressed files of one container.
	minHeldBytes = 64 << 20
)

// Limits bound an archive. If either is zero, nothing is archived, and searches find only the live logs.
type Limits struct {
	MaxBytes  int64
	Retention time.Duration
}

// Config configures an Archive.
type Config struct {
	Limits
	// Dir belongs to the archive.
	Dir string
	// Live has the logs of the node's pods.
	Live logs.Store
	// LowOnSpace, if not nil, reports whether the archive must stop growing.
	LowOnSpace func(context.Context) bool
	// Now is the wall clock for expiry; nil is the system clock.
	Now    func() time.Time
	Logger *slog.Logger
}

// Archive is a node's log archive, and implements NodeLogService. Its methods are safe for concurrent use.
type Archive struct {
	logsv1.UnimplementedNodeLogServiceServer
	cfg   Config
	wake  chan struct{}
	clock *retention.Clock
	// turn is held while a search reads a block, so that all searches together use at most one core.
	turn *fair.Slots
	// openFiles counts the files that searches are reading.
	openFiles fair.Quota
	// running counts the searches. Like turn and openFiles, it is shared among namespaces.
	running fair.Quota
	// held is the size at which the disk became low on space, or 0. It belongs to Run.
	held int64

	// mu guards what follows, and the creation and replacement of names in the pods' directories.
	mu       sync.Mutex
	pods     map[string]*pod // the pods that are assigned to the node, by UID
	searches map[*search]bool
	queue    []file // waiting for compression
	// raw and packed estimate the disk space of the uncompressed and the compressed files. trim
	// corrects them.
	raw, packed int64
}

// New returns an Archive, and removes the temporary files of an earlier process.
func New(cfg Config) *Archive {
	a := &Archive{
		cfg: cfg, wake: make(chan struct{}, 1), pods: map[string]*pod{}, searches: map[*search]bool{}, clock: retention.New(cfg.Now),
		turn: fair.NewSlots(1, 0), openFiles: fair.Quota{Size: maxOpenFiles}, running: fair.Quota{Size: maxSearches},
	}
	a.report(os.RemoveAll(a.tempDir()))
	return a
}

func (a *Archive) enabled() bool { return a.cfg.MaxBytes > 0 && a.cfg.Retention > 0 }

func (a *Archive) tempDir() string { return filepath.Join(a.cfg.Dir, "tmp") }

// root has the version of the format in its name.
func (a *Archive) root() string { return filepath.Join(a.cfg.Dir, "v1") }

func (a *Archive) podDir(p logs.Pod) string { return filepath.Join(a.root(), p.Namespace, p.UID) }

// report logs a failure of the archive, which must never stop the agent or a pod's deletion.
func (a *Archive) report(err error) {
	if err != nil {
		a.cfg.Logger.Warn("updating the log archive failed; logs of deleted pods may be missing", "path", a.cfg.Dir, "error", err)
	}
}

// Run collects rotated files, compresses files and enforces the limits until ctx ends. If the archive is
// disabled, Run removes it and returns.
func (a *Archive) Run(ctx context.Context) error {
	if !a.enabled() {
		a.report(os.RemoveAll(a.cfg.Dir))
		return nil
	}
	sweeps, expiries := time.NewTicker(sweepInterval), time.NewTicker(expiryInterval)
	defer sweeps.Stop()
	defer expiries.Stop()
	a.report(a.trim(a.cfg.MaxBytes))
	var swept map[identity]bool
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-sweeps.C:
			swept = a.sweep(swept)
		case <-expiries.C:
			a.report(a.trim(a.cfg.MaxBytes))
		case <-a.wake:
			a.work(ctx)
		}
	}
}

// work compresses the waiting files for up to one sweep interval, and keeps the archive within its size.
func (a *Archive) work(ctx context.Context) {
	var p packer // It is garbage afterwards, so an idle archive holds no encoder.
	limit := a.limit(ctx)
	for start := time.Now(); ctx.Err() == nil; {
		a.mu.Lock()
		full := max(a.raw, a.packed) > limit
		a.mu.Unlock()
		if full {
			a.report(a.trim(limit))
		}
		if time.Since(start) >= sweepInterval {
			a.signal()
			return
		}
		f, ok := a.dequeue()
		if !ok {
			return
		}
		if err := a.compress(f, &p); !errors.Is(err, os.ErrNotExist) { // Otherwise the file was dropped.
			a.report(err)
			wait.Sleep(ctx, time.Duration(cost(f.size))*time.Second/compressRate)
		}
	}
}

// limit is MaxBytes, or the size that the archive had when the disk became low on space. New files then replace
// old files, so that the archive does not cause the disk pressure that would delete it and reject new pods.
func (a *Archive) limit(ctx context.Context) int64 {
	if a.cfg.LowOnSpace == nil || !a.cfg.LowOnSpace(ctx) {
		a.held = 0
		return a.cfg.MaxBytes
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.held == 0 || a.packed < a.held/2 { // After Release, the archive must not regain its size.
		a.held = max(a.packed, minHeldBytes)
	}
	return min(a.held, a.cfg.MaxBytes)
}

func (a *Archive) dequeue() (f file, ok bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.queue) == 0 {
		a.queue = nil
		return f, false
	}
	f, a.queue = a.queue[0], a.queue[1:]
	return f, true
}

func (a *Archive) signal() { wait.Notify(a.wake) }
