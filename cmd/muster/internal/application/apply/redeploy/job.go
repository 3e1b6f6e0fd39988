package redeploy

import (
	"context"
	"errors"
	"fmt"
	"slices"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/cmd/muster/internal/application/policy/prune"
	"github.com/musterhq/muster/cmd/muster/internal/client/manifest"
	"github.com/musterhq/muster/internal/model/podstate"
)

// ErrJobRunning means that a Job must be replaced, but is in the middle of its work.
var ErrJobRunning = errors.New("its predecessor is still running, and is replaced when its pods finish or fail: to interrupt it, delete it")

func (a *Adapter) replacesJob(ctx context.Context, m manifest.Manifest) (bool, error) {
	// An update is invalid if it changes an immutable field. If the manifest itself is invalid, the caller's dry
	// run of the replacement fails too, and the existing Job stays.
	_, job, err := preview[*batchv1.Job](ctx, a, m)
	switch {
	case apierrors.IsInvalid(err):
	case err != nil:
		return false, err
	case !a.RetryJobs || !hasFailed(job):
		return false, nil
	}
	risk, err := a.Risk(ctx, m)
	if err != nil {
		return false, err
	}
	if risk.Reason != "" {
		return false, fmt.Errorf("the previous Job is not replaced, because %s: delete the Job yourself, or rename the new Job", risk.Detail)
	}
	return true, nil
}

// HasFailed reports whether a Job or a pod has failed.
func HasFailed(o prune.Object) bool {
	if pod, ok := o.Object.(*corev1.Pod); ok {
		return pod.Status.Phase == corev1.PodFailed
	}
	job, ok := o.Object.(*batchv1.Job)
	return ok && hasFailed(job)
}

func hasFailed(job *batchv1.Job) bool {
	return slices.ContainsFunc(job.Status.Conditions, func(c batchv1.JobCondition) bool {
		return c.Type == batchv1.JobFailed && c.Status == corev1.ConditionTrue
	})
}

// isWorking reports whether an object is a pod that runs without a failure. A pod on a lost node may still do so.
func isWorking(o prune.Object) bool {
	pod, ok := o.Object.(*corev1.Pod)
	if !ok || podstate.Terminal(pod) || podstate.FailureOf(pod).Container != nil {
		return false
	}
	isInitializing := slices.ContainsFunc(pod.Status.InitContainerStatuses, func(c corev1.ContainerStatus) bool { return c.State.Running != nil })
	return pod.Status.Phase == corev1.PodRunning || isInitializing
}
