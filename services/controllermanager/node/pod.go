package node

import (
	"context"
	"encoding/json"
	"errors"
	"time"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/internal/process/batch"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/services/controllermanager/internal/requeue"
)

// maxConcurrency limits the concurrent pod updates for one node.
const maxConcurrency = 32

// reasonNodeNotReady is the reason of a pod's Ready condition and of its event.
const reasonNodeNotReady = string(podstate.NodeNotReady)

// markNotReady marks the pods of an unready node as not ready, until the agent returns and corrects them. A pod that was
// not ready is also marked if it is terminating, so that quotas stop counting it, or if the node is unreachable, so that
// its stale status is not held against its release.
func (c *Controller) markNotReady(ctx context.Context, node *corev1.Node, pods []*corev1.Pod) error {
	if readiness(node) == corev1.ConditionTrue {
		return nil
	}
	return each(ctx, pods, func(pod *corev1.Pod) error {
		stale := readiness(node) == corev1.ConditionUnknown && podstate.Condition(pod, corev1.PodReady) != nil
		due := podstate.Ready(pod) || stale || pod.DeletionTimestamp != nil
		if !due || podstate.MarkedLost(pod) || podstate.Terminal(pod) {
			return nil
		}
		_, err := sdk.UpdateStatus(ctx, c.client, NotReady(pod, time.Now().Truncate(time.Second)))
		if err == nil {
			c.events.Event(pod, corev1.EventTypeWarning, reasonNodeNotReady, "Node is not ready")
		}
		return err
	})
}

// each calls do for all pods concurrently, so that the writes share disk syncs. It ignores deleted pods.
func each(ctx context.Context, pods []*corev1.Pod, do func(*corev1.Pod) error) error {
	var group errgroup.Group
	group.SetLimit(maxConcurrency)
	errs := make([]error, len(pods))
	for i, pod := range pods {
		group.Go(func() error {
			_, release := batch.Admit(ctx, pod.Size())
			defer release()
			if err := do(pod); !apierrors.IsNotFound(err) {
				errs[i] = err
			}
			return nil
		})
	}
	_ = group.Wait() // has no errors of its own
	return errors.Join(errs...)
}

// evict deletes the pods whose tolerations have expired, and returns the time until the next expiry.
func (c *Controller) evict(ctx context.Context, node *corev1.Node, pods []*corev1.Pod, now time.Time) (time.Duration, error) {
	taints, next := node.Spec.Taints, time.Duration(0)
	if held := c.zoneHealth.hold(node, now); held > 0 {
		// Other NoExecute taints still apply.
		taints, next = withoutLoss(taints), held
	}
	since := func(t *corev1.Taint) time.Time { return c.toleratedSince(node, t, now) }
	var due []*corev1.Pod
	for _, pod := range pods {
		at, never := EvictAt(pod, taints, now, since)
		if never || pod.DeletionTimestamp != nil || podstate.Terminal(pod) {
			continue
		}
		if left := at.Sub(now); left > 0 {
			next = requeue.Sooner(next, left)
			continue
		}
		due = append(due, pod)
	}
	return next, each(ctx, due, func(pod *corev1.Pod) error {
		err := c.evictOne(ctx, pod, readiness(node) != corev1.ConditionTrue, now)
		if err == nil {
			c.events.Event(pod, corev1.EventTypeNormal, "TaintManagerEviction", "Marking for deletion Pod %s/%s", pod.Namespace, pod.Name)
		}
		if apierrors.IsConflict(err) {
			return nil // The pod was replaced by one with the same name.
		}
		return err
	})
}

// evictOne sets a pod's DisruptionTarget condition and deletes the pod. On a failed node it also marks the
// pod not ready: the pod may never terminate, and quotas then stop counting it.
func (c *Controller) evictOne(ctx context.Context, pod *corev1.Pod, lost bool, now time.Time) error {
	why, err := evicted(pod, lost, now)
	if err != nil {
		return err
	}
	_, err = c.client.Transact(ctx,
		sdk.PatchOp[*corev1.Pod](pod.Namespace, pod.Name, "status", types.StrategicMergePatchType, why),
		sdk.DeleteOp[*corev1.Pod](pod.Namespace, pod.Name, sdk.DeleteOptions{UID: pod.UID}))
	return err
}

// NotReady returns the pod with its Ready condition false, because its node is
// not ready.
func NotReady(pod *corev1.Pod, now time.Time) *corev1.Pod {
	pod = pod.DeepCopy()
	if ready := podstate.Condition(pod, corev1.PodReady); ready != nil {
		*ready = unready(pod, now)
	} else {
		pod.Status.Conditions = append(pod.Status.Conditions, unready(pod, now))
	}
	return pod
}

// unready is the Ready condition of a pod whose node is not ready.
func unready(pod *corev1.Pod, now time.Time) corev1.PodCondition {
	c := corev1.PodCondition{Type: corev1.PodReady}
	for _, was := range pod.Status.Conditions {
		if was.Type == corev1.PodReady {
			c = was
		}
	}
	if c.Status != corev1.ConditionFalse {
		c.LastTransitionTime = metav1.NewTime(now)
	}
	c.Status, c.Reason, c.Message = corev1.ConditionFalse, reasonNodeNotReady, "The node that the pod runs on is not ready."
	return c
}

// evicted returns the status patch for an evicted pod, with Kubernetes' text. The condition lets Jobs
// distinguish evictions from failures.
func evicted(pod *corev1.Pod, lost bool, now time.Time) ([]byte, error) {
	conditions := []corev1.PodCondition{{
		Type: corev1.DisruptionTarget, Status: corev1.ConditionTrue, LastTransitionTime: metav1.NewTime(now),
		Reason: "DeletionByTaintManager", Message: "Taint manager: deleting due to NoExecute taint",
	}}
	if lost {
		conditions = append(conditions, unready(pod, now))
	}
	return json.Marshal(map[string]any{"metadata": map[string]any{"uid": pod.UID}, "status": map[string]any{"conditions": conditions}})
}
