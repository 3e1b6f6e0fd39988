package rolloutclient

import (
	"context"
	"errors"
	"fmt"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/rollout"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/sdk"
)

// interval is the time between two reads. Two watches could show a new template with an old revision, while
// linearizable reads in order cannot.
const interval = 500 * time.Millisecond

// Client works on the rollout of one workload.
type Client struct {
	API    *sdk.Client
	Target Target
}

// Status returns the current status.
func (c Client) Status(ctx context.Context) (Status, error) {
	switch c.Target.Kind {
	case "DaemonSet":
		return read[*appsv1.ControllerRevision](ctx, c, func(w *appsv1.DaemonSet) *metav1.LabelSelector { return w.Spec.Selector })
	case "StatefulSet":
		return read[*appsv1.ControllerRevision](ctx, c, func(w *appsv1.StatefulSet) *metav1.LabelSelector { return w.Spec.Selector })
	}
	return read[*appsv1.ReplicaSet](ctx, c, func(w *appsv1.Deployment) *metav1.LabelSelector { return w.Spec.Selector })
}

func read[R, W sdk.Object](ctx context.Context, c Client, selectorOf func(W) *metav1.LabelSelector) (Status, error) {
	workload, err := sdk.Get[W](ctx, c.API, c.Target.Namespace, c.Target.Name)
	if err != nil {
		return Status{}, err
	}
	selector, err := metav1.LabelSelectorAsSelector(selectorOf(workload))
	if err != nil {
		return Status{}, fmt.Errorf("read the selector of %s: %w", c.Target, err)
	}
	var revisions []R
	options := sdk.ListOptions{Namespace: c.Target.Namespace, LabelSelector: selector.String()}
	for revision, err := range sdk.All[R](ctx, c.API, options) {
		if err != nil {
			return Status{}, err
		}
		revisions = append(revisions, revision)
	}
	return statusOf(c.Target, workload, rollout.Current(workload, revisions)), nil
}

// Follow polls the status and passes it to visit, until visit returns true or an error.
func (c Client) Follow(ctx context.Context, visit func(Status) (stop bool, err error)) error {
	for {
		s, err := c.Status(ctx)
		if err != nil {
			return err
		}
		stop, err := visit(s)
		if stop || err != nil {
			return err
		}
		if !wait.Sleep(ctx, interval) {
			return ctx.Err()
		}
	}
}

// Act requests an action, and returns the status once the controller has acted.
func (c Client) Act(ctx context.Context, action rollout.Action) (after Status, err error) {
	var before *Status
	var sent rollout.Request
	err = c.Follow(ctx, func(s Status) (bool, error) {
		after = s
		switch {
		case s.Phase == Pending:
			return false, nil
		case before == nil:
			if err := applicable(action, s); err != nil {
				return false, err
			}
			before = &s
		case s.RevisionName != before.RevisionName || s.State == nil:
			return false, fmt.Errorf("%s has changed in the meantime: check it with %s", s.Target, s.command("muster rollout status"))
		case acted(action, before.State, s.State):
			return true, nil
		case action != rollout.Retry && s.State.Attempt != before.State.Attempt:
			return false, errors.New("another client has retried the rollout in the meantime")
		default:
			if err := applicable(action, s); err != nil {
				return false, err
			}
		}
		// A request is for one step, so it is repeated if the step ends before the controller reads it.
		request := rollout.Request{Action: action, Position: s.State.Position(s.RevisionName)}
		if request == sent {
			return false, nil
		}
		sent = request
		return false, c.send(ctx, request)
	})
	return after, err
}

// applicable returns an error that explains why an action has nothing to act on, or nil.
func applicable(action rollout.Action, s Status) error {
	switch {
	case s.unchecked != "":
		return fmt.Errorf("%s has no checked rollouts, because %s", s.Target, s.unchecked)
	case s.Phase == Paused && (s.State == nil || action != rollout.Abort):
		return fmt.Errorf("%s is paused: run %s first", s.Target, s.command("kubectl rollout resume"))
	case s.State == nil, s.State.Stable == "", s.State.Stable == s.RevisionName:
		return fmt.Errorf("%s has no checked rollout: the first revision and a return to the stable revision skip the steps", s.Target)
	}
	phase := s.State.Phase
	switch {
	case phase == rollout.Succeeded:
		return fmt.Errorf("the rollout of revision %d of %s has already succeeded; to restore the previous template, run %s",
			s.Revision, s.Target, s.command("kubectl rollout undo"))
	case action == rollout.Retry && !phase.Final():
		return fmt.Errorf("the rollout of %s has not failed, so there is nothing to retry: follow it with %s",
			s.Target, s.command("muster rollout status"))
	case action == rollout.Retry, action == rollout.Abort && phase != rollout.RolledBack:
		return nil
	case phase == rollout.Promoting && s.State.Weight() != 100: // Only the time to switch back can be ended.
		return fmt.Errorf("the rollout of %s has no step left to promote: follow it with %s", s.Target, s.command("muster rollout status"))
	case phase == rollout.Promoting && s.State.Held():
		return s.Held()
	}
	return s.Err()
}

func acted(action rollout.Action, before, now *rollout.State) bool {
	beganPromotion := now.Phase == rollout.Promoting && before.Phase != rollout.Promoting
	promoted := beganPromotion || now.Phase == rollout.Succeeded
	switch action {
	case rollout.Abort:
		return now.Phase == rollout.RolledBack
	case rollout.Retry:
		return now.Attempt > before.Attempt
	case rollout.Promote:
		return promoted || now.Step > before.Step
	}
	return promoted
}

func (c Client) send(ctx context.Context, request rollout.Request) (err error) {
	annotations := map[string]string{rollout.RequestAnnotation: request.String()}
	patch := map[string]any{"metadata": map[string]any{"annotations": annotations}}
	manager := sdk.FieldManager("muster-rollout")
	t := c.Target
	switch t.Kind {
	case "DaemonSet":
		_, err = sdk.MergePatch[*appsv1.DaemonSet](ctx, c.API, t.Namespace, t.Name, "", patch, manager)
	case "StatefulSet":
		_, err = sdk.MergePatch[*appsv1.StatefulSet](ctx, c.API, t.Namespace, t.Name, "", patch, manager)
	default:
		_, err = sdk.MergePatch[*appsv1.Deployment](ctx, c.API, t.Namespace, t.Name, "", patch, manager)
	}
	return err
}
