package compose

import (
	"context"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/verdict"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/workload"
	"github.com/musterhq/muster/internal/model/dockercompat"
)

const (
	killSignal = "SIGKILL"
	// exitTimeout is how long `kill` waits for the effect of one of the stopSignals.
	exitTimeout = 2 * time.Second
)

// stopSignals usually end a program.
var stopSignals = []string{"SIGTERM", "SIGINT", "SIGQUIT"}

// Kill sends a signal, such as "SIGHUP", to the running containers of services and of their one-off commands. A service
// that exits as a result is stopped, whatever its restart policy.
func (c *Client) Kill(ctx context.Context, sel Selection, signal string) error {
	return c.watch(ctx, watched.RunningKinds, func(ctx context.Context, v *watched.View) error {
		s := v.Now()
		names, err := c.selected(s, sel)
		if err != nil {
			return err
		}
		units := slices.DeleteFunc(slices.Concat(c.deployed(s), c.oneOffUnits(s)), func(u *unit) bool {
			targets, _ := u.divide(names)
			return !anyRuns(workload.Pods(s, u.workload), targets)
		})
		c.warnIfNone(units, "kill")
		if signal == killSignal || slices.Contains(stopSignals, signal) {
			if err := c.checkStoppable(ctx, s, units); err != nil {
				return err
			}
		}
		var group errgroup.Group
		for _, u := range units {
			group.Go(func() error {
				err := c.kill(ctx, v, u, names, signal)
				if err == nil || v.Now()[watched.KeyOf(u.workload)] == nil { // `run --rm` removes its Job as soon as it has exited.
					return nil
				}
				return fmt.Errorf("service %s: %w", u.name(), err)
			})
		}
		return group.Wait()
	})
}

func (c *Client) kill(ctx context.Context, v *watched.View, u *unit, names []string, signal string) error {
	if signal == killSignal && u.isOneOff() {
		return c.killOneOff(ctx, v, u)
	}
	if signal == killSignal {
		return c.stopServices(ctx, v, u, names, new(int64(0)))
	}
	targets, _ := u.divide(names)
	err := c.request(ctx, v, workload.Pods(v.Now(), u.workload), targets, dockercompat.Request{Action: dockercompat.Signal, Signal: signal})
	if err != nil {
		return err
	}
	c.reportAll(targets, "received "+signal)
	if !slices.Contains(stopSignals, signal) {
		return nil
	}
	exited, err := v.Within(ctx, exitTimeout, func(s watched.Snapshot) bool { return !anyRuns(workload.Pods(s, u.workload), targets) })
	if err != nil || !exited || u.isOneOff() {
		return err
	}
	return c.stopServices(ctx, v, u, names, nil) // The agent keeps a container stopped only in its present pod.
}

// killOneOff ends a one-off command without suspending its Job, which `run --rm` or the cluster may be removing. It removes
// a container that has not started, or that no signal can reach.
func (c *Client) killOneOff(ctx context.Context, v *watched.View, u *unit) error {
	pods := workload.Pods(v.Now(), u.workload)
	request := dockercompat.Request{Action: dockercompat.Signal, Signal: killSignal}
	if err := c.request(ctx, v, pods, u.services, request); ignore(err, isUnavailable) != nil {
		return err
	}
	exited, err := v.Within(ctx, verdict.TransientTimeout, func(s watched.Snapshot) bool { return !anyRuns(workload.Pods(s, u.workload), u.services) })
	if err != nil {
		return err
	}
	if !exited {
		return c.stop(ctx, v, []*unit{u}, new(int64(0)))
	}
	c.Report.Progress(u.title(), "killed")
	return nil
}
