package readiness

import (
	"fmt"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/musterhq/muster/internal/model/rollout"
)

// evaluateWorkload requires the rollout of a Deployment, DaemonSet or StatefulSet to be finished, unless it waits for a user.
func evaluateWorkload[T any, P interface {
	*T
	metav1.Object
}](u *unstructured.Unstructured) (verdict, bool) {
	workload := P(new(T))
	err := runtime.DefaultUnstructuredConverter.FromUnstructured(u.Object, workload)
	if err != nil || u.GetDeletionTimestamp() != nil {
		return verdict{}, false
	}
	v := evaluateRollout(workload)
	v.phase, _ = rollout.PhaseOf(workload)
	return v, true
}

func evaluateRollout(workload metav1.Object) verdict {
	p := rollout.ProgressOf(workload)
	if p.OnDelete { // Pods are updated, and then checked, only when a user deletes them.
		p.ToUpdate = 0
	}
	stage := p.Stage()
	awaitsDeletions := p.OnDelete && stage == rollout.Checking
	switch {
	case stage == rollout.Finished || p.Paused || awaitsDeletions:
		return verdict{state: ready}
	case stage == rollout.Failed:
		_, stalled := rollout.PhaseOf(workload)
		return failed(stalled.Message)
	case p.DeadlineExceeded != nil: // Helm and Flux also give up while a checked rollout waits for capacity.
		return failed("Progress deadline exceeded")
	}
	return pending(describeProgress(workload, p))
}

// describeProgress says what an unfinished rollout waits for, in the words of kstatus.
func describeProgress(workload metav1.Object, p rollout.Progress) string {
	_, isStatefulSet := workload.(*appsv1.StatefulSet)
	stage := p.Stage()
	switch {
	case stage == rollout.Unobserved:
		return "its controller has not observed the change yet"
	case p.Phase == rollout.AwaitingApproval:
		return "its rollout awaits approval: run `muster rollout promote` or `muster rollout abort`"
	case stage == rollout.Checking:
		return "its rollout is being checked"
	case stage == rollout.Unavailable && isStatefulSet && p.Ready < p.Desired:
		return fmt.Sprintf("Ready: %d/%d", p.Ready, p.Desired)
	case stage == rollout.Unavailable:
		return fmt.Sprintf("Available: %d/%d", p.Available, p.Desired)
	case p.Existing < p.Desired:
		return fmt.Sprintf("Replicas: %d/%d", p.Existing, p.Desired)
	case p.Updated < p.ToUpdate:
		return fmt.Sprintf("Updated: %d/%d", p.Updated, p.ToUpdate)
	}
	return fmt.Sprintf("Pending termination: %d", p.Existing-p.Desired)
}
