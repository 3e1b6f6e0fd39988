package admission

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

// Convert converts an object to another version. If that needs a conversion webhook whose result is not
// cached, the error is an ExternalCall.
func (m *CallCache) Convert(to *registry.Kind, obj registry.Object) (registry.Object, error) {
	if to.Conversion == nil || obj.GetObjectKind().GroupVersionKind() == to.GVK {
		return obj, nil
	}
	if obj.GetName() == "" && obj.GetGenerateName() == "" && obj.GetUID() == "" {
		return to.New(), nil // The object is empty, like the base of a create.
	}
	if to.Conversion.Local {
		done, err := ConvertAll(context.Background(), to, []registry.Object{obj})
		if err != nil {
			return nil, err
		}
		return done[0], nil
	}
	key, err := conversionKeyOf(to, obj)
	if err != nil {
		return nil, err
	}
	known, ok := m.Get(key)
	if !ok {
		return nil, &conversion{to: to, obj: obj, cache: m, key: key}
	}
	got := known.(*conversion)
	if got.err != nil {
		return nil, got.err
	}
	// A webhook may change only labels and annotations. Other metadata may have changed since the call.
	out := got.result.DeepCopyObject().(registry.Object)
	labels, annotations := out.GetLabels(), out.GetAnnotations()
	meta := obj.(metav1.ObjectMetaAccessor).GetObjectMeta().(*metav1.ObjectMeta)
	meta.DeepCopyInto(out.(metav1.ObjectMetaAccessor).GetObjectMeta().(*metav1.ObjectMeta))
	out.SetLabels(maps.Clone(labels))
	out.SetAnnotations(maps.Clone(annotations))
	return out, nil
}

// conversion is an ExternalCall to a conversion webhook, and later its result.
type conversion struct {
	to    *registry.Kind
	obj   registry.Object
	cache *CallCache
	key   conversionKey

	result registry.Object
	err    error
}

// conversionKey identifies the object and the target version of a conversion.
type conversionKey struct {
	from, to schema.GroupVersionKind
	seen     [sha256.Size]byte
}

// conversionKeyOf returns the cache key of a conversion. It ignores the fields that the server sets again in
// each plan.
func conversionKeyOf(to *registry.Kind, obj registry.Object) (conversionKey, error) {
	fields, version := obj.GetManagedFields(), obj.GetResourceVersion()
	obj.SetManagedFields(nil)
	obj.SetResourceVersion("")
	value, err := obj.Marshal()
	obj.SetManagedFields(fields)
	obj.SetResourceVersion(version)
	if err != nil {
		return conversionKey{}, fmt.Errorf("encode %s %q: %w", to.Resource, obj.GetName(), err)
	}
	return conversionKey{obj.GetObjectKind().GroupVersionKind(), to.GVK, sha256.Sum256(value)}, nil
}

// Error implements error.
func (c *conversion) Error() string {
	return fmt.Sprintf("%s %q has not been converted to %s yet", c.to.Resource, c.obj.GetName(), c.to.GVK.GroupVersion())
}

// Do implements ExternalCall.
func (c *conversion) Do(ctx context.Context) {
	done, err := ConvertAll(ctx, c.to, []registry.Object{c.obj})
	if err == nil {
		c.result = done[0]
	}
	c.err = err
	c.cache.Put(c.key, c)
}

// maxConversionBatch limits the objects in one webhook call.
const maxConversionBatch = 500

// ConvertEach converts several objects, and returns at most one ExternalCall for all of them.
func (m *CallCache) ConvertEach(to *registry.Kind, objects []registry.Object) ([]registry.Object, error) {
	out := make([]registry.Object, len(objects))
	var open conversions
	for i, obj := range objects {
		var err error
		call := (*conversion)(nil)
		if out[i], err = m.Convert(to, obj); errors.As(err, &call) {
			open = append(open, call)
		} else if err != nil {
			return nil, err
		}
	}
	if len(open) > 0 {
		return nil, open
	}
	return out, nil
}

// conversions converts several objects to one version.
type conversions []*conversion

// Error implements error.
func (c conversions) Error() string { return c[0].Error() }

// Do implements ExternalCall.
func (c conversions) Do(ctx context.Context) {
	for some := range slices.Chunk(c, maxConversionBatch) {
		objects := make([]registry.Object, len(some))
		for i, one := range some {
			objects[i] = one.obj
		}
		done, err := ConvertAll(ctx, some[0].to, objects)
		for i, one := range some {
			one.err = err
			if err == nil {
				one.result = done[i]
			}
			one.cache.Put(one.key, one)
		}
	}
}

// ConvertAll converts objects to another version, and blocks until the webhook responds. It returns API
// errors.
func ConvertAll(ctx context.Context, to *registry.Kind, objects []registry.Object) ([]registry.Object, error) {
	out, err := to.Conversion.Convert(ctx, to, objects)
	if err == nil && len(out) != len(objects) {
		err = fmt.Errorf("the conversion to %s returned %d objects, expected %d", to.GVK, len(out), len(objects))
	}
	known := apierrors.APIStatus(nil)
	switch {
	case err == nil:
		return out, nil
	case errors.Is(err, context.Canceled), errors.As(err, &known):
		return nil, err
	case errors.Is(err, context.DeadlineExceeded) && ctx.Err() != nil:
		return nil, apierrors.NewTimeoutError(err.Error(), 0)
	}
	// Kubernetes returns this error with its message and without a reason.
	return nil, &apierrors.StatusError{ErrStatus: metav1.Status{
		Status: metav1.StatusFailure, Code: http.StatusInternalServerError, Reason: metav1.StatusReasonUnknown, Message: err.Error(),
	}}
}
