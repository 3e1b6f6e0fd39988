// Package replacement decides which pods with an outdated configuration a workload's controller replaces. The
// restartonchange controller only marks those pods. The ReplicaSet, DaemonSet and StatefulSet controllers delete them,
// within the same limits as the pods of an old revision.
package replacement

import (
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/configrestart"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/internal/model/rollout"
	"github.com/musterhq/muster/sdk/controller"
	"github.com/musterhq/muster/services/controllermanager/internal/lookup"
	"github.com/musterhq/muster/services/controllermanager/internal/phases"
	"github.com/musterhq/muster/services/controllermanager/internal/volumes"
)

// QuietPeriod is how long a restart waits for more changes.
const QuietPeriod = 5 * time.Second

// RecheckAfter is how soon a delayed restart notices changes that trigger no reconcile, such as a deleted
// PodDisruptionBudget or a rescued PVC.
const RecheckAfter = time.Minute

// HoldOnDelete is the Hold of a DaemonSet or StatefulSet that never replaces its pods.
const HoldOnDelete = "the update strategy is OnDelete, so you have to delete them"

// Gate is the state of a workload, as far as it delays a restart. The zero value delays nothing.
type Gate struct {
	// Hold is why no pod may be replaced, or empty.
	Hold string
	// Rolling is true while a rollout is in progress, or has halted with pods of two revisions. Only unready pods are
	// replaced then, which is how a corrected configuration ends a stalled rollout.
	Rolling bool
	// Failed is when the checked rollout of the template failed, or zero.
	Failed time.Time
}

// Follow adds the state of the template's checked rollout, which may be nil. stalled is the time of the workload's
// condition Stalled, or zero. Unlike the state's time, it stays when a halted rollout is rolled back.
func (g *Gate) Follow(state *rollout.State, stalled time.Time) {
	if state == nil {
		return
	}
	if !state.Phase.Final() {
		g.Rolling = true
	}
	if !state.Failed() {
		return
	}
	g.Failed = stalled
	if stalled.IsZero() {
		g.Failed = state.Since.Time
	}
}

// Replaces reports whether the pod's controller must replace the pod, as soon as its limits allow that.
func (g Gate) Replaces(pod *corev1.Pod) bool {
	mark := configrestart.MarkOf(pod)
	if mark.State != configrestart.Due || g.Hold != "" || mark.Suspect(g.Failed) {
		return false
	}
	return !g.Rolling || !podstate.ReadyReplica(pod)
}

// Due reports whether the pod is marked for replacement.
func Due(pod *corev1.Pod) bool { return configrestart.StateOf(pod) == configrestart.Due }

// InTransition returns how many of a set's replicas are missing, or are new and not available yet. Unready pods may
// recover, so a restart adds to that number only up to the limits of a rolling update.
func InTransition(pods []*corev1.Pod, replicas int, available func(*corev1.Pod) bool) int {
	return replicas - podstate.Count(pods, func(pod *corev1.Pod) bool {
		return podstate.Replica(pod) && (available(pod) || configrestart.Marked(pod))
	})
}

// Failure returns the reason for which one of the pod's containers keeps failing in a way that its configuration may
// cause, or "".
func Failure(pod *corev1.Pod) string {
	f := podstate.FailureOf(pod)
	if !f.Persistent() || f.Cause == podstate.ImagePull || f.Cause == podstate.Other {
		return ""
	}
	return f.Reason
}

// Guards are the other objects that limit a workload's restart.
type Guards struct {
	// Hold is why the pods must stay, for example because one of them keeps a deleted PVC.
	Hold string
	// Syncing is true if the Hold lasts only until the Budgets are known, as after a leader change.
	Syncing bool
	// Budgets are the PodDisruptionBudgets of the namespace.
	Budgets []*policyv1.PodDisruptionBudget
}

// MaxUnavailable lowers a workload's limit to what its PodDisruptionBudgets allow. If they allow nothing and the
// workload cannot surge, one pod is replaced at a time.
func (g Guards) MaxUnavailable(limit, surge, replicas int, template *corev1.PodTemplateSpec) int {
	allowed := phases.AllowedUnavailable(g.Budgets, template.Labels, replicas)
	return min(limit, max(allowed, 1-surge))
}

// Reader reads Guards from the caches.
type Reader struct {
	holds   volumes.Holds
	budgets lookup.ByNamespace[*policyv1.PodDisruptionBudget]
}

// NewReader creates a Reader. Call it before the caches run, and declare that the controller reads PVCs and
// PersistentVolumes. Only a restart waits for the PodDisruptionBudgets.
func NewReader(caches *controller.Caches) Reader {
	return Reader{holds: volumes.NewHolds(caches), budgets: lookup.Namespaces[*policyv1.PodDisruptionBudget](caches)}
}

// Guards returns the guards of a workload's pods, or nil if no pod is due.
func (r Reader) Guards(workload metav1.Object, pods []*corev1.Pod) *Guards {
	if !slices.ContainsFunc(pods, Due) {
		return nil
	}
	synced := r.budgets.HasSynced() // This must precede the read.
	g := &Guards{Hold: r.holds.Reason(pods), Budgets: r.budgets.In(workload.GetNamespace())}
	selection, _ := configrestart.Parse(workload.GetAnnotations()[configrestart.Annotation])
	switch {
	case !selection.Enabled():
		g.Hold = "restarts have been disabled"
	case !synced:
		g.Hold = "the PodDisruptionBudgets are not known yet"
		g.Syncing = true
	}
	return g
}
