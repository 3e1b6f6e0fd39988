// Package stored reads and rewrites built-in objects in the state, without authorization, validation or admission.
package stored

import (
	"iter"
	"strconv"

	corev1 "k8s.io/api/core/v1"

	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/internal/auth/enrollment"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// message is a pointer to a built-in kind.
type message[T any] interface {
	*T
	Unmarshal([]byte) error
}

// Get returns an object of a built-in kind, or nil.
func Get[T any, P message[T]](view state.View, resource, namespace, name string) P {
	obj := P(new(T))
	e, ok := view.Get(state.Key{Resource: resource, Namespace: namespace, Name: name})
	if !ok || obj.Unmarshal(e.Value()) != nil {
		return nil
	}
	return obj
}

// List yields the objects of a built-in kind.
func List[T any, P message[T]](view state.View, resource, namespace string) iter.Seq[P] {
	return func(yield func(P) bool) {
		for e := range view.List(resource, namespace) {
			obj := P(new(T))
			if obj.Unmarshal(e.Value()) != nil {
				continue
			}
			if !yield(obj) {
				return
			}
		}
	}
}

// Revision returns the resource version of an object of a view.
func Revision(view state.View, resource string, obj registry.Object) string {
	e, _ := view.Get(state.Key{Resource: resource, Namespace: obj.GetNamespace(), Name: obj.GetName()})
	return strconv.FormatUint(e.ModRevision, 10)
}

// Rewrite returns the operation that stores a changed object of a view, without validation or admission. The
// object's indexed fields must be unchanged.
func Rewrite(view state.View, resource string, obj registry.Object) (*storev1.Operation, error) {
	e, _ := view.Get(state.Key{Resource: resource, Namespace: obj.GetNamespace(), Name: obj.GetName()})
	value, err := obj.Marshal()
	return &storev1.Operation{
		Key:          &storev1.Key{Resource: resource, Namespace: obj.GetNamespace(), Name: obj.GetName()},
		Action:       storev1.Action_ACTION_PUT,
		Precondition: storev1.Precondition_PRECONDITION_REVISION,
		Revision:     e.ModRevision,
		Value:        value,
		Index:        e.Index(),
	}, err
}

// Remove returns the operation that deletes an object of a view, regardless of its finalizers.
func Remove(view state.View, resource string, obj registry.Object) (*storev1.Operation, error) {
	op, err := Rewrite(view, resource, obj)
	op.Action = storev1.Action_ACTION_DELETE
	op.Value = nil
	op.Index = nil
	return op, err
}

// BoundVolume returns a PVC's volume, or nil. The PVC's owner chooses volumeName, but not the volume's claimRef.
func BoundVolume(view state.View, claim *corev1.PersistentVolumeClaim) *corev1.PersistentVolume {
	pv := Get[corev1.PersistentVolume](view, "persistentvolumes", "", claim.Spec.VolumeName)
	if pv == nil || pv.Spec.ClaimRef == nil || pv.Spec.ClaimRef.UID != claim.UID {
		return nil
	}
	return pv
}

// NodeOf returns the node with a hostname label, or nil.
func NodeOf(view state.View, host string) *corev1.Node {
	return Get[corev1.Node](view, "nodes", "", enrollment.HostOwner(view, host))
}
