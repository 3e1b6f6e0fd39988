package compose

import (
	"context"
	"fmt"
	"sync"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/builtin"
	"github.com/musterhq/muster/sdk"
)

// maxBatchBytes keeps a transaction and its response below the server's limit.
const maxBatchBytes = 3 << 20

// manifest is an object to apply. The typed form is for reading only: it cannot express which fields are set.
type manifest struct {
	fields *unstructured.Unstructured
	typed  sdk.Object
}

func newManifest(u *unstructured.Unstructured) (manifest, error) {
	typed, err := builtin.Scheme().New(u.GroupVersionKind())
	if err == nil {
		err = runtime.DefaultUnstructuredConverter.FromUnstructured(u.Object, typed)
	}
	if err != nil {
		return manifest{}, fmt.Errorf("decode %s %s: %w", u.GetKind(), u.GetName(), err)
	}
	return manifest{u.DeepCopy(), typed.(sdk.Object)}, nil
}

func (m manifest) key() watched.Key { return watched.KeyOf(m.typed) }

// annotate sets an annotation, or removes it if the value is empty.
func (m manifest) annotate(name, value string) {
	if value == "" {
		unstructured.RemoveNestedField(m.fields.Object, "metadata", "annotations", name)
		return
	}
	_ = unstructured.SetNestedField(m.fields.Object, value, "metadata", "annotations", name) // The metadata has been decoded.
}

// apply takes over conflicting fields, because the Compose file decides.
func (m manifest) apply() sdk.Operation {
	return sdk.ApplyTypeOp(sdk.TypeName(m.typed), translate.Manager, m.fields.Object, sdk.Force())
}

// step is operations that belong in one transaction.
type step struct {
	// subject names the object in errors.
	subject string
	ops     []sdk.Operation
	bytes   int
	// advice follows the reason for a rejection.
	advice string
	// applied is set if the step applies a manifest.
	applied manifest
	// mayExceedQuota is true if the step need not fit into the quotas, because it frees as much as it takes.
	mayExceedQuota bool
}

func (m manifest) step() step {
	return step{
		subject: m.key().String(),
		ops:     []sdk.Operation{m.apply()},
		bytes:   len(toJSON(m.fields)),
		applied: m,
	}
}

// batch returns a transaction with as many of the steps as fit but at least the minimum, and the step of each operation.
func batch(steps []step, minimum int) (tx *sdk.Transaction, stepOf []int) {
	tx = &sdk.Transaction{}
	bytes := 0
	for i, s := range steps {
		bytes += s.bytes
		isFull := bytes > maxBatchBytes || tx.Len()+len(s.ops) > sdk.MaxOperations
		if i >= minimum && isFull {
			break
		}
		for _, op := range s.ops {
			tx.Add(op)
			stepOf = append(stepOf, i)
		}
	}
	return tx, stepOf
}

// commit performs steps in as few transactions as possible.
func (c *Client) commit(ctx context.Context, steps []step) error {
	for len(steps) > 0 {
		tx, stepOf := batch(steps, 1)
		if _, err := tx.Commit(ctx, c.API); err != nil {
			at, _ := sdk.RefusedOperation(err)
			return fmt.Errorf("apply %s: %s", steps[stepOf[at]].subject, sdk.Reason(err))
		}
		lastStep := stepOf[len(stepOf)-1]
		steps = steps[lastStep+1:]
	}
	return nil
}

// storedFields returns the result of a transaction's operation.
func storedFields(done *sdk.Done, index int) (*unstructured.Unstructured, error) {
	registerTypes()
	return sdk.Stored[*unstructured.Unstructured](done, index)
}

var registerTypes = sync.OnceFunc(func() { sdk.RegisterTypes(builtin.Scheme()) })
