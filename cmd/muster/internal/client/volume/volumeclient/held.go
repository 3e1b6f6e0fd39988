package volumeclient

import (
	"context"
	"errors"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/sdk"
)

// HeldBy returns each deleted PVC that the pods hold, once. It skips the PVCs that the caller may not read.
func HeldBy(ctx context.Context, client *sdk.Client, pods ...*corev1.Pod) (all []volumebinding.Held, err error) {
	volume := func(name string) *corev1.PersistentVolume {
		return lookUp[*corev1.PersistentVolume](ctx, client, "", name, &err)
	}
	for _, pod := range pods {
		claim := func(name string) *corev1.PersistentVolumeClaim {
			return lookUp[*corev1.PersistentVolumeClaim](ctx, client, pod.Namespace, name, &err)
		}
		for _, held := range volumebinding.HeldBy(pod, claim, volume) {
			if !slices.ContainsFunc(all, func(h volumebinding.Held) bool { return h.Claim.UID == held.Claim.UID }) {
				all = append(all, held)
			}
		}
		if err != nil {
			return nil, fmt.Errorf("read the volumes of pod %s/%s: %w", pod.Namespace, pod.Name, err)
		}
	}
	return all, nil
}

// HeldOn returns the deleted PVCs that the pods of a node hold.
func HeldOn(ctx context.Context, client *sdk.Client, node string) ([]volumebinding.Held, error) {
	pods, err := sdk.List[*corev1.Pod](ctx, client, sdk.ListOptions{FieldSelector: "spec.nodeName=" + node})
	if err != nil {
		return nil, fmt.Errorf("list the pods of node %s: %w", node, err)
	}
	return HeldBy(ctx, client, pods.Items...)
}

// lookUp returns nil for an object that it cannot read, and adds unexpected errors to failed.
func lookUp[T sdk.Object](ctx context.Context, client *sdk.Client, namespace, name string, failed *error) (none T) {
	obj, err := sdk.Get[T](ctx, client, namespace, name)
	if err == nil {
		return obj
	}
	if !apierrors.IsNotFound(err) && !apierrors.IsForbidden(err) {
		*failed = errors.Join(*failed, err)
	}
	return none
}
