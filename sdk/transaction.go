package sdk

import (
	"context"
	"fmt"

	"google.golang.org/protobuf/types/known/anypb"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	apiv1 "github.com/musterhq/muster/proto/muster/api/v1"
)

// Transaction collects writes to apply atomically. Each write sees the effects of the earlier ones, so a
// transaction can create a namespace and then objects in it. The zero value is an empty transaction. It is
// not safe for concurrent use.
//
//	var tx sdk.Transaction
//	tx.Create(namespace).Create(configMap).Update(deployment)
//	tx.Add(sdk.DeleteOp[*corev1.Secret]("default", "old", sdk.DeleteOptions{}))
//	done, err := tx.Commit(ctx, c)
type Transaction struct {
	ops []Operation
}

// Create adds an operation that creates an object.
func (t *Transaction) Create(obj AnyObject, opts ...WriteOption) *Transaction {
	return t.Add(CreateOp(obj, opts...))
}

// Update adds an operation that replaces an object, except for its status. If the object has a
// resourceVersion, the update is conditional on it.
func (t *Transaction) Update(obj AnyObject, opts ...WriteOption) *Transaction {
	return t.Add(UpdateOp(obj, opts...))
}

// UpdateStatus adds an operation that replaces an object's status.
func (t *Transaction) UpdateStatus(obj AnyObject, opts ...WriteOption) *Transaction {
	return t.Add(UpdateStatusOp(obj, opts...))
}

// Delete adds an operation that deletes an object. If the object has a UID, the deletion is conditional on
// it.
func (t *Transaction) Delete(obj AnyObject) *Transaction {
	k := &apiv1.ObjectKey{Type: TypeName(obj), Namespace: obj.GetNamespace(), Name: obj.GetName()}
	return t.Add(deleteOp(k, DeleteOptions{UID: obj.GetUID()}))
}

// Add adds any operations, such as those from [ApplyOp], [PatchOp], [DeleteOp] and [BindOp].
func (t *Transaction) Add(ops ...Operation) *Transaction {
	t.ops = append(t.ops, ops...)
	return t
}

// Len returns the number of operations. The server rejects more than [MaxOperations].
func (t *Transaction) Len() int { return len(t.ops) }

// Operations returns the operations in order.
func (t *Transaction) Operations() []Operation { return t.ops }

// Commit applies all operations or none. If an operation is rejected, the error is a [*RefusedError]. If
// [OutcomeUnknown] is true for the error, the transaction may have been applied.
func (t *Transaction) Commit(ctx context.Context, c *Client) (*Done, error) {
	return t.commit(ctx, c, false)
}

// DryRun validates the transaction and returns its results without storing them.
func (t *Transaction) DryRun(ctx context.Context, c *Client) (*Done, error) {
	return t.commit(ctx, c, true)
}

func (t *Transaction) commit(ctx context.Context, c *Client, dryRun bool) (*Done, error) {
	if len(t.ops) == 0 {
		return &Done{}, nil
	}
	resp, err := c.transact(ctx, t.ops, &apiv1.TransactRequest{DryRun: dryRun})
	if err != nil {
		return nil, err
	}
	return &Done{Changes: resp.GetChanges(), Warnings: resp.GetWarnings(), objects: resp.GetObjects()}, nil
}

// Done is the result of a transaction.
type Done struct {
	// Changes are the effects of the operations, in order.
	Changes []apiv1.Change
	// Warnings are human-readable warnings, one line each.
	Warnings []string

	objects []*anypb.Any
}

// Stored returns the object of the operation at index: its last state for a deletion, and otherwise its
// state after the transaction's last operation on it.
func Stored[T AnyObject](d *Done, index int) (T, error) {
	if index < 0 || index >= len(d.objects) {
		var none T
		return none, fmt.Errorf("operation index %d is out of range: the transaction has %d operations", index, len(d.objects))
	}
	return unwrap[T](d.objects[index])
}

// Metadata is like [Stored], but returns only the metadata and works for any type.
func (d *Done) Metadata(index int) (*metav1.PartialObjectMetadata, error) {
	if index < 0 || index >= len(d.objects) {
		return nil, fmt.Errorf("operation index %d is out of range: the transaction has %d operations", index, len(d.objects))
	}
	out := &metav1.PartialObjectMetadata{}
	if err := out.Unmarshal(d.objects[index].GetValue()); err != nil {
		return nil, fmt.Errorf("decode the metadata of %s: %w", d.objects[index].GetTypeUrl(), err)
	}
	return out, nil
}
