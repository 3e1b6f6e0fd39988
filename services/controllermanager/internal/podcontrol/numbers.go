package podcontrol

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/internal/model/numbering"
	"github.com/musterhq/muster/internal/process/batch"
	"github.com/musterhq/muster/sdk"
)

// Label adds the label with its number to each pod that is older than its workload's numbering.Scheme.
func (c *Control) Label(ctx context.Context, pods []*corev1.Pod, numbers numbering.Numbers) error {
	if len(numbers) == 0 {
		return nil
	}
	pods = slices.DeleteFunc(slices.Clone(pods), func(pod *corev1.Pod) bool { return numbers[pod.Name] == 0 || numbering.Number(pod) != 0 })
	label := func(i int) sdk.Operation {
		patch := fmt.Appendf(nil, `{"metadata":{"labels":{%q:"%d"}}}`, dockercompat.Replica, numbers[pods[i].Name])
		return sdk.PatchOp[*corev1.Pod](pods[i].Namespace, pods[i].Name, "", types.MergePatchType, patch)
	}
	for i, err := range batch.Each(ctx, c.client.TransactEach, pods, label) {
		if err != nil && !apierrors.IsNotFound(err) {
			return fmt.Errorf("label pod %s/%s: %w", pods[i].Namespace, pods[i].Name, err)
		}
	}
	return nil
}
