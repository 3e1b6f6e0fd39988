package setrollout

import (
	"context"
	"errors"
	"fmt"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/rollout"
	"github.com/musterhq/muster/internal/text/clip"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/controller"
	"github.com/musterhq/muster/services/controllermanager/internal/history"
	"github.com/musterhq/muster/services/controllermanager/internal/lookup"
	"github.com/musterhq/muster/services/controllermanager/internal/phases"
	"github.com/musterhq/muster/services/controllermanager/internal/podcontrol"
	"github.com/musterhq/muster/services/controllermanager/internal/verdict"
	"github.com/musterhq/muster/services/controllermanager/internal/volumes"
)

// Manager reads and writes the rollouts of one kind of set.
type Manager struct {
	Kind   string
	Client *sdk.Client
	Events podcontrol.Recorder
	// Measurer evaluates queries. It may be nil.
	Measurer *verdict.Measurer
	// Hold returns why some of the pods must not be replaced, or "".
	Hold    func([]*corev1.Pod) string
	budgets lookup.ByNamespace[*policyv1.PodDisruptionBudget]
}

// NewManager returns the Manager of a kind. Call it before the caches run.
func NewManager(kind string, client *sdk.Client, caches *controller.Caches, events podcontrol.Recorder) Manager {
	budgets := lookup.Namespaces[*policyv1.PodDisruptionBudget](caches)
	return Manager{
		Kind:    kind,
		Client:  client,
		Events:  events,
		Hold:    volumes.NewHolds(caches).Reason,
		budgets: budgets,
	}
}

// Begin returns the set's rollout, or nil if the set has no valid annotation. Only a set that has one pays for
// census. Begin may replace revisions in past with later versions.
func (m *Manager) Begin(
	ctx context.Context, set sdk.Object, past *history.Plan, pods []*corev1.Pod, now time.Time, census func() Census,
) (*Rollout, error) {
	policy, invalid := rollout.Parse(m.Kind, set.GetAnnotations())
	if len(invalid) > 0 {
		m.Events.Event(set, corev1.EventTypeWarning, "InvalidRolloutAnnotation", "Rollouts are not checked: %v", invalid.ToAggregate())
	}
	if policy == nil {
		return nil, nil
	}
	if err := m.refresh(ctx, past); err != nil {
		return nil, err
	}
	return Decide(Observed{
		Policy:  policy,
		Request: rollout.RequestOf(set),
		History: past,
		Census:  census(),
		Hold:    m.Hold(pods),
		Now:     now,
		Budgets: m.budgets.In(set.GetNamespace()),
		Elected: m.Measurer.Began(),
		Query: func() []rollout.Result {
			return verdict.Query(policy.Checks, m.Measurer.Measure(set.GetNamespace(), "", policy.Checks))
		},
	})
}

// refresh reads an unfinished rollout from the API server. The cache may lack the verdict, and the pods that caused
// it may be gone, so the rollout would continue.
func (m *Manager) refresh(ctx context.Context, past *history.Plan) error {
	if s := stateOf(past.Current); s != nil && s.Phase.Final() {
		return nil
	}
	current, err := m.read(ctx, past.Current)
	if err != nil {
		return err
	}
	past.Current = current
	if stateOf(current) != nil || len(past.Old) == 0 {
		return nil
	}
	// A new rollout takes its stable revision from the previous rollout.
	last := &past.Old[len(past.Old)-1]
	*last, err = m.read(ctx, *last)
	return err
}

func (m *Manager) read(ctx context.Context, cached *appsv1.ControllerRevision) (*appsv1.ControllerRevision, error) {
	revision, err := sdk.Get[*appsv1.ControllerRevision](ctx, m.Client, cached.Namespace, cached.Name)
	if err != nil {
		return nil, fmt.Errorf("read rollout state of revision %s/%s: %w", cached.Namespace, cached.Name, err)
	}
	return revision, nil
}

// Store writes the rollout's state to the current revision, and then records its events. Call it before changing
// any pod, and change none if it fails. Without a rollout, it removes a state that has not succeeded, which would
// otherwise take effect again when the annotation returns.
func (m *Manager) Store(ctx context.Context, set sdk.Object, past *history.Plan, r *Rollout) error {
	current := past.Current
	if isStored(r, rollout.StateOf(current)) {
		return nil
	}
	next := current.DeepCopy()
	delete(next.Annotations, rollout.StateAnnotation)
	if r != nil {
		metav1.SetMetaDataAnnotation(&next.ObjectMeta, rollout.StateAnnotation, r.State.String())
	}
	stored, err := sdk.Update(ctx, m.Client, next)
	if err != nil {
		return fmt.Errorf("store rollout state of revision %s/%s: %w", current.Namespace, current.Name, err)
	}
	past.Current = stored
	if r != nil {
		for _, e := range r.Events {
			m.Events.Event(set, e.Type, e.Reason, "%s", e.Message)
		}
		r.Events = nil
	}
	return nil
}

// isStored reports whether Store has nothing to write. Both arguments may be nil.
func isStored(r *Rollout, stored *rollout.State) bool {
	if r == nil {
		return stored == nil || stored.Proven()
	}
	return stored != nil && stored.String() == r.State.String()
}

// Acted records whether the API server rejected the changes to the set's pods, and returns acted, their error.
// Rejected pods do not exist, so no other check sees them.
func (m *Manager) Acted(ctx context.Context, set sdk.Object, past *history.Plan, r *Rollout, acted error) error {
	if r == nil || !r.Checked() || r.State.Phase.Final() {
		return acted
	}
	s := r.State
	cause := rejectionCause(acted)
	switch {
	case acted == nil:
		s.Rejection = ""
		s.RejectionCause = ""
		s.RejectedSince = metav1.Time{}
	case s.Rejection == "" && cause != "":
		s.Rejection = clip.Bytes(sdk.Reason(acted), phases.MaxQuotedBytes)
		s.RejectionCause = cause
		s.RejectedSince = r.Stamp()
	}
	return errors.Join(acted, m.Store(ctx, set, past, r))
}

// rejectionCause classifies an error, which may be nil. As in Kubernetes, only the message distinguishes an exceeded
// quota from other Forbidden errors.
func rejectionCause(err error) rollout.RejectionCause {
	rejected := apierrors.IsForbidden(err) || apierrors.IsInvalid(err) || apierrors.IsBadRequest(err)
	if !rejected {
		return ""
	}
	return rollout.RejectionCauseOf(sdk.Reason(err))
}
