package upgrader

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/musterhq/muster/cmd/muster/internal/client/upgrade/order"
	"github.com/musterhq/muster/cmd/muster/internal/client/upgrade/upgradestatus"
	"github.com/musterhq/muster/internal/process/wait"
)

const (
	// DefaultTimeout is how long a version has to become healthy. Pods tolerate a NotReady node for five
	// minutes, so a rollback happens before their eviction.
	DefaultTimeout = order.DefaultTimeout
	// stablePeriod is how long the version must then stay healthy without restarts.
	stablePeriod = 10 * time.Second
	// deadTimeout is how long a service may be without a process.
	deadTimeout = 20 * time.Second
	// maxStarts limits the attempts of an interrupted trial.
	maxStarts = 3
)

// machine is what a trial controls and observes: systemd and the local members, or a fake. All calls come
// from one goroutine, and return within seconds.
type machine interface {
	// services returns the services that run an installed version.
	services(ctx context.Context) ([]string, error)
	// stopped reports whether a service was stopped deliberately.
	stopped(ctx context.Context, service string) bool
	restart(ctx context.Context, service string) error
	// process returns a service's PID, or 0, and whether the process runs program.
	process(ctx context.Context, service, program string) (pid int, runs bool, err error)
	// healthy returns an error if a local member is unhealthy.
	healthy(ctx context.Context) error
}

// finishTrial completes or rolls back the recorded trial. Each step can be repeated after a crash.
func (u *upgrader) finishTrial(ctx context.Context) error {
	t := u.record.Trial
	if t.Failure == "" {
		err := u.try(ctx, t)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err == nil {
			u.Logger.Info("the new version is healthy", "version", t.To)
			u.record.Previous = t.From
			return errors.Join(u.end(upgradestatus.Reached, ""), u.Layout.Prune(t.From, t.To, u.Layout.Wanted()))
		}
		t.Failure = err.Error()
		u.Logger.Error("new version failed; rolling back", "version", t.To, "previous", t.From, "cause", err)
		if err := u.save(); err != nil { // a full disk must not block the rollback
			u.Logger.Warn("saving the rollback state failed", "path", u.Layout.Record(), "error", err)
		}
	}
	if err := u.switchVersion(ctx, t.From); errors.Is(err, errLinkTaken) || errors.Is(err, errVersionGone) {
		return u.end(upgradestatus.Failed, fmt.Sprintf("version %s failed (%s), and the machine was not rolled back: %v", t.To, t.Failure, err))
	} else if err != nil {
		return fmt.Errorf("roll back to version %s: %w", t.From, err)
	}
	detail := fmt.Sprintf("version %s failed (%s), and the machine was rolled back to %s", t.To, t.Failure, t.From)
	if err := u.awaitHealthy(ctx, t.From, t.Timeout); ctx.Err() != nil {
		return ctx.Err()
	} else if err != nil {
		detail += fmt.Sprintf(", which is not healthy either (%v)", err)
	}
	return errors.Join(u.end(upgradestatus.Failed, detail), u.Layout.Prune(t.From, t.To, u.record.Previous, u.Layout.Wanted()))
}

func (u *upgrader) try(ctx context.Context, t *trial) error {
	t.Starts++
	if t.Starts > maxStarts {
		return fmt.Errorf("its health check period was interrupted %d times", maxStarts)
	}
	if err := u.save(); err != nil {
		return err
	}
	// A package installed after the trial began stays pending.
	if t.Starts == 1 || u.Layout.Wanted() == t.To {
		if err := u.Layout.ClearWanted(); err != nil {
			return err
		}
	}
	u.Logger.Info("switching version", "version", t.To, "previous", t.From, "services", u.record.Services)
	if err := u.switchVersion(ctx, t.To); err != nil {
		return err
	}
	return u.awaitHealthy(ctx, t.To, t.Timeout)
}

func (u *upgrader) end(state upgradestatus.State, detail string) error {
	u.record.Trial = nil
	u.record.Last.State, u.record.Last.Detail, u.record.Last.Until = state, detail, time.Time{}
	return u.save()
}

// Retrying does not fix these errors.
var (
	errLinkTaken   = errors.New("the package manager or an administrator has changed the version in the meantime")
	errVersionGone = errors.New("the version was removed from the disk")
)

// switchVersion switches the symlink, and restarts the services that run another binary.
func (u *upgrader) switchVersion(ctx context.Context, version string) error {
	if err := u.awaitPackage(ctx); err != nil {
		return err
	}
	if link, err := u.Layout.Current(); err == nil && link != u.record.Trial.From && link != u.record.Trial.To {
		return errLinkTaken
	}
	if !slices.Contains(u.Layout.Versions(), version) {
		return errVersionGone
	}
	if err := u.Layout.Use(version); err != nil {
		return err
	}
	for _, service := range u.record.Services {
		if _, runs, err := u.machine.process(ctx, service, u.Layout.Binary(version)); err == nil && runs {
			continue
		}
		if err := u.machine.restart(ctx, service); err != nil {
			return err
		}
	}
	return nil
}

// awaitHealthy returns nil once the services have run the version and been healthy for stablePeriod. That
// period must begin within the timeout.
func (u *upgrader) awaitHealthy(ctx context.Context, version string, timeout time.Duration) error {
	begun := time.Now()
	alive, healthySince, before, logged := begun, time.Time{}, "", begun
	for {
		pids, dead, err := u.checkServices(ctx, version)
		now := time.Now()
		// systemd restarts a service that crashes, so a process counts only once it is seen twice.
		if !dead && pids == before {
			alive = now
		}
		if err == nil && !healthySince.IsZero() && pids != before {
			err = errors.New("the service keeps restarting")
		}
		if err != nil && now.Sub(logged) >= stablePeriod {
			u.Logger.Info("the new version is not healthy yet", "version", version, "cause", err)
			logged = now
		}
		before = pids
		switch {
		case dead && now.Sub(alive) >= deadTimeout:
			return err
		case err != nil && now.Sub(begun) >= timeout:
			return fmt.Errorf("not healthy after %s: %w", timeout, err)
		case err != nil:
			healthySince = time.Time{}
		case healthySince.IsZero():
			healthySince = now
		case now.Sub(healthySince) >= stablePeriod:
			return nil
		}
		if !wait.Sleep(ctx, busyInterval) {
			return ctx.Err()
		}
	}
}

// checkServices returns the current problem, and whether it is a service without a process.
func (u *upgrader) checkServices(ctx context.Context, version string) (pids string, dead bool, err error) {
	for _, service := range u.record.Services {
		pid, runs, err := u.machine.process(ctx, service, u.Layout.Binary(version))
		pids += fmt.Sprint(pid, " ")
		switch {
		case err != nil:
			return "", false, err
		case pid == 0:
			return "", true, fmt.Errorf("%s keeps exiting; see `muster machine logs MACHINE`", service)
		case !runs:
			return pids, false, fmt.Errorf("%s runs another binary; its unit must start %s", service, u.Layout.Link())
		}
	}
	return pids, false, u.machine.healthy(ctx)
}
