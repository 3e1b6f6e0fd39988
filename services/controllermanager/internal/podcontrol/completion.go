package podcontrol

import (
	"context"
	"fmt"
	"time"

	"k8s.io/apimachinery/pkg/labels"

	"github.com/musterhq/muster/internal/model/completion"
	"github.com/musterhq/muster/sdk"
)

// levelRetry is the delay before a record is written again. The API server drops it below feature level 5.
const levelRetry = 30 * time.Second

// RecordCompletion stores a workload's record of finished work, and returns the stored workload. retry is 0, or the
// delay after which it must be called again.
func RecordCompletion[T sdk.Object](ctx context.Context, client *sdk.Client, workload T, record completion.Record) (stored T, retry time.Duration, err error) {
	text := record.String()
	if text == completion.Of(workload).String() {
		return workload, 0, nil
	}
	next := workload.DeepCopyObject().(T)
	next.SetAnnotations(labels.Merge(next.GetAnnotations(), labels.Set{completion.Annotation: text}))
	stored, err = sdk.UpdateStatus(ctx, client, next) // A status update does not raise the generation.
	if err != nil {
		return workload, 0, fmt.Errorf("record the completed pods of %s/%s: %w", workload.GetNamespace(), workload.GetName(), err)
	}
	if stored.GetAnnotations()[completion.Annotation] != text {
		return stored, levelRetry, nil
	}
	return stored, 0, nil
}
