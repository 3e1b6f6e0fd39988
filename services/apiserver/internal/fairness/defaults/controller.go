// Package defaults reconciles Kubernetes' default FlowSchemas and PriorityLevelConfigurations, and maintains
// the Dangling condition of every FlowSchema.
package defaults

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	flowcontrolv1 "k8s.io/api/flowcontrol/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/internal/process/tick"
	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

const (
	flowSchemas    = "flowschemas." + flowcontrolv1.GroupName
	priorityLevels = "prioritylevelconfigurations." + flowcontrolv1.GroupName

	// pollInterval is how often a server checks its leadership and the priority levels.
	pollInterval = 2 * time.Second
)

// Config is what New needs.
type Config struct {
	Objects *objects.Service
	Store   *state.Store
	// Name of this server.
	Name string
	// Leading reports whether this server is the leader, which alone writes. It does not block.
	Leading func() bool
	Logger  *slog.Logger
}

// Controller reconciles the default objects.
type Controller struct {
	config Config

	// running is the lock of Reconcile. It is held across writes, so it is a channel: a waiter can be
	// cancelled, and does not stop virtual time in tests.
	running chan struct{}
	done    *[2]state.Mark // the state when nothing last needed a change; nil before that
}

// New returns a Controller.
func New(config Config) (*Controller, error) {
	if config.Objects == nil || config.Store == nil || config.Leading == nil || config.Logger == nil {
		return nil, errors.New("new default flow schemas: objects, store, leading and logger are required")
	}
	config.Logger = config.Logger.With("component", "flowcontrol")
	return &Controller{config: config, running: make(chan struct{}, 1)}, nil
}

// Run reconciles the objects until ctx ends.
func (c *Controller) Run(ctx context.Context) error {
	for ctx.Err() == nil {
		view := c.config.Store.View()
		c.reconcileAndLog(ctx)
		c.wait(ctx, view)
	}
	return nil
}

// TryReconcile is Reconcile with a short timeout. A webhook may block the writes, and must not block the
// caller too.
func (c *Controller) TryReconcile(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, pollInterval)
	defer cancel()
	c.reconcileAndLog(ctx)
}

func (c *Controller) reconcileAndLog(ctx context.Context) {
	if err := c.Reconcile(ctx); err != nil {
		c.config.Logger.Debug("default FlowSchema reconciliation failed; retrying", "error", err)
	}
}

// wait returns when a FlowSchema has changed since the view, or within pollInterval.
func (c *Controller) wait(ctx context.Context, view state.View) {
	ctx, cancel := context.WithTimeout(ctx, tick.Until(pollInterval))
	defer cancel()
	c.config.Store.WaitChange(ctx, flowSchemas, view.Revision())
}

// Reconcile corrects the objects if this server is the leader. The next call sets the status of objects that
// it creates.
func (c *Controller) Reconcile(ctx context.Context) error {
	select {
	case c.running <- struct{}{}:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	defer func() { <-c.running }()
	view := c.config.Store.View()
	if !c.config.Leading() {
		return nil
	}
	marks := [2]state.Mark{view.Mark(flowSchemas, ""), view.Mark(priorityLevels, "")}
	if c.done != nil && marks == *c.done {
		return nil
	}
	schemas, err := read[flowcontrolv1.FlowSchema](view, flowSchemas)
	if err != nil {
		return err
	}
	levels, err := read[flowcontrolv1.PriorityLevelConfiguration](view, priorityLevels)
	if err != nil {
		return err
	}
	plans := planLevels(levels)
	for _, p := range plans {
		levels[p.object.GetName()] = nil
		if p.do == remove {
			delete(levels, p.object.GetName())
		}
	}
	plans = append(plans, planSchemas(schemas, levels)...)
	if len(plans) == 0 {
		c.done = &marks
		return nil
	}
	changes := make([]objects.Change, 0, len(plans))
	for _, p := range plans {
		kind, ok := c.config.Objects.Kinds().Of(p.object)
		if !ok {
			return fmt.Errorf("%T is not served", p.object)
		}
		changes = append(changes, p.change(kind))
	}
	return c.store(access.AsServer(ctx, c.config.Name, ""), changes)
}

// store writes the changes in as few transactions as admission allows. A rejected change does not block the
// others.
func (c *Controller) store(ctx context.Context, changes []objects.Change) error {
	_, err := c.config.Objects.Transact(ctx, changes, false)
	switch {
	case apierrors.IsConflict(err) || apierrors.IsNotFound(err) || apierrors.IsAlreadyExists(err):
		return nil // A concurrent write won, and the next pass sees it.
	case err == nil || len(changes) == 1 || ctx.Err() != nil:
		return err
	}
	half := len(changes) / 2
	return errors.Join(c.store(ctx, changes[:half]), c.store(ctx, changes[half:]))
}

// read returns the stored objects of a resource by name.
func read[T any, P interface {
	*T
	registry.Object
}](view state.View, resource string) (map[string]P, error) {
	out := map[string]P{}
	for e := range view.List(resource, "") {
		obj := P(new(T))
		if err := obj.Unmarshal(e.Value()); err != nil {
			return nil, fmt.Errorf("read %s %q: %w", resource, e.Key.Name, err)
		}
		obj.SetResourceVersion(fmt.Sprint(e.ModRevision))
		out[e.Key.Name] = obj
	}
	return out, nil
}
