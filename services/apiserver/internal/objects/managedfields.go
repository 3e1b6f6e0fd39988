package objects

import (
	"bytes"
	"context"
	"fmt"
	"slices"

	apivalidation "k8s.io/apimachinery/pkg/api/validation"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/musterhq/muster/services/apiserver/internal/admission"
	"github.com/musterhq/muster/services/apiserver/internal/fieldmanager"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/registry/validators"
)

// ownManager is the field manager of the server's own writes.
const ownManager = "muster-apiserver"

// SentOptions are the parameters of a write as the client sent them, which is how hooks see them.
type SentOptions struct{ FieldManager, FieldValidation string }

type writeOptions struct {
	manager string
	sent    SentOptions
}

type optionsKey struct{}

// WithManager returns a context whose writes are attributed to a field manager: the fieldManager parameter,
// or else the client's user agent.
func WithManager(ctx context.Context, name string) context.Context {
	return WithOptions(ctx, name, SentOptions{FieldManager: name})
}

// WithOptions is WithManager for a request whose parameters are known.
func WithOptions(ctx context.Context, manager string, sent SentOptions) context.Context {
	return context.WithValue(ctx, optionsKey{}, writeOptions{manager, sent})
}

func managerOf(ctx context.Context) string {
	if o, ok := ctx.Value(optionsKey{}).(writeOptions); ok {
		return o.manager
	}
	return ownManager
}

// change is an update of one object.
type change struct {
	verb string
	// seen is the kind in the version that the client uses.
	seen *registry.Kind
	// make returns the changed object and does not modify old. For a subresource other
	// than status, both are objects of the subresource, such as a Scale.
	make func(old registry.Object) (registry.Object, error)
	// managed says that make sets metadata.managedFields itself.
	managed bool
}

// uidError returns the error for an update whose UID differs from the stored object's. A full update was
// meant for an object that has since been replaced, which is a conflict. A patch tries to change the UID,
// which is immutable.
func (c change) uidError(t Target, uid, was types.UID) error {
	if c.verb == "update" {
		return conflict(t, fmt.Errorf(uidMismatch, uid, was))
	}
	return invalid(t.Kind, t.Name, field.ErrorList{field.Invalid(field.NewPath("metadata", "uid"), uid, apivalidation.FieldImmutableErrorMsg)})
}

// onlyTimestampsDiffer reports whether the only difference to the stored object is in the timestamps of
// metadata.managedFields. Such an update is not stored: the client changed nothing that the server accepts.
// value is obj encoded.
func onlyTimestampsDiffer(k *registry.Kind, obj registry.Object, value []byte, was Stored) bool {
	if len(obj.GetManagedFields()) == 0 || !bytes.Equal(afterMeta(value), afterMeta(was.Value)) {
		return false
	}
	meta, err := was.Meta()
	if err != nil || len(meta.ManagedFields) != len(obj.GetManagedFields()) {
		return false
	}
	entries := slices.Clone(obj.GetManagedFields())
	for i := range entries {
		entries[i].Time = meta.ManagedFields[i].Time
	}
	probe := obj.DeepCopyObject().(registry.Object)
	probe.SetManagedFields(entries)
	encoded, err := encode(k, probe)
	return err == nil && bytes.Equal(encoded, was.Value)
}

// afterMeta returns the part of an encoded object that follows its metadata.
func afterMeta(value []byte) []byte { return value[len(metadataPrefix(value)):] }

// track updates metadata.managedFields of obj, unless the change did so itself.
func (s *Service) track(ctx context.Context, p *plan, t Target, c change, obj, old registry.Object) error {
	if c.managed || t.hasOwnObject() {
		return nil
	}
	return s.updateManagedFields(ctx, p, c.seen, t.Subresource, old, obj)
}

// updateManagedFields makes the caller the manager of the fields that differ between old and obj.
func (s *Service) updateManagedFields(ctx context.Context, p *plan, k *registry.Kind, subresource string, old, obj registry.Object) error {
	if k.Conversion != nil {
		by := fieldmanager.Convert(memoryOf(ctx).Convert)
		if onlyMetadata(old, obj) {
			by = withAPIVersion // Metadata is the same in all versions.
		}
		err := s.fields.UpdateConverted(k, subresource, old, obj, managerOf(ctx), by)
		if admission.IsExternalCall(err) {
			return err
		}
		return nil // No write fails because of managed fields.
	}
	s.fields.Update(k, subresource, old, obj, managerOf(ctx), p.now)
	return nil
}

// onlyMetadata reports whether two custom resources differ only in their metadata.
func onlyMetadata(old, obj registry.Object) bool {
	now, ok := obj.(registry.Unstructured)
	if !ok || old == nil {
		return false
	}
	a, err := now.Content()
	if err != nil {
		return false
	}
	b, err := old.(registry.Unstructured).Content()
	delete(a, "metadata")
	delete(b, "metadata")
	return err == nil && validators.Equal(a, b)
}

// withAPIVersion returns a copy of a custom resource with another version and the same fields.
func withAPIVersion(to *registry.Kind, obj registry.Object) (registry.Object, error) {
	content, err := obj.(registry.Unstructured).Content()
	if err != nil {
		return nil, err
	}
	content = runtime.DeepCopyJSON(content)
	content["apiVersion"] = to.GVK.GroupVersion().String()
	out := to.New().(registry.Unstructured)
	_, err = out.SetContent(content, false)
	return out, err
}
