package localvolume

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"

	model "github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/internal/process/panics"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/sdk"
)

const (
	firstRetry = 250 * time.Millisecond
	// maxRequestRetry bounds the backoff of a move or a promotion, and maxRetry that of other steps.
	maxRequestRetry = 2 * time.Second
	maxRetry        = 15 * time.Second
	commitTimeout   = 2 * time.Second
)

// run retries a step until it succeeds or ctx ends. It reports a failure once the backoff has reached its limit.
func (c *Controller) run(ctx context.Context, s Step) {
	limit := maxRetry
	if s.Waiting != "" {
		limit = maxRequestRetry
	}
	reported := ""
	delay := s.Delay
	backoff := wait.Backoff{Initial: firstRetry, Max: limit}
	for {
		if !wait.Sleep(ctx, delay) {
			return
		}
		err := c.attempt(ctx, s)
		if err == nil || ctx.Err() != nil {
			return
		}
		delay = backoff.Next()
		if delay == limit && err.Error() != reported && !apierrors.IsConflict(err) {
			recorded := c.report(ctx, s, err)
			if recorded {
				reported = err.Error()
			}
		}
	}
}

func (c *Controller) attempt(ctx context.Context, s Step) (err error) {
	defer panics.Recover(c.cfg.Logger, "placing a local volume", &err)
	refs := references(s.Volumes)
	for _, call := range s.Calls {
		if err := c.call(ctx, call, s.Volumes, refs); err != nil {
			return err
		}
	}
	if err := c.checkHeld(ctx, slices.Concat(s.Evict, s.Stop, s.Delete)); err != nil {
		return err
	}
	for _, pod := range s.Stop {
		err := sdk.Delete[*corev1.Pod](ctx, c.cfg.Client, pod.Namespace, pod.Name, sdk.DeleteOptions{UID: pod.UID})
		if err != nil && !apierrors.IsNotFound(err) {
			return fmt.Errorf("delete pod %s: %s", pod.Name, sdk.Reason(err))
		}
	}
	for _, pod := range s.Evict {
		err := sdk.Evict(ctx, c.cfg.Client, pod.Namespace, pod.Name, sdk.DeleteOptions{UID: pod.UID, DryRun: s.DryRun})
		if s.OnDenied != nil && deniedByBudget(err) {
			return c.commit(ctx, *s.OnDenied)
		}
		if err != nil && !apierrors.IsNotFound(err) {
			return fmt.Errorf("evict pod %s: %s", pod.Name, sdk.Reason(err))
		}
	}
	return c.commit(ctx, s)
}

// checkHeld fails if a pod is all that keeps a deleted PVC. It reads the PVCs, because the cache may lack the deletion.
func (c *Controller) checkHeld(ctx context.Context, pods []*corev1.Pod) (failed error) {
	for _, pod := range pods {
		readClaim := func(name string) *corev1.PersistentVolumeClaim {
			claim, err := sdk.Get[*corev1.PersistentVolumeClaim](ctx, c.cfg.Client, pod.Namespace, name)
			if err == nil {
				return claim
			}
			if !apierrors.IsNotFound(err) {
				failed = fmt.Errorf("get PVC %s: %s", name, sdk.Reason(err))
			}
			return nil
		}
		held := volumebinding.HeldBy(pod, readClaim, c.cache.volume)
		if len(held) > 0 {
			return heldError(held[0])
		}
	}
	return failed
}

func deniedByBudget(err error) bool {
	return apierrors.IsTooManyRequests(err) && apierrors.HasStatusCause(err, policyv1.DisruptionBudgetCause)
}

// commit writes a step's transaction. The volumes have the resource versions from before the step's calls.
func (c *Controller) commit(ctx context.Context, s Step) error {
	var tx sdk.Transaction
	for i, pv := range s.Write {
		tx.Update(pv)
		claim := c.cache.claim(pv)
		standbyChanges := model.PlacementOf(pv).Standby != model.PlacementOf(s.Volumes[i]).Standby
		if claim != nil && standbyChanges {
			removeStandbyCondition(&tx, claim)
		}
	}
	for _, pod := range s.Delete {
		forceDelete(&tx, pod)
	}
	// The watch event of this very write cancels ctx, often before the response arrives.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), commitTimeout)
	defer cancel()
	_, err := tx.Commit(ctx, c.cfg.Client)
	if err != nil && !errors.Is(err, sdk.ErrAnswerTooLarge) {
		return err
	}
	c.record(s.Volumes, s.Event)
	return nil
}

// removeStandbyCondition deletes the report of the former standby, if the PVC has one.
func removeStandbyCondition(tx *sdk.Transaction, claim *corev1.PersistentVolumeClaim) {
	if model.StandbyCondition(claim).Type == "" {
		return
	}
	patch := fmt.Appendf(nil, `{"status":{"conditions":[{"type":%q,"$patch":"delete"}]}}`, model.ConditionStandby)
	tx.Add(sdk.PatchOp[*corev1.PersistentVolumeClaim](claim.Namespace, claim.Name, "status", types.StrategicMergePatchType, patch))
}

// forceDelete deletes a pod without waiting for its node. As in podgc, the phase releases a pod with a finalizer, and
// the condition tells a Job of the disruption.
func forceDelete(tx *sdk.Transaction, pod *corev1.Pod) {
	const format = `{"metadata":{"uid":%q},"status":{"phase":"Failed","conditions":[{"type":%q,"status":"True","reason":"VolumeMoved"}]}}`
	patch := fmt.Appendf(nil, format, pod.UID, corev1.DisruptionTarget)
	tx.Add(sdk.PatchOp[*corev1.Pod](pod.Namespace, pod.Name, "status", types.StrategicMergePatchType, patch))
	options := sdk.DeleteOptions{UID: pod.UID, GracePeriodSeconds: new(int64(0))}
	tx.Add(sdk.DeleteOp[*corev1.Pod](pod.Namespace, pod.Name, options))
}

// report tells users why a step fails, and returns whether it could.
func (c *Controller) report(ctx context.Context, s Step, cause error) bool {
	if s.Waiting == "" {
		if !errors.Is(cause, errCopying) {
			c.record(s.Volumes, warning("VolumeProblem", "Updating the volume's placement failed: %v", cause))
		}
		return true
	}
	p := problemOf(s.Waiting, cause)
	outdated := func(pv *corev1.PersistentVolume) bool { return !decode(pv).hasProblem(p) }
	if !slices.ContainsFunc(s.Volumes, outdated) {
		return true
	}
	update := Step{Volumes: s.Volumes}
	if !errors.Is(cause, errCopying) {
		update.Event = warning("VolumeProblem", "%s", p.text)
	}
	for _, pv := range s.Volumes {
		update.Write = append(update.Write, decode(pv).edit(func(v *volume) { v.setProblem(p) }))
	}
	return c.commit(ctx, update) == nil
}

func (c *Controller) record(volumes []*corev1.PersistentVolume, e *Event) {
	if e == nil {
		return
	}
	for _, pv := range volumes {
		c.cfg.Events.Event(pv, e.Type, e.Reason, "%s", e.Message)
		if claim := c.cache.claim(pv); claim != nil {
			c.cfg.Events.Event(claim, e.Type, e.Reason, "%s", e.Message)
		}
	}
}
