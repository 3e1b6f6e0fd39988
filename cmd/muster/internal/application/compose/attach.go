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

func (d *deployment) checkAttach() error {
	if d.Attach == nil {
		return nil
	}
	for _, name := range append([]string{d.Attach.ExitCodeFrom}, d.Attach.Only...) {
		if name != "" && !slices.Contains(d.targets, name) {
			return fmt.Errorf("no such service: %s: the command starts %s", name, strings.Join(d.targets, ", "))
		}
	}
	return nil
}

// attached returns the services whose logs are printed.
func (d *deployment) attached() []string {
	names := d.targets
	if len(d.Attach.Only) > 0 {
		names = d.Attach.Only
	} else if len(d.Services) > 0 && !d.Attach.Dependencies {
		names = d.Services
	}
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		wanted := d.file.Services[name].Attach
		optsOut := wanted != nil && !*wanted && len(d.Attach.Only) == 0
		return optsOut || slices.Contains(d.Attach.Except, name)
	})
}

// monitored returns the services whose exits end the command.
func (d *deployment) monitored() []string {
	names := slices.Clone(d.Services)
	if len(names) == 0 {
		names = d.attached()
	}
	if len(names) == 0 {
		return d.targets
	}
	if d.Attach.ExitCodeFrom != "" {
		names = append(names, d.Attach.ExitCodeFrom)
	}
	return names
}

// attach follows the started services until they have exited, and returns a podexec.ExitStatus unless that is 0. When
// interrupt ends, it stops the services, as Docker Compose does.
func (d *deployment) attach(interrupt context.Context) error {
	return d.watch(context.WithoutCancel(interrupt), watched.RunningKinds, func(ctx context.Context, v *watched.View) error {
		finishLogs := d.followLogs(ctx, v)
		status, err := d.supervise(ctx, interrupt, v)
		if logErr := finishLogs(); logErr != nil {
			d.Report.Warnf("the logs may be incomplete: %v", logErr)
		}
		if err == nil && status != 0 {
			return podexec.ExitStatus(status)
		}
		return err
	})
}

func (d *deployment) supervise(ctx, interrupt context.Context, v *watched.View) (status int32, err error) {
	monitored := d.monitored()
	var exits []exit
	err = v.Until(ctx, func(s watched.Snapshot) (bool, error) {
		exits = d.addExits(exits, s, monitored)
		return interrupt.Err() != nil || slices.ContainsFunc(exits, d.aborts) || d.allEnded(s, monitored), nil
	})
	if err != nil {
		return 0, err
	}
	trigger := slices.IndexFunc(exits, d.aborts)
	if interrupt.Err() != nil {
		d.Report.Warnf("stopping the services; interrupt again to leave them as they are")
		return interruptedStatus, d.stopAttached(ctx, v, monitored)
	}
	if trigger >= 0 {
		status = exits[trigger].ExitCode
		d.Report.Progress(exits[trigger].service, fmt.Sprintf("exited with code %d, which ends the command", status))
		err = d.stopAttached(ctx, v, monitored)
	}
	if err != nil || d.Attach.ExitCodeFrom == "" {
		return status, err
	}
	for _, e := range d.addExits(exits, v.Now(), monitored) {
		if e.service == d.Attach.ExitCodeFrom {
			return e.ExitCode, nil
		}
	}
	return 0, errors.New("service " + d.Attach.ExitCodeFrom + " has no exit code, because it did not run or was removed")
}

// stopAttached leaves the dependencies of named services running.
func (d *deployment) stopAttached(ctx context.Context, v *watched.View, monitored []string) error {
	if len(d.Services) > 0 {
		return d.stopAll(ctx, v, monitored)
	}
	return d.stopAll(ctx, v, d.targets)
}

func (d *deployment) allEnded(s watched.Snapshot, names []string) bool {
	return !slices.ContainsFunc(d.unitsOf(s, names), func(u *unit) bool {
		u.services, _ = u.divide(names)
		return !workload.IsScheduled(u.workload) && !u.isIdle(s)
	})
}

// exit is the end of one run of a service's container.
type exit struct {
	corev1.ContainerStateTerminated
	service string
}

// addExits appends the new exits of the services since the command began, oldest first. Times have only seconds, so
// a failure precedes a success of the same second.
func (d *deployment) addExits(known []exit, s watched.Snapshot, names []string) []exit {
	earlier := slices.Concat(known, d.exitsIn(d.before, names))
	added := slices.DeleteFunc(d.exitsIn(s, names), func(e exit) bool { return slices.ContainsFunc(earlier, e.is) })
	slices.SortStableFunc(added, func(a, b exit) int {
		return cmp.Or(a.FinishedAt.Compare(b.FinishedAt.Time), cmp.Compare(b.ExitCode, a.ExitCode))
	})
	return append(known, added...)
}

func (e exit) is(other exit) bool {
	return e.service == other.service && e.ContainerID == other.ContainerID && e.FinishedAt.Equal(&other.FinishedAt)
}

func (d *deployment) exitsIn(s watched.Snapshot, names []string) (exits []exit) {
	for _, u := range d.unitsOf(s, names) {
		if workload.IsScheduled(u.workload) {
			continue
		}
		targets, _ := u.divide(names)
		for _, pod := range slices.Concat(workload.ProgressOf(s, u.workload).Current, stoppedPods(s, u.workload)) {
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
func (d *deployment) aborts(e exit) bool {
	if e.ExitCode != 0 {
		return d.Attach.AbortOnExit || d.Attach.AbortOnFailure
	}
	isAwaited := slices.ContainsFunc(d.targets, func(name string) bool {
		return verdict.Goal(d.file.Services[name].DependsOn[e.service].Condition) == verdict.Completed
	})
	return d.Attach.AbortOnExit && (!isAwaited || e.service == d.Attach.ExitCodeFrom)
}
