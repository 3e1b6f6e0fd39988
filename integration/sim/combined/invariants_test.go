package combined_test

import (
	"context"
	"slices"
	"time"

	"github.com/musterhq/muster/internal/model/rollout"
	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
)

// check compares the last two views with the manual's promises.
func (w *world) check() {
	stable := w.stable
	w.learn()
	if w.now.workload == nil || w.before.workload == nil || w.recently("blind") {
		return
	}
	for _, p := range w.now.pods {
		if w.before.pod(p.uid).uid == "" {
			w.checkSurge(p)
			w.checkVersion(p)
		}
	}
	for _, p := range w.before.pods {
		if p.healthy() && !w.now.pod(p.uid).live && !w.disturbed[p.uid] {
			w.checkAvailability(p)
			w.checkSpread(p)
		}
	}
	if w.before.inProgress() && w.before.revision == w.now.revision {
		w.checkVerdict(stable)
	}
	w.checkReturn()
	w.checkTraffic()
	w.checkFallback()
	w.checkCompleted()
	w.checkFailover()
	w.checkStatus()
}

// checkSurge: a workload creates no pod beyond maxSurge, except for blue-green and fast failover.
func (w *world) checkSurge(created podView) {
	surge, _ := w.limits()
	replicas := max(w.now.replicas, w.before.replicas)
	if w.has("blue-green") { // The previous pods of a superseded switch can be a third set.
		surge += replicas * when(w.switched == "", 1, 2)
	}
	live := w.now.count(func(p podView) bool {
		// As in Kubernetes, a DaemonSet replaces a pod that is not available without counting it.
		uncounted := w.has("daemonset") && p.version != created.version && (p.version != w.stable || !p.healthy() || w.unproven(p))
		return p.live && !w.disturbed[p.uid] && !uncounted
	})
	if live > replicas+surge && created.replaces == "" && !w.has("statefulset") && !w.recently("scaled") {
		w.violate("surge", "%d pods for %d replicas", live, replicas)
	}
	others := w.now.count(func(p podView) bool { return p.version != created.version && !p.ended && !w.disturbed[p.uid] })
	if w.has("recreate") && others > 0 && created.version == w.now.version && !w.now.paused {
		w.violate("recreate", "%s starts while another version runs", created.version)
	}
}

// checkVersion: a version starts only if the user or a verdict selected it, and a new version is checked.
func (w *world) checkVersion(created podView) {
	now, version := w.now, created.version
	if w.stable == "" || version == w.stable {
		return
	}
	of := func(p podView) bool { return p.version == version }
	grew := now.count(func(p podView) bool { return of(p) && p.live }) > w.before.count(of)
	switch {
	case version != now.version && version != w.before.version && w.before.count(of) == 0 && !now.paused && !w.has("quota"):
		w.violate("selected-version", "%s starts, but the spec has %s and the stable version is %s", version, now.version, w.stable)
	case version == now.version && grew && now.state.Phase == rollout.RolledBack && w.before.state.Phase == rollout.RolledBack:
		w.violate("rejected-version", "%s gets more pods after its rollback", version)
	case version == now.version && now.checked() && now.revision != "" && now.state.Phase == "" && !w.proven[version]:
		w.violate("unchecked", "%s starts without checks, although %s is stable", version, w.stable)
	}
}

// checkAvailability: no controller deletes a healthy pod beyond maxUnavailable.
func (w *world) checkAvailability(deleted podView) {
	// As in Kubernetes, a StatefulSet scales down by ordinal, and a Deployment without checks scales in proportion.
	if w.has("recreate") || (w.recently("scaled") && !w.now.checked()) || (w.has("statefulset") && ordinal(deleted) >= w.now.replicas) {
		return
	}
	// A pod is not available while a rollout has withdrawn it, or before minReadySeconds.
	if (!deleted.serves && !(deleted.completed && deleted.version == w.stable) && w.has("canary", "blue-green")) || w.unproven(deleted) {
		return
	}
	stable := func(p podView) bool { return p.serves && p.version == w.stable }
	if w.has("blue-green") && deleted.version != w.switched && w.before.count(stable) == 0 && w.now.count(stable) > 0 {
		return // The pod was withdrawn, and served only as a fallback until a stable pod returned.
	}
	if w.has("deployment") && w.now.state.Phase == rollout.RolledBack && deleted.version != w.stable && (w.cordoned || w.has("quota")) {
		return // A failed pod may make room for a stable pod.
	}
	_, unavailable := w.limits()
	if w.has("daemonset") && (w.broken != "" || w.recently("fault")) { // As in Kubernetes, a tainted node needs no pod.
		unavailable++
	}
	succeeds := func(p podView) bool { return p.ready && p.node == deleted.node && p.uid != deleted.uid }
	if w.has("daemonset") && w.now.count(succeeds)+w.before.count(succeeds) > 0 { // A DaemonSet surges on each node separately.
		return
	}
	ready := w.now.count(func(p podView) bool { return p.ready })
	for _, p := range w.before.pods { // The controller may have counted a pod that has failed since.
		now := w.now.pod(p.uid)
		// A pod can be ready for a moment before its deletion, or before its node is Ready again.
		flaps := p.live && w.disturbed[p.uid] && (!now.live || w.recently("fault"))
		if !now.ready && (flaps || (p.ready && (now.live || w.disturbed[p.uid] || p.version.is("late")))) {
			ready++
		}
	}
	if ready < min(w.now.replicas, w.before.replicas)-unavailable {
		w.violate("availability", "the deletion of a healthy pod of %s leaves %d ready pods", deleted.version, ready)
	}
}

// checkSpread: a configuration that may have failed a rollout does not reach the stable pods.
func (w *world) checkSpread(deleted podView) {
	surplus := w.before.count(func(p podView) bool { return p.healthy() && p.version == w.stable }) > w.now.replicas
	if w.suspect != "" && w.before.failed() && deleted.version == w.stable && !surplus && !w.recently("scaled") {
		w.violate("spread", "a healthy pod is replaced, although %s has failed a rollout", w.suspect)
	}
}

// checkReturn: the previous stable version returns without steps.
func (w *world) checkReturn() {
	now := w.now
	if now.version == w.former && now.inProgress() && now.state.Phase != rollout.Promoting {
		w.violate("return", "%s was stable before %s, but is in the phase %s", w.former, w.stable, now.state.Phase)
	}
}

// unproven reports whether a pod may not have been ready for minReadySeconds.
func (w *world) unproven(p podView) bool {
	return w.has("min-ready") && time.Since(p.readySince) < 6*time.Second
}

func ordinal(p podView) int { return number(p.name[len(name+"-"):]) }

// checkVerdict: the checks reject bad versions and only those, and a manual step waits for the user.
func (w *world) checkVerdict(stable release) {
	now := w.now
	promoted := w.requested[rollout.Promote] || w.requested[rollout.PromoteFull]
	passed := now.state.Phase == rollout.Succeeded && !promoted && !w.empty && stable.good() && stable != now.version && !w.proven[now.version]
	hidden := (now.version.is("late") && (w.slept || w.stale || (w.has("keep-completed") && !w.outlived))) || (now.version.is("errors") && w.unmeasured)
	switch {
	case now.failed() && now.version.good() && !w.requested[rollout.Abort] && !w.misconfigured && !w.staleUnready:
		w.violate("good-rejected", "%s", now.state.Message)
	case passed && !now.version.good() && !hidden:
		w.violate("bad-accepted", "%s", now.state.Message)
	case passed && w.has("manual"):
		w.violate("approval", "%s has succeeded without a promotion", now.version)
	}
}

// checkTraffic: the Service uses the healthy pods of the stable version, and not a blue-green version before its switch.
func (w *world) checkTraffic() {
	now := w.now
	serving := now.count(func(p podView) bool { return p.serves })
	idle := now.count(func(p podView) bool {
		return p.healthy() && !p.completed && p.version == w.stable && p.node != w.broken
	})
	if w.lasts("outage", serving == 0 && idle > 0, 15*time.Second) {
		w.violate("outage", "the Service has no endpoint, although the stable version has %d healthy pods", idle)
	}
	older := now.count(func(p podView) bool { return p.serves && p.version == w.previous && p.version != w.switched })
	current := now.count(func(p podView) bool { return p.healthy() && p.version == w.switched })
	if w.lasts("regression", older > 0 && current >= now.replicas && current > 0, 2*time.Second) {
		w.violate("regression", "traffic has returned from %s to %s", w.switched, w.previous)
	}
	unreleased := now.count(func(p podView) bool { return p.serves && p.version != w.stable })
	preview := w.has("blue-green") && now.inProgress() && now.state.Phase != rollout.Promoting && !w.proven[now.version] && w.stable != ""
	if w.lasts("preview", preview && unreleased > 0 && idle >= now.replicas && idle > 0, 5*time.Second) {
		w.violate("preview", "a version other than %s gets traffic before the switch", w.stable)
	}
}

// checkFallback: running pods that are not ready get traffic while no pod is ready, and only then.
func (w *world) checkFallback() {
	serving := w.now.count(func(p podView) bool { return p.serves })
	fallbacks := w.now.count(func(p podView) bool { return p.fallback })
	running := w.now.count(func(p podView) bool { return p.running && p.node != w.broken })
	if w.lasts("needless fallback", fallbacks > 0 && (serving > 0 || !w.has("fallback")), 2*time.Second) {
		w.violate("fallback", "%d unready pods get traffic alongside %d ready pods", fallbacks, serving)
	}
	if w.lasts("no fallback", w.has("fallback") && running > 0 && serving+fallbacks == 0, 15*time.Second) {
		w.violate("fallback", "the Service has no endpoint, although %d pods run", running)
	}
}

// checkCompleted: a server that exits with code 0 on SIGTERM has not completed.
func (w *world) checkCompleted() {
	if !w.has("one-shot") && w.now.count(func(p podView) bool { return p.completed && p.healthy() }) > 0 {
		w.violate("completed", "a server stays stopped")
	}
}

// checkFailover: a stateless pod on a node without power gets a replacement.
func (w *world) checkFailover() {
	if !w.has("deployment") || w.has("no-surge", "recreate", "slow-failover", "quota") {
		return
	}
	for _, p := range w.now.pods {
		replaced := w.now.count(func(other podView) bool { return other.replaces == p.name }) > 0
		lost := p.live && !p.completed && p.node == w.broken && w.powerless && p.replaces == ""
		if w.lasts("lost "+string(p.uid), lost && !replaced, 20*time.Second) {
			w.violate("failover", "%s has no replacement", p.name)
		}
	}
}

// checkStatus: "muster status" names a cause for a failed rollout, and for a workload that stays unavailable.
func (w *world) checkStatus() {
	down := w.now.replicas > 0 && !w.now.paused && w.now.count(func(p podView) bool { return p.ready }) == 0
	samePods := slices.EqualFunc(w.now.pods, w.before.pods, func(a, b podView) bool { return a.uid == b.uid })
	unchanged := w.now.version == w.before.version && samePods && !w.recently("fault")
	if !w.lasts("unavailable", down && unchanged, 90*time.Second) && !w.lasts("failed", w.now.failed() && !w.now.paused, 15*time.Second) {
		return
	}
	delete(w.since, "unavailable")
	delete(w.since, "failed")
	ctx, cancel := context.WithCancel(w.ctx)
	defer cancel()
	stream, err := viewv1.NewViewServiceClient(w.client.Conn()).WatchProblems(ctx, &viewv1.WatchProblemsRequest{Namespace: w.namespace})
	if err != nil {
		return
	}
	if response, err := stream.Recv(); err == nil && response.GetTotal() == 0 {
		w.violate("status", "muster status reports no problem")
	}
}
