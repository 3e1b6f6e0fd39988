package uptime

import (
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/services/apiserver/internal/features/diagnosis/health"
)

const (
	// RestartWindow is the period in which minRestarts are frequent.
	RestartWindow = time.Hour
	minRestarts   = 3
	// minRun excludes the quick crashes of an application that waits for a dependency. Those are a crash loop.
	minRun = time.Minute
)

// container identifies a container of a pod.
type container struct {
	pod  Key
	name string
}

// exit is the end of a run that was followed by a restart.
type exit struct {
	at     time.Time
	run    time.Duration
	failed bool
}

// Restarts describes a container that is restarted frequently.
type Restarts struct {
	Container string
	// Count is the number of restarts since First.
	Count int
	First time.Time
	// Failing is set if the exits with an error are frequent by themselves. Otherwise the program may exit by design.
	Failing bool
	// Calm is the time without a restart after which the restarts are no longer frequent.
	Calm time.Duration
}

// outranks selects one container of a pod.
func (r Restarts) outranks(other Restarts) bool {
	if r.Failing != other.Failing {
		return r.Failing
	}
	return r.Container > other.Container
}

// ObserveContainer records the last restart of a container, unless it is known or followed a reboot or a user's request.
func (r *Record) ObserveContainer(pod Key, status *corev1.ContainerStatus, now time.Time) {
	last := status.LastTerminationState.Terminated
	if last == nil || health.Interrupted(status) || podstate.RunTime(last) < minRun || now.Sub(last.FinishedAt.Time) > RestartWindow {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	key := container{pod, status.Name}
	exits, known := r.containers[key]
	if known && !last.FinishedAt.After(exits[len(exits)-1].at) {
		return
	}
	if len(status.Name) > maxName || (!known && len(r.containers) >= maxEntries) {
		return
	}
	if r.containers == nil {
		r.containers = map[container][]exit{}
	}
	latest := exit{
		at:     last.FinishedAt.Time,
		run:    podstate.RunTime(last),
		failed: last.ExitCode != 0 || podstate.CauseOfExit(last) == podstate.OutOfMemory,
	}
	exits = slices.DeleteFunc(exits, func(e exit) bool { return latest.at.Sub(e.at) > RestartWindow })
	exits = exits[max(len(exits)-int(RestartWindow/minRun), 0):]
	r.containers[key] = append(exits, latest)
}

// summarizeExits reports whether restarts are frequent. That ends when a run lasts twice as long as the earlier runs.
func summarizeExits(name string, exits []exit, now time.Time) (_ Restarts, frequent bool) {
	if len(exits) < minRestarts {
		return Restarts{}, false
	}
	var longest time.Duration
	failed := 0
	for i, e := range exits {
		// The first run may have lasted for weeks. The time between two exits may include a crash loop, and is no run.
		if i > 0 {
			longest = max(longest, e.run)
		}
		if e.failed {
			failed++
		}
	}
	restarts := Restarts{Container: name, Count: len(exits), First: exits[0].at, Failing: failed >= minRestarts}
	restarts.Calm = min(2*longest+minRun, RestartWindow)
	return restarts, now.Sub(exits[len(exits)-1].at) < restarts.Calm
}
