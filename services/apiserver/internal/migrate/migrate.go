// Package migrate records what an existing cluster uses, just before a feature level makes a default stricter. The steps
// write only labels and annotations, which older versions store like any other metadata. A step therefore needs no
// marker: it can be repeated, and the level alone says whether the stricter default applies.
package migrate

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"strconv"

	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// Cluster is what the steps read and write.
type Cluster struct {
	Objects *objects.Service
	// View is the leader's state before the first step.
	View   state.View
	Logger *slog.Logger
}

// step prepares for one feature level. It must be idempotent.
type step struct {
	level uint32
	what  string
	run   func(context.Context, Cluster) error
}

// Run runs the steps of the levels above from, up to and including to. It writes as the user in ctx.
func Run(ctx context.Context, c Cluster, from, to uint32) error {
	for _, s := range steps() {
		if s.level <= from || s.level > to {
			continue
		}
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
