package combined_test

import (
	"fmt"
	"strings"
	"time"

	networkingv1 "k8s.io/api/networking/v1"

	"github.com/musterhq/muster/internal/model/rollout"
	"github.com/musterhq/muster/sdk"
)

// patience exceeds the longest backoff of a container or a controller.
const patience = 7 * time.Minute

// converge ends the faults, and does what the manual asks of a user. The workload must then reach its spec, or the
// stable version after a rollback, and stay there without writes.
func (w *world) converge() {
	if w.broken != "" {
		w.do("repair")
	}
	if w.cordoned {
		w.do("cordon off")
	}
	covered := -1
	fitQuota := func() {
		if replicas := max(w.now.replicas, w.load); w.has("quota") && replicas > covered {
			covered = replicas
			w.do(fmt.Sprint("quota ", replicas+when(w.has("blue-green"), replicas, 1))) // the least that a rollout needs
		}
	}
	fitQuota()
	if w.now.paused {
		w.do("pause off")
	}
	if !w.now.config.good() {
		w.do("configure good")
	}
	w.await("convergence", patience, func() bool {
		fitQuota() // The autoscaler can overshoot the load.
		w.assist()
		return w.lasts("converged", w.converged(), 10*time.Second)
	})
	if w.has("volume") {
		w.await("standbys", patience, w.hasStandbys)
	}
	w.await("quiet", 2*time.Minute, func() bool {
		changes := w.observer.changes.Load()
		w.wait(15 * time.Second)
		return w.observer.changes.Load() == changes
	})
}

// goal is the version that all pods must run in the end. It is empty if the manual does not say.
func (w *world) goal() release {
	return when(w.now.state.Phase == rollout.RolledBack, w.stable, w.now.version)
}

// assist takes the next step that only a user can take.
func (w *world) assist() {
	now := w.now
	// The checks wait while the stable version is as bad as the new version, and a user approves no bad version.
	hopeless := !w.goal().good() && (!now.inProgress() || !w.stable.good() || now.state.Phase == rollout.AwaitingApproval)
	switch {
	case w.lasts("hopeless", hopeless || now.state.Phase == rollout.Halted, 20*time.Second):
		w.do("apply good")
		delete(w.since, "hopeless")
	case now.state.Phase == rollout.AwaitingApproval && now.version.good():
		w.do("promote")
	}
	ordered := w.has("statefulset") && !w.has("parallel")
	for _, p := range now.pods {
		stuck := (p.misconfigured() && (!w.restartsOwed || ordered || (p.ready && now.inProgress()))) ||
			(ordered && !p.version.good() && p.version != now.version && (!now.checked() || !w.stable.good()))
		if w.lasts("stuck "+string(p.uid), p.live && stuck, 10*time.Second) {
			w.log("> delete the stuck pod %s", p.name)
			_ = w.remove(p)
		}
	}
}

func (w *world) converged() bool {
	now := w.now
	if w.has("autoscaler") && now.replicas > 0 && now.replicas != max(1, w.load) {
		return false
	}
	done := now.count(func(p podView) bool {
		configured := p.config == now.config || !w.restartsOwed || p.inherited()
		return p.healthy() && when(w.has("one-shot"), p.completed, p.serves) && configured && p.asleep == (w.has("sleep") && w.load == 0)
	})
	return done == now.replicas && now.runs(w.goal()) && (!now.inProgress() || now.replicas == 0)
}

// cleanUp deletes the workload, which must leave nothing behind. The cluster then checks its nodes.
func (w *world) cleanUp() {
	for !w.calm.Load() { // The script has ended with a violation.
		time.Sleep(time.Second)
	}
	_ = w.inflict("repair")
	w.mark("troubled") // The Ingress disappears before the pods do.
	_ = sdk.Delete[*networkingv1.Ingress](w.ctx, w.client, w.namespace, name, sdk.DeleteOptions{})
	_ = w.deleteWorkload()
	w.await("leftovers", time.Minute, func() bool {
		for _, o := range w.observer.objects() {
			if strings.HasPrefix(o.GetName(), "restart-on-change") {
				return false
			}
		}
		return len(w.now.pods)+len(w.now.revisions) == 0
	})
}
