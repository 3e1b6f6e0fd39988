// Package upgrader switches one machine to another version, and rolls back if health checks fail. It is a
// separate service with a known-good binary, because the new binary may not run at all. See ../DESIGN.md.
package upgrader

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"runtime"
	"time"

	"github.com/musterhq/muster/cmd/muster/internal/client/upgrade/upgradestatus"
	"github.com/musterhq/muster/cmd/muster/internal/daemon/lock"
	"github.com/musterhq/muster/cmd/muster/internal/host/upgrade/layout"
	"github.com/musterhq/muster/internal/process/wait"
)

const (
	idleInterval = 5 * time.Second
	busyInterval = time.Second
	// promotionAge is how long a version must be in use before it becomes the upgrader. Until then, a
	// rollback does not depend on it.
	promotionAge = 24 * time.Hour
	// packageTimeout limits the wait for the package manager, which may have been killed.
	packageTimeout = 10 * time.Minute
	// remindAfter is how often a persistent error is logged.
	remindAfter = time.Hour
)

// Config configures the upgrader.
type Config struct {
	Layout  layout.Layout
	DataDir string
	Logger  *slog.Logger
}

// ErrReplaced stops an upgrader whose binary has been replaced.
var ErrReplaced = errors.New("the upgrader was updated to the version in use, which takes over when the service restarts")

// host is the real machine.
type host struct {
	systemd
	*cluster
}

type upgrader struct {
	Config
	machine machine
	cluster *cluster
	record  record
	// waiting replaces record.Last in reports while a task cannot start.
	waiting upgradestatus.Attempt
	silence upgradestatus.Silence
	// lastCheck is when the version in use was last tested as an upgrader.
	lastCheck time.Time
	// installing is when the running package installation was first seen.
	installing time.Time
	// lastWarning was logged at lastWarningAt.
	lastWarning   string
	lastWarningAt time.Time
}

// Run follows orders and the package manager until ctx ends. While idle, it replaces the process; see package standby.
func Run(ctx context.Context, config Config) error {
	release, err := lock.Take(config.Layout.Dir())
	if err != nil {
		return err
	}
	defer release()
	u := &upgrader{Config: config, cluster: &cluster{dataDir: config.DataDir}}
	defer u.cluster.close()
	u.machine = host{systemd{config.Layout}, u.cluster}
	if err := u.load(); err != nil {
		return err
	}
	for step := u.step; ; {
		busy, err := step(ctx)
		step = u.step
		if !busy && err == nil {
			step = u.stepOrStandBy
		}
		switch {
		case ctx.Err() != nil:
			return nil
		case errors.Is(err, ErrReplaced):
			return err
		case upgradestatus.Overtaken(err):
			busy = true
		case err != nil:
			u.cluster.close() // the servers or certificates may have changed
			u.warn(err)
		}
		interval := idleInterval
		if busy {
			interval = busyInterval
		}
		wait.Sleep(ctx, interval) // The next step notices a cancellation.
	}
}

// warn logs a failed step. If the cluster is unreachable, this is the only sign of a pending package.
func (u *upgrader) warn(err error) {
	wanted := u.Layout.Wanted()
	if u.lastWarning == wanted+err.Error() && time.Since(u.lastWarningAt) < remindAfter {
		return
	}
	u.lastWarning, u.lastWarningAt = wanted+err.Error(), time.Now()
	if wanted == "" {
		u.Logger.Warn("upgrader step failed; will retry", "path", u.DataDir, "error", err)
		return
	}
	u.Logger.Warn("the installed version is not in use yet", "version", wanted, "error", err,
		"remedy", fmt.Sprintf("ln -sfn %s %s, and restart Muster's service", u.Layout.Binary(wanted), u.Layout.Link()))
}

// awaitPackage waits for the package's scripts, which own the symlink while they run.
func (u *upgrader) awaitPackage(ctx context.Context) error {
	for u.Layout.Installing() {
		if u.installing.IsZero() {
			u.installing = time.Now()
		}
		if time.Since(u.installing) >= packageTimeout {
			return nil
		}
		if !wait.Sleep(ctx, busyInterval) {
			return ctx.Err()
		}
	}
	u.installing = time.Time{}
	return nil
}

// step does the pending work, and reports whether more is expected soon.
func (u *upgrader) step(ctx context.Context) (busy bool, err error) {
	if u.record.Trial != nil {
		return true, u.finishTrial(ctx)
	}
	if err := u.awaitPackage(ctx); err != nil {
		return false, err
	}
	current, err := u.Layout.Current()
	if err != nil {
		return false, err
	}
	var coordinator coordinator
	switch err := u.cluster.connect(ctx); {
	case errors.Is(err, errStandalone):
		coordinator = standalone{}
	case err != nil:
		return false, err
	case u.cluster.server != "":
		coordinator = &serverCoordinator{cluster: u.cluster, silence: &u.silence}
	default:
		coordinator = &nodeCoordinator{cluster: u.cluster}
	}
	busy, err = u.follow(ctx, coordinator, current)
	if err != nil || busy {
		return busy, err
	}
	return false, u.replaceUpgrader(ctx, current)
}

func (u *upgrader) report(current string, a upgradestatus.Attempt) upgradestatus.Report {
	return upgradestatus.Report{Version: current, Present: u.Layout.Versions(), Arch: runtime.GOARCH, Node: u.cluster.node, Attempt: a}
}

// replaceUpgrader makes the version in use the upgrader, once it is old enough and passes a self-check.
func (u *upgrader) replaceUpgrader(ctx context.Context, current string) error {
	if u.Layout.Installing() { // a package's symlink has the package's build time
		return nil
	}
	link, err := os.Lstat(u.Layout.Link())
	if err != nil || time.Since(link.ModTime()) < promotionAge || time.Since(u.lastCheck) < promotionAge || layout.Same(u.Layout.Upgrader(), u.Layout.Binary(current)) {
		return err
	}
	u.lastCheck = time.Now()
	if _, err := output(ctx, u.Layout.Binary(current), "upgrade", "serve", "--check", "--data-dir", u.DataDir); err != nil {
		u.Logger.Info("the version in use cannot be the upgrader", "version", current, "cause", err)
		return nil
	}
	if err := u.Layout.SetUpgrader(current); err != nil {
		return err
	}
	return ErrReplaced
}

// Check returns an error if this binary could not act as the machine's upgrader. It changes nothing.
func Check(ctx context.Context, config Config) error {
	u := &upgrader{Config: config, cluster: &cluster{dataDir: config.DataDir}}
	defer u.cluster.close()
	_, err := config.Layout.Current()
	return errors.Join(err, u.load(), u.cluster.healthy(ctx))
}
