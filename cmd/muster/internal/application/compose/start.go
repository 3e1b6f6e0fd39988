package compose

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/safeguard"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/verdict"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/workload"
	"github.com/musterhq/muster/cmd/muster/internal/client/explain/causes"
	"github.com/musterhq/muster/cmd/muster/internal/client/warnings"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/internal/model/rollout"
	"github.com/musterhq/muster/internal/text/printable"
	"github.com/musterhq/muster/sdk"
)

const (
	// eventInterval is how often the events of a delayed object are read.
	eventInterval = 2 * time.Second
	// eventTimeout is how long a warning event may delay a pod.
	eventTimeout = 30 * time.Second
)

// serviceError is the failure of a service.
type serviceError struct {
	service string
	fault   *verdict.Fault
	logs    []string
}

func (e *serviceError) Error() string {
	text := printable.Escape("service " + e.service + ": " + e.fault.Text)
	for _, line := range e.logs {
		text += "\n    | " + printable.Escape(strings.TrimSuffix(line, "\r"))
	}
	return text
}

// launcher starts a unit, and sets the unit's workload to the stored object.
type launcher func(context.Context, *unit) error

// goalOf returns the goal of a command with or without --wait.
func goalOf(wait bool) verdict.Goal {
	if wait {
		return verdict.Working
	}
	return verdict.Started
}

// startWithin is start with a time limit, unless that is 0.
func (c *Client) startWithin(ctx context.Context, v *watched.View, units []*unit, g verdict.Goal, limit time.Duration, launch launcher) error {
	if limit == 0 {
		return c.start(ctx, v, units, g, launch)
	}
	limited, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	err := c.start(limited, v, units, g, launch)
	if err == nil || limited.Err() == nil || ctx.Err() != nil {
		return err
	}
	var late []error
	for _, u := range units {
		if u.launched() {
			late = append(late, c.explainDelay(ctx, v.Now(), u))
		}
	}
	late = append(late, notLaunched(units))
	return fmt.Errorf("timed out after %v:\n%w", limit, cmp.Or(errors.Join(late...), err))
}

// start launches each unit as soon as its dependencies allow, and waits until all have reached the goal.
func (c *Client) start(ctx context.Context, v *watched.View, units []*unit, g verdict.Goal, launch launcher) error {
	link(units)
	group, running := errgroup.WithContext(ctx)
	failures := make([]error, len(units))
	for i, u := range units {
		group.Go(func() error {
			if err := c.awaitDependencies(running, v, u); err != nil {
				return err
			}
			if err := c.checkDatabaseWriters(v.Now(), u); err != nil {
				return err
			}
			err := launch(running, u)
			if _, namesService := errors.AsType[*serviceError](err); namesService {
				return err
			}
			if err != nil {
				return fmt.Errorf("service %s: %w", u.name(), err)
			}
			close(u.done)
			err = c.awaitAll(running, v, u, g, u.startedPods)
			if u.checked && running.Err() == nil { // A service that stays broken must not block the others' updates.
				failures[i] = err
				return nil
			}
			return err
		})
	}
	groupErr := group.Wait()
	if err := cmp.Or(groupErr, errors.Join(failures...)); err != nil {
		return errors.Join(err, notLaunched(units))
	}
	for _, u := range units { // A service may have failed while others were starting.
		if g == verdict.Started {
			c.warnOfFailure(ctx, v.Now(), u)
		} else if err := c.awaitAll(ctx, v, u, g, false); err != nil {
			return err
		}
	}
	return nil
}

func (u *unit) launched() bool {
	select {
	case <-u.done:
		return true
	default:
		return false
	}
}

func (u *unit) wait(ctx context.Context) error {
	select {
	case <-u.done:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func notLaunched(units []*unit) error {
	var names []string
	for _, u := range slices.DeleteFunc(slices.Clone(units), (*unit).launched) {
		names = append(names, u.name())
	}
	if len(names) == 0 {
		return nil
	}
	return errors.New("not started or updated: " + strings.Join(names, ", "))
}

// awaitDependencies waits for all dependencies concurrently, so that a slow dependency does not hide the failure of another.
func (c *Client) awaitDependencies(ctx context.Context, v *watched.View, u *unit) error {
	group, ctx := errgroup.WithContext(ctx)
	for _, n := range u.dependencies {
		group.Go(func() error {
			if err := n.unit.wait(ctx); err != nil {
				return err
			}
			awaited, _ := n.unit.service(n.Service)
			err := c.await(ctx, v, n.unit, awaited, verdict.Goal(n.Condition), false)
			if err != nil && !n.Required && ctx.Err() == nil {
				c.Report.Warnf("%s starts without an optional dependency: %v", u.name(), err)
				return nil
			}
			return err
		})
	}
	return group.Wait()
}

func (c *Client) awaitAll(ctx context.Context, v *watched.View, u *unit, g verdict.Goal, hold bool) error {
	for _, s := range u.services {
		if err := c.await(ctx, v, u, s, g, hold); err != nil {
			return err
		}
	}
	return nil
}

// await waits until a service has reached a goal, or has a fault that outlasts its timeout.
func (c *Client) await(ctx context.Context, v *watched.View, u *unit, svc workload.Service, g verdict.Goal, hold bool) error {
	var timer verdict.Timer
	var event string
	lastIncomplete := time.Now()
	lastRead := time.Now()
	return v.Until(ctx, func(s watched.Snapshot) (bool, error) {
		if err := c.shorten(ctx, workload.Pods(s, u.workload), c.Grace); err != nil {
			return false, err
		}
		state := verdict.Of(s, u.workload, svc, g)
		if state.Pending == nil {
			event = ""
			lastRead = time.Now()
		} else if time.Since(lastRead) >= eventInterval {
			event = c.warning(ctx, state.Pending)
			lastRead = time.Now()
		}
		if event != "" {
			state = verdict.Failing(eventTimeout, "cannot start: %s", event)
		}
		if u.checked {
			state = safeguard.Verdict(s, u.workload, state)
		}
		if !state.Done {
			lastIncomplete = time.Now()
			if timer.Expired(state.Fault, lastIncomplete) {
				if u.checked && safeguard.HasFailed(s, u.workload) { // The diagnosis would repeat the rollout's message.
					return false, c.failure(ctx, svc, state.Fault)
				}
				return false, errors.Join(c.failure(ctx, svc, state.Fault), c.diagnosis(ctx, u, state.Fault))
			}
		}
		c.Report.Progress(svc.Name, state.Text)
		hasHeld := !hold || time.Since(lastIncomplete) >= state.Hold
		return state.Done && hasHeld, nil
	})
}

// warning returns an object's latest active warning event, or "". The pod's status covers scheduling, and the
// event of a failed rollout may be about an earlier template.
func (c *Client) warning(ctx context.Context, o sdk.Object) string {
	events, _ := warnings.Active(ctx, c.API, watched.KeyOf(o).Kind, o) // The events only add detail.
	for _, e := range events {
		phase := rollout.Phase(strings.TrimPrefix(e.Reason, "Rollout"))
		if e.Reason != "FailedScheduling" && !phase.Failed() {
			return e.Message
		}
	}
	return ""
}

func (c *Client) failure(ctx context.Context, svc workload.Service, f *verdict.Fault) error {
	err := &serviceError{service: svc.Name, fault: f}
	if f.Pod != "" {
		// The container may have been restarted since its status was written.
		for _, previous := range []bool{f.Persistent(), !f.Persistent()} {
			if len(err.logs) == 0 {
				err.logs = c.LastLines(ctx, c.Namespace, f.Pod, f.Container, previous)
			}
		}
	}
	return err
}

// diagnosis returns the root causes that `muster status` shows for a unit, or nil. A fault with a log needs none.
func (c *Client) diagnosis(ctx context.Context, u *unit, f *verdict.Fault) error {
	if f.Pod != "" {
		return nil
	}
	var found causes.List
	found.AddReported(ctx, c.API, watched.KeyOf(u.workload).Kind, c.Namespace, u.workload.GetName())
	var errs []error
	for _, cause := range found.Causes {
		errs = append(errs, errors.New("    "+printable.Escape(cause.String())))
	}
	return errors.Join(errs...)
}

// warnOfFailure reports a service that has started and then failed, which is not an error without --wait.
func (c *Client) warnOfFailure(ctx context.Context, s watched.Snapshot, u *unit) {
	if u.followed {
		return
	}
	for _, svc := range u.services {
		if f := verdict.Of(s, u.workload, svc, verdict.Working).Fault; f != nil && f.Pod != "" {
			c.Report.Warnf("%v", c.failure(ctx, svc, f))
		}
	}
}

// explainDelay describes the services of a unit that do not work yet.
func (c *Client) explainDelay(ctx context.Context, s watched.Snapshot, u *unit) error {
	var errs []error
	for _, svc := range u.services {
		state := verdict.Of(s, u.workload, svc, verdict.Working)
		f := cmp.Or(state.Fault, &verdict.Fault{Text: state.Text})
		pods := workload.ProgressOf(s, cmp.Or(s[watched.KeyOf(u.workload)], u.workload)).Current
		if state.Fault == nil && len(pods) > 0 && workload.Status(pods[0], svc.Container).State.Running != nil {
			f = &verdict.Fault{Text: "is running, but not healthy yet", Pod: pods[0].Name, Container: svc.Container}
		}
		if !state.Done {
			errs = append(errs, c.failure(ctx, svc, f), c.diagnosis(ctx, u, f))
		}
	}
	return errors.Join(errs...)
}

// pullFailure returns the service whose image could not be pulled, or "".
func pullFailure(err error) string {
	if failed, ok := errors.AsType[*serviceError](err); ok && failed.fault.Cause == podstate.ImagePull {
		return failed.service
	}
	return ""
}
