package migrate

import (
	"context"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/rollout"
)

// completeRolloutStates adds the hold and the cause of a rejection to the states of checked rollouts. Below feature
// level 5, only their messages have those facts.
func completeRolloutStates(ctx context.Context, c Cluster) error {
	const annotation = "muster.io/rollout-state"
	complete := inJSON(func(state fields) bool {
		addedHold := addHold(state)
		addedCause := addRejectionCause(state)
		return addedHold || addedCause
	})
	if err := c.rewrite(ctx, "replicasets.apps", "", annotation, inAnnotation[appsv1.ReplicaSet](annotation, complete)); err != nil {
		return err
	}
	return c.rewrite(ctx, "controllerrevisions.apps", "", annotation, inAnnotation[appsv1.ControllerRevision](annotation, complete))
}

func addHold(state fields) bool {
	phaseMessage, reason, isHeld := strings.Cut(state.text("message"), " The pods are not replaced, because ")
	if !isHeld || state.has("hold") {
		return false
	}
	state.set("hold", map[string]string{"reason": strings.TrimSuffix(reason, "."), "phaseMessage": phaseMessage})
	return true
}

func addRejectionCause(state fields) bool {
	cause := rollout.RejectionCauseOf(state.text("rejection"))
	if cause == "" || state.has("rejectionCause") {
		return false
	}
	state.set("rejectionCause", cause)
	return true
}

// recordCompleteRollouts adds the condition which says that a Deployment's rollout was complete before its pause. Below
// feature level 5, only the message of Progressing says so. The next rollout could otherwise not roll back.
func recordCompleteRollouts(ctx context.Context, c Cluster) error {
	const (
		suffix     = " after a complete rollout"
		completion = "muster.io/Rollout"
	)
	return c.rewrite(ctx, "deployments.apps", "", suffix, inObject(func(d *appsv1.Deployment) bool {
		conditions := d.Status.Conditions
		pause := slices.IndexFunc(conditions, func(c appsv1.DeploymentCondition) bool {
			return c.Type == appsv1.DeploymentProgressing && strings.HasSuffix(c.Message, suffix)
		})
		isRecorded := slices.ContainsFunc(conditions, func(c appsv1.DeploymentCondition) bool { return c.Type == completion })
		if pause < 0 || isRecorded {
			return false
		}
		at := conditions[pause].LastUpdateTime // The condition applies only while it has this time.
		d.Status.Conditions = append(conditions, appsv1.DeploymentCondition{
			Type: completion, Status: corev1.ConditionFalse, Reason: "Succeeded", Message: "The rollout is complete.",
			LastUpdateTime: at, LastTransitionTime: at,
		})
		return true
	}))
}
