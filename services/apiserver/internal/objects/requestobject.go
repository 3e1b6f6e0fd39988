package objects

import (
	"context"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/internal/bounded"
	"github.com/musterhq/muster/internal/process/account"
	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/services/apiserver/internal/endpoints/codec"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

// NewObject returns an empty object of the type that requests for the target carry.
func (t Target) NewObject() registry.Object {
	if sub, ok := t.Kind.Subresource(t.Subresource); ok && sub.NewObject != nil {
		return sub.NewObject()
	}
	return t.Kind.New()
}

// Decode decodes a request's object from Kubernetes' protobuf encoding.
// The control plane sends back stored objects, which may be older than the limits.
func (t Target) Decode(ctx context.Context, raw []byte) (registry.Object, error) {
	if err := checkRequestSize(raw); err != nil {
		return nil, err
	}
	obj := t.NewObject()
	if user, _ := access.UserFrom(ctx); !account.Exempt(user) {
		if err := codec.CheckRequest(bounded.Encoded{Object: obj, Value: raw, Headroom: t.Subresource != ""}); err != nil {
			return nil, err
		}
	}
	return t.unmarshal(raw, obj)
}

func (t Target) unmarshal(raw []byte, obj registry.Object) (registry.Object, error) {
	gvk := t.Kind.GVK
	if sub, ok := t.Kind.Subresource(t.Subresource); ok && sub.NewObject != nil {
		gvk = sub.GVK
	}
	if err := obj.Unmarshal(raw); err != nil {
		return nil, apierrors.NewBadRequest(fmt.Sprintf("%s cannot be decoded: %v", gvk.Kind, err))
	}
	obj.GetObjectKind().SetGroupVersionKind(gvk)
	return obj, nil
}

// requestObject is the object in a request. A change may be planned several times, and each plan modifies its
// own copy.
type requestObject struct {
	target          Target
	namespace, name string
	object          registry.Object // nil once it is taken
	raw             []byte          // the object's encoding, or nil if the object must be copied
}

func newRequestObject(t Target, obj registry.Object, raw []byte) *requestObject {
	return &requestObject{target: t, namespace: obj.GetNamespace(), name: obj.GetName(), object: obj, raw: raw}
}

// take returns a copy in the storage version.
func (s *requestObject) take() (registry.Object, error) {
	obj, err := s.takeAsSent()
	if err != nil || s.target.Kind.Stored == nil || s.target.hasOwnObject() {
		return obj, err
	}
	return s.target.Kind.ToStored(obj), nil
}

// takeAsSent returns a copy in the version that was sent. If the object was decoded from
// raw, the first plan gets it without copying, and later plans decode it again.
func (s *requestObject) takeAsSent() (registry.Object, error) {
	if s.raw == nil {
		return s.object.DeepCopyObject().(registry.Object), nil
	}
	if obj := s.object; obj != nil {
		s.object = nil
		return obj, nil
	}
	obj, err := s.target.unmarshal(s.raw, s.target.NewObject())
	if err != nil {
		return nil, err
	}
	obj.SetNamespace(s.namespace)
	obj.SetName(s.name)
	return obj, nil
}
