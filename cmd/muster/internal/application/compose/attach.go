package compose

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/unit"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/update"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/verdict"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/workload"
	"github.com/musterhq/muster/cmd/muster/internal/client/pod/podexec"
	"github.com/musterhq/muster/internal/model/podstate"
)

// interruptedStatus is a shell's status for a command that SIGINT has ended.
const interruptedStatus = 130

// AttachOptions are the flags with which `up` prints the services' logs until they exit.
type AttachOptions struct {
	// AbortOnExit and AbortOnFailure stop the services when a container exits, and return its exit code.
	AbortOnExit, AbortOnFailure bool
	// ExitCodeFrom is the service whose exit code is returned instead, or "".
	ExitCodeFrom string
	// Only, Except and Dependencies select the logs. The default is the named services, or else all services.
	Only, Except         []string
	Dependencies         bool
	Timestamps, NoPrefix bool
	// Out receives the logs.
	Out io.Writer
}

// attachment follows the services that `up` starts.
type attachment struct {
	*update.Update
	*AttachOptions
	client *Client
	// named are the services of the command line, and targets those that the command starts.
	named, targets []string
}

// attachment returns the follower of the selected services. It requires the option Attach.
func (d *deployment) attachment() *attachment {
	return &attachment{Update: d.Update, AttachOptions: d.Attach, client: d.client, named: d.Services, targets: d.targets}
}

func (d *deployment) checkAttach() error {
	if d.Attach == nil {
		return nil
	}
	return d.attachment().check()
}

func (a *attachment) check() error {
	for _, name := range append([]string{a.ExitCodeFrom}, a.Only...) {
		if name != "" && !slices.Contains(a.targets, name) {
			return fmt.Errorf("no such service: %s: the command starts %s", name, strings.Join(a.targets, ", "))
		}
	}
	return nil
}

// attached returns the services whose logs are printed.
func (a *attachment) attached() []string {
	names := a.targets
	if len(a.Only) > 0 {
		names = a.Only
	} else if len(a.named) > 0 && !a.Dependencies {
		names = a.named
	}
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		wanted := a.File.Services[name].Attach
		optsOut := wanted != nil && !*wanted && len(a.Only) == 0
		return optsOut || slices.Contains(a.Except, name)
	})
}

// monitored returns the services whose exits end the command.
func (a *attachment) monitored() []string {
	names := slices.Clone(a.named)
	if len(names) == 0 {
		names = a.attached()
	}
	if len(names) == 0 {
		return a.targets
	}
	if a.ExitCodeFrom != "" {
		names = append(names, a.ExitCodeFrom)
	}
	return names
}

// follow prints the logs of the started services until they have exited, and returns a podexec.ExitStatus unless that is 0. When
// interrupt ends, it stops the services, as Docker Compose does.
func (a *attachment) follow(interrupt context.Context) error {
	return a.Watch(context.WithoutCancel(interrupt), watched.RunningKinds, func(ctx context.Context, v *watched.View) error {
		finishLogs := a.followLogs(ctx, v)
		status, err := a.supervise(ctx, interrupt, v)
		if logErr := finishLogs(); logErr != nil {
			a.Report.Warnf("the logs may be incomplete: %v", logErr)
		}
		if err == nil && status != 0 {
			return podexec.ExitStatus(status)
		}
		return err
	})
}

func (a *attachment) supervise(ctx, interrupt context.Context, v *watched.View) (status int32, err error) {
	monitored := a.monitored()
	var exits []exit
	err = v.Until(ctx, func(s watched.Snapshot) (bool, error) {
		exits = a.addExits(exits, s, monitored)
		return interrupt.Err() != nil || slices.ContainsFunc(exits, a.aborts) || a.allEnded(s, monitored), nil
	})
	if err != nil {
		return 0, err
	}
	trigger := slices.IndexFunc(exits, a.aborts)
	if interrupt.Err() != nil {
		a.Report.Warnf("stopping the services; interrupt again to leave them as they are")
		return interruptedStatus, a.stopAttached(ctx, v, monitored)
	}
	if trigger >= 0 {
		status = exits[trigger].ExitCode
		a.Report.Progress(exits[trigger].service, fmt.Sprintf("exited with code %d, which ends the command", status))
		err = a.stopAttached(ctx, v, monitored)
	}
	if err != nil || a.ExitCodeFrom == "" {
		return status, err
	}
	for _, e := range a.addExits(exits, v.Now(), monitored) {
		if e.service == a.ExitCodeFrom {
			return e.ExitCode, nil
		}
	}
	return 0, errors.New("service " + a.ExitCodeFrom + " has no exit code, because it did not run or was removed")
}

// stopAttached leaves the dependencies of named services running.
func (a *attachment) stopAttached(ctx context.Context, v *watched.View, monitored []string) error {
	if len(a.named) > 0 {
		return a.client.control().StopAll(ctx, v, monitored)
	}
	return a.client.control().StopAll(ctx, v, a.targets)
}

func (a *attachment) allEnded(s watched.Snapshot, names []string) bool {
	return !slices.ContainsFunc(a.UnitsOf(s, names), func(u *unit.Unit) bool {
		u.Services, _ = u.Divide(names)
		return !workload.IsScheduled(u.Workload) && !u.IsIdle(s)
	})
}

// exit is the end of one run of a service's container.
type exit struct {
	corev1.ContainerStateTerminated
	service string
}

// addExits appends the new exits of the services since the command began, oldest first. Times have only seconds, so
// a failure precedes a success of the same second.
func (a *attachment) addExits(known []exit, s watched.Snapshot, names []string) []exit {
	earlier := slices.Concat(known, a.exitsIn(a.Before, names))
	added := slices.DeleteFunc(a.exitsIn(s, names), func(e exit) bool { return slices.ContainsFunc(earlier, e.is) })
	slices.SortStableFunc(added, func(a, b exit) int {
		return cmp.Or(a.FinishedAt.Compare(b.FinishedAt.Time), cmp.Compare(b.ExitCode, a.ExitCode))
	})
	return append(known, added...)
}

func (e exit) is(other exit) bool {
	return e.service == other.service && e.ContainerID == other.ContainerID && e.FinishedAt.Equal(&other.FinishedAt)
}

func (a *attachment) exitsIn(s watched.Snapshot, names []string) (exits []exit) {
	for _, u := range a.UnitsOf(s, names) {
		if workload.IsScheduled(u.Workload) {
			continue
		}
		targets, _ := u.Divide(names)
		for _, pod := range slices.Concat(workload.ProgressOf(s, u.Workload).Current, stoppedPods(s, u.Workload)) {
			for _, svc := range targets {
				if last := podstate.LastExit(workload.Status(pod, svc.Container)); last != nil {
					exits = append(exits, exit{*last, svc.Name})
				}
			}
		}
	}
	return exits
}

// aborts reports whether an exit stops the services. The success of a task that another service awaits does not, because
// the command would succeed although that service has hardly run.
func (a *attachment) aborts(e exit) bool {
	if e.ExitCode != 0 {
		return a.AbortOnExit || a.AbortOnFailure
	}
	isAwaited := slices.ContainsFunc(a.targets, func(name string) bool {
		return verdict.Goal(a.File.Services[name].DependsOn[e.service].Condition) == verdict.Completed
	})
	return a.AbortOnExit && (!isAwaited || e.service == a.ExitCodeFrom)
}
