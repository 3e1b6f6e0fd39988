package objects

import (
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/musterhq/muster/services/apiserver/internal/store/state"
	"github.com/musterhq/muster/services/apiserver/internal/wire"
)

// namespaces is the one resource that the engine knows: all namespaced objects depend on it.
const namespaces = "namespaces"

// requireNamespace checks, now and when the transaction is applied, that the namespace
// exists and is not being deleted. name is what the error calls the object.
func (p *plan) requireNamespace(t Target, name string) error {
	if !t.Kind.Namespaced {
		return nil
	}
	key := state.Key{Resource: namespaces, Name: t.Namespace}
	e, ok := p.Get(key)
	if !ok {
		return apierrors.NewNotFound(schema.GroupResource{Resource: namespaces}, t.Namespace)
	}
	deleted, err := wire.Field(e.Value(), wire.Metadata, wire.DeletionTimestamp)
	if err != nil {
		return fmt.Errorf("decode namespace %q: %w", t.Namespace, err)
	}
	if len(deleted) > 0 {
		t.Name = name
		return terminating(t)
	}
	p.Check(e)
	return nil
}

func terminating(t Target) error {
	err := apierrors.NewForbidden(t.Kind.GroupResource(), t.Name,
		fmt.Errorf("unable to create new content in namespace %s because it is being terminated", t.Namespace))
	err.ErrStatus.Details.Causes = append(err.ErrStatus.Details.Causes, metav1.StatusCause{
		Type: "NamespaceTerminating", Field: "metadata.namespace",
		Message: fmt.Sprintf("namespace %s is being terminated", t.Namespace),
	})
	return err
}
