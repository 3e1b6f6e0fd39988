package volume

import (
	"context"
	"errors"
	"fmt"
	"os"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/linux/safedir"
)

// Usage measures the pod's volumes that each selects, by name; dir is as in Make. On error it also returns
// the partial result.
func Usage(ctx context.Context, dir string, pod *corev1.Pod, each func(*corev1.Volume) bool) (map[string]safedir.Size, error) {
	used := map[string]safedir.Size{}
	var errs []error
	for i := range pod.Spec.Volumes {
		v := &pod.Spec.Volumes[i]
		if !each(v) {
			continue
		}
		size, err := safedir.UsageContext(ctx, place(dir, v))
		if err != nil && !errors.Is(err, os.ErrNotExist) { // It may not have been created yet.
			errs = append(errs, fmt.Errorf("measure volume %q: %w", v.Name, err))
		}
		used[v.Name] = size
	}
	return used, errors.Join(errs...)
}

// OnNodeDisk reports whether a volume uses the node's ephemeral storage. Secrets are in memory.
func OnNodeDisk(v *corev1.Volume) bool {
	return (v.EmptyDir != nil && v.EmptyDir.Medium == corev1.StorageMediumDefault) || v.ConfigMap != nil || v.DownwardAPI != nil
}

// HasDiskLimit reports whether a volume must be measured to enforce its sizeLimit. The kernel enforces the
// limit of memory-backed volumes.
func HasDiskLimit(v *corev1.Volume) bool {
	return v.EmptyDir != nil && v.EmptyDir.Medium == corev1.StorageMediumDefault &&
		v.EmptyDir.SizeLimit != nil && v.EmptyDir.SizeLimit.Sign() > 0
}
