package combined_test

import (
	"slices"
	"time"

	"github.com/musterhq/muster/internal/model/rollout"
)

// model is what a user who has read the manual knows about the workload.
type model struct {
	// stable is the version that a rollback must return to. It is empty if the manual does not say.
	stable release
	// former was the stable version until a checked rollout of the stable version succeeded.
	former release
	// replaced is the version that the user's last change of the workload replaced, if that was a change of the version.
	replaced release
	// suspect is a bad configuration that preceded the failure of a rollout, until the configuration or the template changes.
	suspect release
	// switched is the version that blue-green has switched to from previous, until a user or a verdict reverses that.
	switched, previous release
	// proven has the versions that may have been stable. A return to one of them can skip the steps.
	proven map[release]bool
	// restartsOwed is set if restart-on-change has been enabled, and no rollout has failed, since the configuration changed.
	restartsOwed bool

	// The following describe the rollout of one revision.
	revision  string
	requested map[rollout.Action]bool
	// misconfigured is set if a bad configuration was in use, and empty if the workload had no replicas.
	misconfigured, empty bool
	// slept is set if a new pod has slept, and unmeasured if the ingress has not always had requests.
	slept, unmeasured bool
	// stale is set if a new pod's agent has been killed. Its node stays Ready for longer than the scripts' timeouts.
	// staleUnready is set if such a pod was not ready, so that it can exceed the ready timeout.
	stale, staleUnready bool
	// outlived is set if a stable pod has served while a new pod was completed. Only then do the checks reject a completion.
	outlived bool

	// marks has the last time of each event, and since the beginning of each condition that lasts.
	marks, since map[string]time.Time
}

func newModel() model {
	return model{
		proven: map[release]bool{}, requested: map[rollout.Action]bool{},
		marks: map[string]time.Time{}, since: map[string]time.Time{},
	}
}

// command notes what a user is about to do. A request to a rollout does not count as a change of the workload.
func (m *model) command(verb string) {
	if slices.Contains([]string{"scale", "pause", "checks", "restarts", "rollout-undo", "delete"}, verb) {
		m.replaced = ""
	}
}

func (m *model) mark(event string) { m.marks[event] = time.Now() }

// recently reports whether a controller may still be reacting to one of the events.
func (m *model) recently(events ...string) bool {
	for _, event := range events {
		if time.Since(m.marks[event]) < 3*time.Second {
			return true
		}
	}
	return false
}

// lasts reports whether a condition has been true at every check for the duration.
func (m *model) lasts(name string, condition bool, d time.Duration) bool {
	if !condition || m.since[name].IsZero() || m.recently("blind") {
		m.since[name] = time.Now()
	}
	return condition && time.Since(m.since[name]) >= d
}

// learn updates the model after a tick.
func (w *world) learn() {
	before, now := w.before, w.now
	w.disturb()
	if now.workload == nil {
		clear(w.since)
		w.stable, w.former, w.suspect, w.switched, w.restartsOwed, w.revision = "", "", "", "", false, ""
		for _, p := range now.pods {
			w.disturbed[p.uid] = true
		}
		return
	}
	if now.version != before.version && (before.version == w.stable || w.stable == "" || before.state.Phase == rollout.Promoting) {
		w.proven[before.version] = true
	}
	if now.replicas != before.replicas {
		w.mark("scaled")
	}
	if now.revision != "" && now.revision != w.revision && !now.paused {
		w.revision, w.misconfigured, w.empty, w.slept, w.unmeasured = now.revision, false, false, false, false
		w.stale = false
		w.staleUnready = false
		w.outlived = false
		clear(w.requested)
	}
	w.empty = w.empty || now.replicas == 0
	w.misconfigured = w.misconfigured || !now.config.good() || now.count(podView.misconfigured) > 0
	for _, p := range now.pods {
		if w.agentless && p.node == w.broken && p.version == now.version {
			w.stale = true
			w.staleUnready = w.staleUnready || !p.ready
		}
	}
	w.outlived = w.outlived || (now.count(func(p podView) bool { return p.completed && p.version == now.version }) > 0 &&
		now.count(func(p podView) bool { return p.ready && !p.completed && p.version == w.stable }) > 0)
	w.slept = w.slept || now.count(func(p podView) bool { return p.asleep && p.version == now.version }) > 0
	w.unmeasured = w.unmeasured || !w.has("ingress") || w.has("rolling") || w.load == 0 || w.broken == proxyNode
	switch {
	case !now.failed() || now.config != before.config:
		w.suspect = ""
	case before.inProgress() && !now.config.good():
		w.suspect = now.config
	}
	w.restartsOwed = now.annotated(restartAnnotation) && !now.failed() &&
		(w.restartsOwed || (now.config != before.config && before.workload != nil))

	switch {
	case now.state.Phase == rollout.Promoting && now.state.Weight() == 100:
		w.switched, w.previous = now.version, w.stable
	case !now.checked() || now.version == w.previous || (now.version == w.switched && now.failed()):
		w.switched = ""
	}

	w.learnStable()
}

func (w *world) learnStable() {
	before, now, was := w.before, w.now, w.stable
	complete := now.runs(now.version) && now.replicas > 0 && !now.paused
	switch {
	case now.state.Phase == rollout.Succeeded && !now.state.Partial && now.replicas > 0 && !w.empty:
		w.stable = now.version
	case w.lasts("complete", complete && now.state.Phase == "" && now.version.good(), 7*time.Second): // includes minReadySeconds
		w.stable = now.version
	case (before.state.Phase == rollout.Promoting || before.state.Weight() == 100) && now.version != before.version:
		w.stable = ""
	case now.version != w.stable && (!now.checked() || now.replicas == 0):
		w.stable = ""
	}
	switch {
	case w.stable == "" || !now.checked() || (now.version == w.former && now.failed()):
		w.former = ""
	case w.stable != was:
		w.former = when(now.state.Phase == rollout.Succeeded, was, "")
	}
}

func (p podView) misconfigured() bool { return p.config != "" && !p.config.good() }

// inherited reports whether the pod stands in for finished work. It never runs, so it has no configuration.
func (p podView) inherited() bool { return p.completed && p.node == "" }

func (p podView) healthy() bool {
	return p.ready && p.version.good() && (p.config.good() || p.inherited())
}
