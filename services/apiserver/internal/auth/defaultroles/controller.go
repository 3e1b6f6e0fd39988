package defaultroles

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/musterhq/muster/internal/process/tick"
	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

const clusterRoles = "clusterroles." + rbacv1.GroupName

// leaderPollInterval is how often a server checks whether it has become the leader.
const leaderPollInterval = 2 * time.Second

// Config is what New needs.
type Config struct {
	Objects *objects.Service
	Store   *state.Store
	// Name of this server.
	Name string
	// Leading reports whether this server is the leader; nil means always. It does not block. Only the leader
	// writes, so that servers of different versions do not undo each other's changes.
	Leading func() bool
	Logger  *slog.Logger
}

// Controller reconciles the default roles and aggregates ClusterRoles. Unlike Kubernetes' controller it runs
// in the server, so that no other component needs the escalate permission.
type Controller struct {
	config Config
	logger *slog.Logger

	ensured bool // since this server started; used only by Ensure

	// aggregating is the lock of aggregateRoles. It is held across writes, so it is a channel: a waiter can
	// be cancelled, and does not stop virtual time in tests.
	aggregating    chan struct{}
	aggregatedMark state.Mark // the ClusterRoles when aggregation was last complete
}

// New returns a Controller.
func New(config Config) (*Controller, error) {
	if config.Objects == nil || config.Store == nil || config.Logger == nil {
		return nil, errors.New("new default roles controller: objects, store and logger are required")
	}
	return &Controller{config: config, logger: config.Logger.With("component", "roles"), aggregating: make(chan struct{}, 1)}, nil
}

func (c *Controller) leading() bool { return c.config.Leading == nil || c.config.Leading() }

// Ensure reconciles the default roles and bindings, once per process and only on the leader.
func (c *Controller) Ensure(ctx context.Context) error {
	if c.ensured || !c.leading() {
		return nil
	}
	wanted, err := Defaults()
	if err != nil {
		return err
	}
	var changes []objects.Change
	for _, obj := range wanted {
		change, err := c.change(obj)
		if err != nil {
			return err
		}
		if change != nil {
			changes = append(changes, *change)
		}
	}
	if len(changes) > 0 {
		if _, err := c.config.Objects.Transact(access.AsServer(ctx, c.config.Name, ""), changes, false); err != nil {
			return fmt.Errorf("store default roles: %w", err)
		}
	}
	c.ensured = true
	return c.aggregateRoles(ctx)
}

// change returns the change that reconciles the object, or nil.
func (c *Controller) change(wanted registry.Object) (*objects.Change, error) {
	t, err := c.target(wanted)
	if err != nil {
		return nil, err
	}
	e, ok := c.config.Store.View().Get(state.Key{Resource: t.Kind.StoreResource(), Namespace: t.Namespace, Name: t.Name})
	if !ok {
		t.Name = ""
		return &objects.Change{Target: t, Create: wanted}, nil
	}
	found := t.Kind.New()
	if err := found.Unmarshal(e.Value()); err != nil {
		return nil, fmt.Errorf("read %s %q: %w", t.Kind.Resource, t.Name, err)
	}
	found.SetResourceVersion(fmt.Sprint(e.ModRevision))
	if obj := Reconcile(found, wanted); obj != nil {
		return &objects.Change{Target: t, Update: obj}, nil
	}
	return nil, nil
}

func (c *Controller) target(obj registry.Object) (objects.Target, error) {
	kinds := map[string]string{
		"*v1.Role": "Role", "*v1.RoleBinding": "RoleBinding",
		"*v1.ClusterRole": "ClusterRole", "*v1.ClusterRoleBinding": "ClusterRoleBinding",
	}
	gvk := schema.GroupVersion{Group: rbacv1.GroupName, Version: "v1"}.WithKind(kinds[fmt.Sprintf("%T", obj)])
	kind, ok := c.config.Objects.Kinds().ByKind(gvk)
	if !ok {
		return objects.Target{}, fmt.Errorf("kind %s is not served", gvk)
	}
	return objects.Target{Kind: kind, Namespace: obj.GetNamespace(), Name: obj.GetName()}, nil
}

// Run aggregates ClusterRoles as they change, until ctx ends.
func (c *Controller) Run(ctx context.Context) error {
	for ctx.Err() == nil {
		view := c.config.Store.View()
		if c.leading() {
			if err := c.aggregateRoles(ctx); err != nil && ctx.Err() == nil {
				c.logger.Debug("ClusterRole aggregation failed; retrying", "error", err)
			}
		}
		c.wait(ctx, view)
	}
	return nil
}

// wait returns when a ClusterRole has changed since the view, or when it is time to check leadership.
func (c *Controller) wait(ctx context.Context, view state.View) {
	ctx, cancel := context.WithTimeout(ctx, tick.Until(leaderPollInterval))
	defer cancel()
	c.config.Store.WaitChange(ctx, clusterRoles, view.Revision())
}

// aggregateRoles updates the rules of aggregated ClusterRoles until none is out of date.
func (c *Controller) aggregateRoles(ctx context.Context) error {
	select {
	case c.aggregating <- struct{}{}:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	defer func() { <-c.aggregating }()
	for {
		view := c.config.Store.View()
		mark := view.Mark(clusterRoles, "")
		if mark == c.aggregatedMark {
			return nil
		}
		changed := Aggregate(stored(view))
		if len(changed) == 0 {
			c.aggregatedMark = mark
			return nil
		}
		var changes []objects.Change
		for _, role := range changed {
			t, err := c.target(role)
			if err != nil {
				return err
			}
			changes = append(changes, objects.Change{Target: t, Update: role})
		}
		_, err := c.config.Objects.Transact(access.AsServer(ctx, c.config.Name, "clusterrole-aggregation-controller"), changes, false)
		if err != nil && !apierrors.IsConflict(err) && !apierrors.IsNotFound(err) {
			return fmt.Errorf("aggregate ClusterRoles: %w", err)
		}
	}
}

func stored(view state.View) []*rbacv1.ClusterRole {
	var all []*rbacv1.ClusterRole
	for e := range view.List(clusterRoles, "") {
		role := new(rbacv1.ClusterRole)
		if role.Unmarshal(e.Value()) == nil {
			role.ResourceVersion = fmt.Sprint(e.ModRevision)
			all = append(all, role)
		}
	}
	return all
}
