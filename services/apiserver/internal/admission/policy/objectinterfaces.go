package policy

import (
	"fmt"
	"reflect"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	k8s "k8s.io/apiserver/pkg/admission"

	"github.com/musterhq/muster/internal/bounded"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

// objectInterfaces creates objects of one type. It implements the only methods of k8s.ObjectInterfaces that
// Kubernetes' patchers call.
type objectInterfaces struct {
	k8s.ObjectInterfaces
	like        runtime.Object
	gvk         schema.GroupVersionKind
	setDefaults func(registry.Object) // optional
}

// GetObjectCreater implements k8s.ObjectInterfaces.
func (s objectInterfaces) GetObjectCreater() runtime.ObjectCreater { return s }

// GetObjectTyper implements k8s.ObjectInterfaces.
func (s objectInterfaces) GetObjectTyper() runtime.ObjectTyper { return s }

// New implements runtime.ObjectCreater.
func (s objectInterfaces) New(gvk schema.GroupVersionKind) (runtime.Object, error) {
	if gvk != s.gvk {
		return nil, fmt.Errorf("a policy cannot change an object to %s from %s", gvk, s.gvk)
	}
	obj := reflect.New(reflect.TypeOf(s.like).Elem()).Interface().(runtime.Object)
	obj.GetObjectKind().SetGroupVersionKind(gvk)
	return obj, nil
}

// ObjectKinds implements runtime.ObjectTyper.
func (s objectInterfaces) ObjectKinds(runtime.Object) ([]schema.GroupVersionKind, bool, error) {
	return []schema.GroupVersionKind{s.gvk}, false, nil
}

// Recognizes implements runtime.ObjectTyper.
func (s objectInterfaces) Recognizes(gvk schema.GroupVersionKind) bool { return gvk == s.gvk }

// toTyped converts a patcher's result to the original Go type, and sets its defaults.
func (s objectInterfaces) toTyped(changed runtime.Object) (runtime.Object, error) {
	u, free := changed.(*unstructured.Unstructured)
	if _, wanted := s.like.(*unstructured.Unstructured); free && !wanted {
		obj, err := s.New(s.gvk)
		if err != nil {
			return nil, err
		}
		if err := bounded.FromUnstructured(u.Object, obj); err != nil {
			return nil, fmt.Errorf("decode mutated %s: %w", s.gvk.Kind, err)
		}
		changed = obj
	}
	changed.GetObjectKind().SetGroupVersionKind(s.gvk)
	if obj, ok := changed.(registry.Object); ok && s.setDefaults != nil {
		s.setDefaults(obj)
	}
	return changed, nil
}
