package migrate

import (
	"context"
	"errors"
	"slices"

	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// Store is the replicated store. Apply blocks until the cluster responds or the context ends.
type Store interface {
	Apply(ctx context.Context, tx *storev1.Transaction) (*storev1.Result, error)
}

// errChanged means that another server has written an entry since the view. That server may run the same step.
var errChanged = errors.New("an entry has changed meanwhile")

// create returns an operation that adds an entry.
func create(key state.Key, value []byte) *storev1.Operation {
	return &storev1.Operation{
		Key:          &storev1.Key{Resource: key.Resource, Namespace: key.Namespace, Name: key.Name},
		Precondition: storev1.Precondition_PRECONDITION_ABSENT,
		Action:       storev1.Action_ACTION_PUT,
		Value:        value,
	}
}

// replace returns an operation that gives an entry of the view a new value, and keeps its index and its expiry.
func replace(e *state.Entry, value []byte) *storev1.Operation {
	operation := create(e.Key.Plain(), value)
	operation.Precondition = storev1.Precondition_PRECONDITION_REVISION
	operation.Revision = e.ModRevision
	operation.Index = slices.Clone(e.Index())
	operation.ExpiresUnix = e.Expires
	return operation
}

// write applies operations as one transaction.
func (c Cluster) write(ctx context.Context, operations ...*storev1.Operation) error {
	result, err := c.Store.Apply(ctx, &storev1.Transaction{Operations: operations})
	if err != nil {
		return err
	}
	if result.GetFailedOperation() >= 0 {
		return errChanged
	}
	return nil
}
