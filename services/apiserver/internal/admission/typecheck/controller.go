package typecheck

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	admissionregistrationv1 "k8s.io/api/admissionregistration/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/internal/process/tick"
	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

const resource = "validatingadmissionpolicies." + admissionregistrationv1.GroupName

// leaderCheckInterval is how often a server checks whether it has become the leader.
const leaderCheckInterval = 2 * time.Second

// Config is what New needs.
type Config struct {
	Objects *objects.Service
	Store   *state.Store
	// Name of this server.
	Name string
	// Leading reports whether this server is the leader. Only the leader writes. It does not block.
	Leading func() bool
	Logger  *slog.Logger
}

// Controller updates the status of policies. It checks each generation once.
type Controller struct {
	config Config
	done   state.Mark // the policies that were all checked
}

// New returns a Controller.
func New(config Config) (*Controller, error) {
	if config.Objects == nil || config.Store == nil || config.Leading == nil || config.Logger == nil {
		return nil, errors.New("create type check controller: Objects, Store, Leading and Logger are required")
	}
	config.Logger = config.Logger.With("component", "typecheck")
	return &Controller{config: config}, nil
}

// Run checks policies as they change, until ctx ends.
func (k *Controller) Run(ctx context.Context) error {
	for ctx.Err() == nil {
		view := k.config.Store.View()
		if k.config.Leading() {
			k.sync(ctx, view)
		}
		k.wait(ctx, view)
	}
	return nil
}

// wait returns when a policy has changed since the view, or within leaderCheckInterval.
func (k *Controller) wait(ctx context.Context, view state.View) {
	ctx, cancel := context.WithTimeout(ctx, tick.Until(leaderCheckInterval))
	defer cancel()
	k.config.Store.WaitChange(ctx, resource, view.Revision())
}

func (k *Controller) sync(ctx context.Context, view state.View) {
	mark := view.Mark(resource, "")
	if mark == k.done {
		return
	}
	failed := false
	for e := range view.List(resource, "") {
		policy := &admissionregistrationv1.ValidatingAdmissionPolicy{}
		if err := policy.Unmarshal(e.Value()); err != nil || policy.Status.ObservedGeneration >= policy.Generation {
			continue
		}
		policy.ResourceVersion = fmt.Sprint(e.ModRevision)
		if err := k.check(ctx, policy); err != nil && !apierrors.IsConflict(err) && !apierrors.IsNotFound(err) && ctx.Err() == nil {
			failed = true
			k.config.Logger.Debug("policy type check failed; will retry", "policy", policy.Name, "error", err)
		}
	}
	if !failed {
		k.done = mark
	}
}

// check type-checks a policy and updates its status.
func (k *Controller) check(ctx context.Context, policy *admissionregistrationv1.ValidatingAdmissionPolicy) error {
	kinds := k.config.Objects.Kinds()
	warnings, err := Check(policy, kinds)
	if err != nil {
		return err
	}
	policy.Status.ObservedGeneration = policy.Generation
	policy.Status.TypeChecking = &admissionregistrationv1.TypeChecking{ExpressionWarnings: warnings}
	kind, ok := kinds.Of(policy)
	if !ok {
		return fmt.Errorf("%s are not served", resource)
	}
	ctx = access.AsServer(ctx, k.config.Name, "validatingadmissionpolicy-status-controller")
	_, err = k.config.Objects.Update(ctx, objects.Target{Kind: kind, Name: policy.Name, Subresource: "status"}, policy, false)
	return err
}
