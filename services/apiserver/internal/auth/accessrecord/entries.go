package accessrecord

import (
	"iter"

	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

func entries(view state.View, resources ...string) iter.Seq[*state.Entry] {
	return func(yield func(*state.Entry) bool) {
		for _, resource := range resources {
			for e := range view.List(resource, "") {
				if !yield(e) {
					return
				}
			}
		}
	}
}

// objects yields the objects of built-in resources. In protobuf, a ClusterRoleBinding has the fields of a RoleBinding,
// and a Role has the first fields of a ClusterRole, so one type reads and writes both.
func objects[T any, P interface {
	*T
	Unmarshal([]byte) error
}](view state.View, resources ...string) iter.Seq2[*state.Entry, P] {
	return func(yield func(*state.Entry, P) bool) {
		for e := range entries(view, resources...) {
			object := P(new(T))
			if object.Unmarshal(e.Value()) == nil && !yield(e, object) {
				return
			}
		}
	}
}

// deletion fails if the entry has changed.
func deletion(e *state.Entry) *storev1.Operation {
	return &storev1.Operation{
		Key:    &storev1.Key{Resource: e.Key.Resource, Namespace: e.Key.Namespace, Name: e.Key.Name},
		Action: storev1.Action_ACTION_DELETE, Precondition: storev1.Precondition_PRECONDITION_REVISION, Revision: e.ModRevision,
	}
}

// update fails if the entry has changed.
func update(e *state.Entry, object interface{ Marshal() ([]byte, error) }) *storev1.Operation {
	put := deletion(e)
	put.Action = storev1.Action_ACTION_PUT
	put.Index = e.Index()
	put.Value, _ = object.Marshal() // It was just decoded.
	return put
}
