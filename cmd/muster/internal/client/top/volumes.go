package top

import (
	"context"
	"fmt"
	"time"
)

// VolumeUsage returns the used bytes of the mounted PVCs of a namespace, or of all namespaces, by
// "NAMESPACE/NAME".
func (c Client) VolumeUsage(ctx context.Context, namespace string) (map[string]int64, error) {
	selector := ""
	if namespace != "" {
		selector = fmt.Sprintf("{namespace=%q}", namespace)
	}
	now := time.Now()
	series, _, err := c.queryRange(ctx, "max by (namespace, persistentvolumeclaim) (kubelet_volume_stats_used_bytes"+selector+")",
		&Report{Start: now.Add(-time.Minute), End: now, StepSeconds: 60})
	used := map[string]int64{}
	for _, s := range series {
		for _, sample := range s.Values {
			used[string(s.Metric["namespace"]+"/"+s.Metric["persistentvolumeclaim"])] = int64(sample.Value)
		}
	}
	return used, err
}
