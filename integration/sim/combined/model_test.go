package combined_test

import (
	"time"

	"github.com/musterhq/muster/internal/model/rollout"
)

// model is what a user who has read the manual knows about the workload.
type model struct {
	// stable is the version that a rollback must return to. It is empty if the manual does not say.
	stable release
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

	// marks has the last time of each event, and since the beginning of each condition that lasts.
	marks, since map[string]time.Time
}

func newModel() model {
	return model{
		proven: map[release]bool{}, requested: map[rollout.Action]bool{},
		marks: map[string]time.Time{}, since: map[string]time.Time{},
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
	if now.workload == nil {
		w.stable, w.switched, w.restartsOwed, w.revision = "", "", false, ""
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
		w.revision, w.misconfigured, w.empty = now.revision, false, false
		clear(w.requested)
	}
	w.empty = w.empty || now.replicas == 0
	w.misconfigured = w.misconfigured || !now.config.good() || now.count(podView.misconfigured) > 0
	w.restartsOwed = now.annotated(restartAnnotation) && !now.failed() &&
		(w.restartsOwed || now.config != before.config && before.workload != nil)

	switch {
	case w.has("blue-green") && now.state.Phase == rollout.Promoting:
		w.switched, w.previous = now.version, w.stable
	case !now.checked() || now.version == w.previous || now.version == w.switched && now.failed():
		w.switched = ""
	}

	complete := now.runs(now.version) && now.replicas > 0 && !now.paused
	switch {
	case now.state.Phase == rollout.Succeeded && !now.state.Partial && now.replicas > 0 && !w.empty:
		w.stable = now.version
	case w.lasts("complete", complete && now.state.Phase == "" && now.version.good(), 7*time.Second): // includes minReadySeconds
		w.stable = now.version
	case before.state.Phase == rollout.Promoting && now.version != before.version:
		w.stable = ""
	case now.version != w.stable && (!now.checked() || now.replicas == 0):
		w.stable = ""
	}
}

func (p podView) misconfigured() bool { return p.config != "" && !p.config.good() }

func (p podView) healthy() bool { return p.ready && p.version.good() && p.config.good() }
