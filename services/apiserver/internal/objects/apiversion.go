package objects

import (
	"cmp"
	"context"
	"fmt"

	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

// Some kinds are served in several versions. A change is converted to the stored version,
// planned, and its outcome is converted back. Reads are converted when they are decoded or
// encoded.

// stored returns the target in the storage version.
func (t Target) stored() Target {
	if v := t.Kind.Stored; v != nil {
		t.seen, t.Kind = t.Kind, v.Kind
	}
	return t
}

// requested returns the kind in the client's version.
func (t Target) requested() *registry.Kind { return cmp.Or(t.seen, t.Kind) }

// hasOwnObject reports whether the target is a subresource with its own object type, such as scale.
func (t Target) hasOwnObject() bool {
	if t.Subresource == "" {
		return false
	}
	sub, ok := t.Kind.Subresource(t.Subresource)
	return !ok || sub.NewObject != nil
}

// asSeen adapts a change in the client's version to the stored object.
func (t Target) asSeen(change func(registry.Object) (registry.Object, error)) func(registry.Object) (registry.Object, error) {
	if t.Kind.Stored == nil || t.hasOwnObject() {
		return change
	}
	return func(old registry.Object) (registry.Object, error) {
		obj, err := change(t.Kind.FromStored(old))
		if err != nil {
			return nil, err
		}
		return t.Kind.ToStored(obj), nil
	}
}

// checkNew validates a new object by the rules of the client's version. t is the stored target.
func (t Target) checkNew(obj registry.Object) error {
	if t.seen != nil && t.seen.Stored.ValidateCreate != nil {
		if errs := t.seen.Stored.ValidateCreate(obj); len(errs) > 0 {
			return invalid(t.seen, obj.GetName(), errs)
		}
	}
	return nil
}

// checkChanged is checkNew for a changed object.
func (t Target) checkChanged(obj, old registry.Object) error {
	if t.seen != nil && t.seen.Stored.ValidateUpdate != nil {
		if errs := t.seen.Stored.ValidateUpdate(obj, old); len(errs) > 0 {
			return invalid(t.seen, obj.GetName(), errs)
		}
	}
	return nil
}

// seenAs converts the outcome of a step to the kind's version, and records the client as its author. It skips
// the step if the client has gone.
func seenAs(ctx context.Context, k *registry.Kind, st step) step {
	return func(p *plan) (Outcome, error) {
		if ctx.Err() != nil {
			return Outcome{}, unavailable(context.Cause(ctx))
		}
		Attribute(ctx, &p.Draft)
		out, err := st(p)
		if err != nil {
			return out, err
		}
		out.planned, out.seen, out.memory = out.Object, k, memoryOf(ctx)
		out.Object, err = out.inClientVersion(out.planned)
		return out, err
	}
}

// encodeProtobuf converts and encodes the object. It panics on a value that does not decode, which this
// server cannot have written.
func (s Stored) encodeProtobuf() []byte {
	obj, err := s.Decode()
	if err != nil {
		panic(err)
	}
	value, err := obj.Marshal()
	if err != nil {
		panic(fmt.Errorf("encode %s %q: %w", s.GVK.Kind, obj.GetName(), err))
	}
	return value
}
