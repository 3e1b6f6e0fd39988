package lookup

import (
	"context"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/internal/process/batch"
	"github.com/musterhq/muster/sdk"
)

// ListPods lists pods from the API server, for a decision that a stale cache must not affect. cached are the pods
// that the caller expects. They determine the page size, and are returned in place of equal ones, so that the
// list is not a second copy of the cache.
func ListPods(ctx context.Context, client *sdk.Client, opts sdk.ListOptions, cached []*corev1.Pod) ([]*corev1.Pod, error) {
	known := make(map[types.UID]*corev1.Pod, len(cached))
	for _, pod := range cached {
		known[pod.UID] = pod
	}
	opts.Limit = int64(min(batch.Fit(batch.Largest(cached)), sdk.MaxOperations))
	var pods []*corev1.Pod
	for pod, err := range sdk.All[*corev1.Pod](ctx, client, opts) {
		if err != nil {
			return nil, err
		}
		if same := known[pod.UID]; same != nil && same.ResourceVersion == pod.ResourceVersion {
			pod = same
		}
		pods = append(pods, pod)
	}
	return pods, nil
}
