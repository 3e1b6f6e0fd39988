package lifecycle

import (
	"context"
	"slices"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/txn"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/unit"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/verdict"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/workload"
	"github.com/musterhq/muster/internal/model/dockercompat"
)

const (
	KillSignal = "SIGKILL"
	// exitTimeout is how long `kill` waits for the effect of one of the stopSignals.
	exitTimeout = 2 * time.Second
)

// StopSignals usually end a program.
var StopSignals = []string{"SIGTERM", "SIGINT", "SIGQUIT"}

// Kill sends a signal to a unit's services among names.
func (c *Controller) Kill(ctx context.Context, v *watched.View, u *unit.Unit, names []string, signal string) error {
	if signal == KillSignal && u.IsOneOff() {
		return c.killOneOff(ctx, v, u)
	}
	if signal == KillSignal {
		return c.StopServices(ctx, v, u, names, new(int64(0)))
	}
	targets, _ := u.Divide(names)
	err := c.request(ctx, v, workload.Pods(v.Now(), u.Workload), targets, dockercompat.Request{Action: dockercompat.Signal, Signal: signal})
	if err != nil {
		return err
	}
	c.ReportAll(targets, "received "+signal)
	if !slices.Contains(StopSignals, signal) {
		return nil
	}
	exited, err := v.On(watched.KeyOf(u.Workload)).Within(ctx, exitTimeout, func(s watched.Snapshot) bool {
		return !unit.AnyRuns(workload.Pods(s, u.Workload), targets)
	})
	if err != nil || !exited || u.IsOneOff() {
		return err
	}
	return c.StopServices(ctx, v, u, names, nil) // The agent keeps a container stopped only in its present pod.
}

// killOneOff ends a one-off command without suspending its Job, which `run --rm` or the cluster may be removing. It removes
// a container that has not started, or that no signal can reach.
func (c *Controller) killOneOff(ctx context.Context, v *watched.View, u *unit.Unit) error {
	pods := workload.Pods(v.Now(), u.Workload)
	request := dockercompat.Request{Action: dockercompat.Signal, Signal: KillSignal}
	if err := c.request(ctx, v, pods, u.Services, request); txn.Ignore(err, apierrors.IsForbidden) != nil {
		return err
	}
	exited, err := v.On(watched.KeyOf(u.Workload)).Within(ctx, verdict.TransientTimeout, func(s watched.Snapshot) bool {
		return !unit.AnyRuns(workload.Pods(s, u.Workload), u.Services)
	})
	if err != nil {
		return err
	}
	if !exited {
		return c.RemoveAll(ctx, v, []*unit.Unit{u}, new(int64(0)))
	}
	c.Report.Progress(u.Title(), "killed")
	return nil
}
