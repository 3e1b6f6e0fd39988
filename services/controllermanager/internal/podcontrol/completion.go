package podcontrol

import (
	"context"
	"fmt"

	"k8s.io/apimachinery/pkg/labels"

	"github.com/musterhq/muster/internal/model/completion"
	"github.com/musterhq/muster/sdk"
)

// RecordCompletion stores a workload's record of finished work, and returns the stored workload.
func RecordCompletion[T sdk.Object](ctx context.Context, client *sdk.Client, workload T, record completion.Record) (T, error) {
	text := record.String()
	if text == completion.Of(workload).String() {
		return workload, nil
	}
	next := workload.DeepCopyObject().(T)
	next.SetAnnotations(labels.Merge(next.GetAnnotations(), labels.Set{completion.Annotation: text}))
	stored, err := sdk.UpdateStatus(ctx, client, next) // A status update does not raise the generation.
	if err != nil {
		return workload, fmt.Errorf("record the completed pods of %s/%s: %w", workload.GetNamespace(), workload.GetName(), err)
	}
	return stored, nil
}
