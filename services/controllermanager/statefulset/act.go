package statefulset

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/process/batch"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/services/controllermanager/internal/podcontrol"
)

// eventMessage formats Kubernetes' event messages for a StatefulSet's pod.
func eventMessage(set sdk.Object, reason, pod string, err error) string {
	verb := "Create"
	if reason == podcontrol.ReasonDeleted || reason == podcontrol.ReasonDeleteFailed {
		verb = "Delete"
	}
	if err != nil {
		return fmt.Sprintf("%s Pod %s in StatefulSet %s failed error: %v", verb, pod, set.GetName(), err)
	}
	return fmt.Sprintf("%s Pod %s in StatefulSet %s successful", verb, pod, set.GetName())
}

// backoffKey includes the generation, so that a spec change resets the backoff.
func backoffKey(set *appsv1.StatefulSet, ordinal int) string {
	return fmt.Sprintf("%s/%d/%d", set.UID, set.Generation, ordinal)
}

// act applies the plan. PVC owners are updated before excess pods are deleted, and PVCs are created before
// their pods. A rejected PVC does not block the other pods of its batch.
func (c *Controller) act(ctx context.Context, set *appsv1.StatefulSet, plan Plan) error {
	for _, e := range plan.Events {
		c.events.Event(set, e.Type, e.Reason, "%v", finding.With(errors.New(e.Message), e.Findings))
	}
	if err := errors.Join(update(ctx, c.client, plan.Owners), update(ctx, c.client, plan.Relabel)); err != nil {
		return err
	}
	lacking, refused := c.createClaims(ctx, set, plan.Claims)
	now := time.Now()
	for _, ordinal := range plan.Ended {
		c.ended.Next(backoffKey(set, ordinal), now)
	}
	if len(plan.Ended) > 0 {
		c.ended.GC()
	}
	pods, taken := c.free(set, slices.DeleteFunc(plan.Create, func(pod *corev1.Pod) bool { return lacking[pod.Name] }))
	planned := func(i int) *corev1.Pod { return pods[i] }
	return errors.Join(refused, c.control.Delete(ctx, set, plan.Delete), c.control.Create(ctx, set, len(pods), planned), taken)
}

// update updates objects, ignoring deleted ones.
func update[T sdk.Object](ctx context.Context, client *sdk.Client, objects []T) error {
	for _, err := range batch.Each(ctx, client.TransactEach, objects, func(i int) sdk.Operation { return sdk.UpdateOp(objects[i]) }) {
		if err != nil && !apierrors.IsNotFound(err) {
			return err
		}
	}
	return nil
}

// claimsAtOnce limits the cost of rejected PVCs, after each of which the others of its batch are sent again.
const claimsAtOnce = 64

// createClaims creates PVCs until a batch has a rejection, and returns the names of the pods that lack a PVC.
// A PVC may already exist if the cache is stale.
func (c *Controller) createClaims(ctx context.Context, set *appsv1.StatefulSet, claims []*corev1.PersistentVolumeClaim) (lacking map[string]bool, err error) {
	lacking = map[string]bool{}
	for len(claims) > 0 && err == nil {
		some := claims[:min(len(claims), claimsAtOnce)]
		claims = claims[len(some):]
		for i, refused := range batch.Each(ctx, c.client.TransactEach, some, func(i int) sdk.Operation { return sdk.CreateOp(some[i]) }) {
			name, pod := some[i].Name, podOf(set, some[i].Name)
			switch {
			case refused == nil:
				c.events.Event(set, corev1.EventTypeNormal, podcontrol.ReasonCreated, "Create Claim %s Pod %s in StatefulSet %s success", name, pod, set.Name)
			case apierrors.IsAlreadyExists(refused):
			default:
				if err == nil { // Record one event: the failures usually share a cause.
					c.events.Event(set, corev1.EventTypeWarning, podcontrol.ReasonCreateFailed, "Create Claim %s for Pod %s in StatefulSet %s failed error: %s", name, pod, set.Name, sdk.Reason(refused))
				}
				lacking[pod], err = true, refused
			}
		}
	}
	for _, unsent := range claims {
		lacking[podOf(set, unsent.Name)] = true
	}
	return lacking, err
}

// free omits the pods whose name is taken by a pod outside the set, and returns an error so that they are retried.
func (c *Controller) free(set *appsv1.StatefulSet, pods []*corev1.Pod) (free []*corev1.Pod, err error) {
	for _, pod := range pods {
		other, taken := c.pods.Get(pod.Namespace, pod.Name)
		if !taken {
			free = append(free, pod)
			continue
		}
		if metav1.IsControlledBy(other, set) {
			continue // It entered the cache during this reconcile.
		}
		err = apierrors.NewAlreadyExists(corev1.Resource("pods"), pod.Name)
		if other.DeletionTimestamp == nil {
			c.events.Event(set, corev1.EventTypeWarning, podcontrol.ReasonCreateFailed, "%s", eventMessage(set, podcontrol.ReasonCreateFailed, pod.Name, err))
		}
	}
	return free, err
}
