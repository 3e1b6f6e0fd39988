package bootstrap

import (
	"bytes"
	"context"
	"fmt"
	"maps"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

type objectKey struct{ resource, namespace, name string }

// write is the last successful put of an object.
type write struct {
	desired  []byte
	revision uint64
}

// put creates or updates an object. It does nothing if both the desired and the stored object are unchanged
// since the last call, because even a no-op update runs admission and validation.
func (c *Controller) put(ctx context.Context, obj registry.Object) error {
	t, err := c.target(obj)
	if err != nil {
		return err
	}
	desired, err := obj.Marshal()
	if err != nil {
		return err
	}
	key := objectKey{t.Kind.Resource, t.Namespace, t.Name}
	if last := c.written[key]; bytes.Equal(last.desired, desired) {
		if stored, err := c.config.Objects.Get(ctx, t, "0"); err == nil && stored.Revision == last.revision {
			return nil
		}
	}
	stored, err := c.config.Objects.Update(ctx, t, obj, false)
	if apierrors.IsNotFound(err) {
		stored, err = c.config.Objects.Create(ctx, objects.Target{Kind: t.Kind, Namespace: t.Namespace}, obj, false)
	}
	if err != nil {
		return fmt.Errorf("write %s %s/%s: %w", t.Kind.Resource, t.Namespace, t.Name, err)
	}
	c.written[key] = write{desired, stored.Revision}
	return nil
}

// ensure creates a missing object, or adds missing labels to an existing one.
func (c *Controller) ensure(ctx context.Context, obj registry.Object) error {
	t, err := c.target(obj)
	if err != nil {
		return err
	}
	if stored, err := c.config.Objects.Get(ctx, t, "0"); err == nil {
		return c.label(ctx, t, stored, obj.GetLabels())
	}
	if _, err = c.config.Objects.Create(ctx, objects.Target{Kind: t.Kind, Namespace: t.Namespace}, obj, false); apierrors.IsAlreadyExists(err) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("create %s %s/%s: %w", t.Kind.Resource, t.Namespace, t.Name, err)
	}
	return nil
}

func (c *Controller) label(ctx context.Context, t objects.Target, stored objects.Stored, labels map[string]string) error {
	if len(labels) == 0 {
		return nil
	}
	has, err := stored.Decode()
	if err != nil {
		return err
	}
	all := maps.Clone(has.GetLabels())
	if all == nil {
		all = map[string]string{}
	}
	maps.Copy(all, labels)
	if maps.Equal(all, has.GetLabels()) {
		return nil
	}
	has.SetLabels(all)
	if _, err := c.config.Objects.Update(ctx, t, has, false); err != nil && !apierrors.IsConflict(err) {
		return fmt.Errorf("label %s %s/%s: %w", t.Kind.Resource, t.Namespace, t.Name, err)
	}
	return nil
}

func (c *Controller) target(obj registry.Object) (objects.Target, error) {
	kind, ok := c.config.Objects.Kinds().Of(obj)
	if !ok {
		return objects.Target{}, fmt.Errorf("bootstrap: %T is not served", obj)
	}
	return objects.Target{Kind: kind, Namespace: obj.GetNamespace(), Name: obj.GetName()}, nil
}
