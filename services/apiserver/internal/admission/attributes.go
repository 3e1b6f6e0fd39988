package admission

import (
	"cmp"
	"reflect"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	k8s "k8s.io/apiserver/pkg/admission"
	"k8s.io/apiserver/pkg/authentication/user"

	accessv1 "github.com/musterhq/muster/proto/muster/access/v1"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

// Attributes returns the request in the form that Kubernetes' packages use. The result is cached and points
// to the request's objects, so it reflects mutations.
func (r *Request) Attributes() k8s.Attributes {
	if r.attributes != nil {
		return r.attributes
	}
	seen := r.seen()
	namespace := r.Namespace
	if seen.GVR() == namespaces {
		namespace = r.Name
	}
	var old runtime.Object // avoids a typed nil
	if r.Old != nil {
		old = r.Old
	}
	r.attributes = k8s.NewAttributesRecord(r.object(), old, gvkOf(seen, r.Subresource), namespace, r.Name, seen.GVR(), r.Subresource,
		k8s.Operation(r.Operation), r.Options, r.DryRun, r.requester())
	return r.attributes
}

// requester returns the user under the name that Kubernetes would show, which is the name that policies
// exempt.
func (r *Request) requester() user.Info {
	u := r.User.Presented()
	if u.By == nil && u.Role() == accessv1.Role_ROLE_SERVER {
		u.Name, u.Groups = user.APIServerUser, append([]string{user.AllAuthenticated, user.SystemPrivilegedGroup}, u.Groups...)
	}
	return &user.DefaultInfo{Name: u.Name, UID: u.UID, Groups: u.Groups, Extra: u.Extra}
}

// SetGeneratedName sets the request's name from its new object, if the client sent none. Mutating admission
// runs before the name is generated, and validating admission after.
func (r *Request) SetGeneratedName() {
	if r.Name == "" {
		r.Name, r.attributes = r.Object.GetName(), nil
	}
}

var namespaces = schema.GroupVersionResource{Version: "v1", Resource: "namespaces"}

// seen is the kind in the version that the client uses.
func (r *Request) seen() *registry.Kind {
	return cmp.Or(r.RequestKind, r.Kind)
}

// gvkOf returns the type of a request's objects.
func gvkOf(k *registry.Kind, subresource string) schema.GroupVersionKind {
	if sub, ok := k.Subresource(subresource); ok {
		return sub.GVK
	}
	return k.GVK
}

// object returns the request's object, or nil for a deletion.
func (r *Request) object() runtime.Object {
	if r.Object != nil {
		return r.Object
	}
	return r.Stream
}

// Equivalents returns the versions in which the request's resource is served, starting with the client's.
func (r *Request) Equivalents() []*registry.Kind {
	first := r.seen()
	out := []*registry.Kind{first}
	for _, k := range r.Kinds.Versions(first) {
		if k.GVK != first.GVK {
			out = append(out, k)
		}
	}
	return out
}

// As returns the request with its objects converted to k. The objects must not be modified.
func (r *Request) As(k *registry.Kind) *k8s.VersionedAttributes {
	out := &k8s.VersionedAttributes{Attributes: r.Attributes(), VersionedKind: gvkOf(k, r.Subresource)}
	if r.Object != nil {
		out.VersionedObject.Set(r.as(k, r.Object))
	}
	if r.Stream != nil {
		r.Stream.GetObjectKind().SetGroupVersionKind(out.VersionedKind)
		out.VersionedObject.Set(r.Stream)
	}
	if r.Old != nil {
		out.VersionedOldObject.Set(r.as(k, r.Old))
	}
	return out
}

// as converts an object to k and sets its type. Objects of subresources such as scale have only one version.
func (r *Request) as(k *registry.Kind, obj registry.Object) registry.Object {
	if r.whole() {
		if converted, err := r.CallCache.Convert(k, obj); err == nil { // Convertible has cached the result.
			obj = converted
		}
		obj = k.FromStored(obj)
	}
	obj.GetObjectKind().SetGroupVersionKind(gvkOf(k, r.Subresource))
	return obj
}

// whole reports whether the request holds objects of the kind, and not of a subresource's type.
func (r *Request) whole() bool {
	sub, ok := r.Kind.Subresource(r.Subresource)
	return r.Subresource == "" || (ok && sub.NewObject == nil && !sub.Stream)
}

// Convertible returns an ExternalCall if the objects still need a webhook to convert them to k. Call it
// before As, and again after the object changes.
func (r *Request) Convertible(k *registry.Kind) error {
	if k.Conversion == nil || !r.whole() {
		return nil
	}
	for _, obj := range []registry.Object{r.Object, r.Old} {
		if obj != nil {
			if _, err := r.CallCache.Convert(k, obj); err != nil {
				return err
			}
		}
	}
	return nil
}

// Replace replaces the request's object with a hook's result, which is in version k, and requests the
// reinvocation of plugins and hooks. If the result needs a conversion webhook, Replace first returns an
// ExternalCall.
func (r *Request) Replace(k *registry.Kind, changed registry.Object) error {
	if r.whole() {
		var err error
		if changed, err = r.CallCache.Convert(r.Kind, k.ToStored(changed)); err != nil {
			return err
		}
	}
	if r.Operation != Create { // A new object gets its system fields after mutating admission.
		registry.KeepServerFields(changed, r.Object)
	}
	reflect.ValueOf(r.Object).Elem().Set(reflect.ValueOf(changed).Elem())
	if r.whole() && r.Kind.Default != nil {
		r.Kind.Default(r.Object)
	}
	r.Attributes().GetReinvocationContext().SetShouldReinvoke()
	return nil
}
