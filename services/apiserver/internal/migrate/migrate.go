// Package migrate brings the stored state of an older release up to date. No other package knows an old form of the
// replicated state, except that features/recovery/points finishes a restore that v0.5.0 has begun.
//
// ToFloor converts the forms of releases before level.Floor. BeforeRaise records what a cluster uses, just before a
// feature level makes a default stricter. Every step can be repeated, and writes only what the servers of the current
// level understand. The steps therefore need no marker: the feature level says whether they have run.
package migrate

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"strconv"

	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/internal/model/level"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// Cluster is what the steps read and write.
type Cluster struct {
	Objects *objects.Service
	Store   Store
	// View is the state before the first step.
	View state.View
	// UnreachableSeconds is the server's flag --default-unreachable-toleration-seconds, or nil.
	UnreachableSeconds *int64
	Logger             *slog.Logger
}

// step is one change to the state. It must be idempotent.
type step struct {
	what string
	run  func(context.Context, Cluster) error
}

// ToFloor converts the forms of releases before level.Floor, in a cluster that has reached that level. It does nothing
// above the floor, because BeforeRaise has then run the same steps. After an error, call it again with a new view.
func ToFloor(ctx context.Context, c Cluster) error {
	if c.View.Level() != level.Floor {
		return nil
	}
	return c.run(ctx, floorSteps())
}

// BeforeRaise prepares the state for a raise from its level to a higher one. It writes as the user in ctx.
func BeforeRaise(ctx context.Context, c Cluster, to uint32) error {
	for next := c.View.Level() + 1; next <= to; next++ {
		if err := c.run(ctx, stepsBefore(next)); err != nil {
			return err
		}
	}
	return nil
}

func (c Cluster) run(ctx context.Context, steps []step) error {
	for _, s := range steps {
		if err := s.run(ctx, c); err != nil {
			return fmt.Errorf("%s: %w", s.what, err)
		}
	}
	return nil
}

// decode returns an entry of the view as an object of its kind.
func decode(k *registry.Kind, e *state.Entry) (registry.Object, error) {
	obj := k.New()
	if err := obj.Unmarshal(e.Value()); err != nil {
		return nil, fmt.Errorf("decode %s %s/%s: %w", k.Resource, e.Key.Namespace, e.Key.Name, err)
	}
	return obj, nil
}

// set sets one of the "labels" or "annotations" of an entry's object. It fails if the object has changed since the view.
func (c Cluster) set(ctx context.Context, e *state.Entry, field, key, value string) error {
	k, ok := c.Objects.Kinds().ByStoreResource(e.Key.Resource)
	if !ok {
		return fmt.Errorf("%s are not served", e.Key.Resource)
	}
	target := objects.Target{Kind: k, Namespace: e.Key.Namespace, Name: e.Key.Name}
	return c.setAt(ctx, target, strconv.FormatUint(e.ModRevision, 10), field, key, value)
}

// setAt is like set for a version of an object that is newer than the view.
func (c Cluster) setAt(ctx context.Context, target objects.Target, version, field, key, value string) error {
	data, err := json.Marshal(map[string]any{"metadata": map[string]any{
		"resourceVersion": version,
		field:             map[string]string{key: value},
	}})
	if err != nil {
		return err
	}
	if _, err := c.Objects.Patch(ctx, target, objects.Patch{Type: types.MergePatchType, Data: data}, false); err != nil {
		return fmt.Errorf("set %s on %s %s: %w", key, target.Kind.Singular, target.Name, err)
	}
	return nil
}
