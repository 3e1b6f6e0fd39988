package job

import (
	"context"
	"fmt"
	"slices"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/process/batch"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/controller"
)

const (
	// trackedIndex finds the pods with the finalizer by the name of their job.
	trackedIndex = "job"
	// noOwner is the Job name under which pods without a controller are indexed. Real names are never empty.
	noOwner = ""
)

func trackedBy(pod *corev1.Pod) []string {
	if !tracked(pod) {
		return nil
	}
	switch ref := metav1.GetControllerOfNoCopy(pod); {
	case ref == nil:
		return []string{pod.Namespace + "/" + noOwner}
	case controller.IsOfKind(ref, kind.GroupKind()):
		return []string{pod.Namespace + "/" + ref.Name}
	}
	return nil
}

// releaseOp removes the finalizer, provided that the pod is unchanged.
func releaseOp(pod *corev1.Pod) sdk.Operation {
	next := *pod
	next.Finalizers = slices.DeleteFunc(slices.Clone(pod.Finalizers), func(f string) bool { return f == batchv1.JobTrackingFinalizer })
	return sdk.UpdateOp(&next)
}

// releaseOrphans removes the finalizer from the pods of a deleted Job or, for noOwner, from pods without a
// controller. Nothing will count those pods, and the finalizer would block their deletion.
func (c *Controller) releaseOrphans(ctx context.Context, req controller.Request) error {
	var orphans []*corev1.Pod
	job, there := c.jobs.Get(req.Namespace, req.Name)
	for _, pod := range c.pods.ByIndex(trackedIndex, req.Namespace+"/"+req.Name) {
		if !there || !metav1.IsControlledBy(pod, job) {
			orphans = append(orphans, pod)
		}
	}
	if len(orphans) == 0 {
		return nil
	}
	if req.Name != noOwner {
		// The cache may not have the job yet.
		now, err := sdk.Get[*batchv1.Job](ctx, c.client, req.Namespace, req.Name)
		if err != nil && !apierrors.IsNotFound(err) {
			return fmt.Errorf("get the Job of %d pods: %w", len(orphans), err)
		}
		if err == nil {
			orphans = slices.DeleteFunc(orphans, func(pod *corev1.Pod) bool { return metav1.IsControlledBy(pod, now) })
		}
	}
	return c.releaseUncounted(ctx, orphans)
}

// release removes the finalizers left on the pods of a finished Job. Another controller may have finished it.
func (c *Controller) release(ctx context.Context, job *batchv1.Job) (controller.Result, error) {
	pods := slices.DeleteFunc(c.pods.Of(job.UID), func(pod *corev1.Pod) bool { return !tracked(pod) })
	if c.states.of(job.UID).outdated(job, pods, time.Now()) {
		return controller.Result{RequeueAfter: cacheTimeout}, nil
	}
	c.forget(job.UID)
	return controller.Result{}, c.releaseUncounted(ctx, pods)
}

// releaseUncounted removes the finalizer from pods. A concurrent change triggers another attempt.
func (c *Controller) releaseUncounted(ctx context.Context, pods []*corev1.Pod) error {
	for _, err := range batch.Each(ctx, c.client.TransactEach, pods, func(i int) sdk.Operation { return releaseOp(pods[i]) }) {
		if err != nil && !apierrors.IsNotFound(err) && !apierrors.IsConflict(err) {
			return fmt.Errorf("remove the tracking finalizer from pods: %w", err)
		}
	}
	return nil
}
