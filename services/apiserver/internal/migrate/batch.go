package migrate

import (
	"context"

	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
)

// A batch is written once it reaches one of these sizes.
const (
	batchOperations = 200
	batchBytes      = 1 << 20
)

// batch lets a step that changes thousands of entries use few transactions. Call flush after the last add.
type batch struct {
	cluster    Cluster
	operations []*storev1.Operation
	bytes      int
}

// add adds operations that must be in the same transaction.
func (b *batch) add(ctx context.Context, operations ...*storev1.Operation) error {
	for _, operation := range operations {
		b.operations = append(b.operations, operation)
		b.bytes += len(operation.GetValue())
	}
	if len(b.operations) < batchOperations && b.bytes < batchBytes {
		return nil
	}
	return b.flush(ctx)
}

func (b *batch) flush(ctx context.Context) error {
	operations := b.operations
	if len(operations) == 0 {
		return nil
	}
	b.operations = nil
	b.bytes = 0
	return b.cluster.write(ctx, operations...)
}
