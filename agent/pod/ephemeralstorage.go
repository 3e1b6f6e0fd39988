package pod

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	resourcehelper "k8s.io/component-helpers/resource"

	"github.com/musterhq/muster/agent/logs"
	"github.com/musterhq/muster/agent/pod/podspec"
	"github.com/musterhq/muster/agent/pod/runstate"
	"github.com/musterhq/muster/agent/volume"
	"github.com/musterhq/muster/internal/linux/safedir"
	"github.com/musterhq/muster/internal/model/restart"
	"github.com/musterhq/muster/internal/process/panics"
	"github.com/musterhq/muster/internal/process/wait"
)

const (
	// measureInterval is how often the ephemeral storage of pods with a limit is measured, as in kubelet.
	measureInterval = 10 * time.Second
	// measureShare limits measuring to a twentieth of the time.
	measureShare = 20
)

// immediateGrace is the grace period of hard evictions, as in kubelet.
const immediateGrace = time.Second

// Disk is a pod's ephemeral storage usage.
type Disk struct {
	// Layers are the containers' writable layers, and Logs their logs, by container name.
	Layers, Logs map[string]safedir.Size
	// Volumes are the pod's ephemeral volumes on the node's disk, by name.
	Volumes map[string]safedir.Size
}

// Sum adds up some parts of a Disk.
func Sum(parts ...map[string]safedir.Size) safedir.Size {
	var sum safedir.Size
	for _, part := range parts {
		for _, size := range part {
			sum = sum.Add(size)
		}
	}
	return sum
}

// watchLimits evicts pods that exceed their ephemeral storage limits. It has a dedicated goroutine, because
// measuring can be slow.
func (m *Manager) watchLimits(ctx context.Context) error {
	for delay := measureInterval; wait.Sleep(ctx, delay); {
		begin := time.Now()
		for _, w := range m.evictable() {
			if ctx.Err() != nil {
				return ctx.Err()
			}
			m.enforceLimits(ctx, w)
		}
		delay = max(measureInterval, measureShare*time.Since(begin))
	}
	return ctx.Err()
}

// enforceLimits evicts a worker's pod if it exceeds a storage limit.
func (m *Manager) enforceLimits(ctx context.Context, w *worker) {
	message, err := m.cfg.checkLimits(ctx, w.Scope, w.latest())
	if err != nil && ctx.Err() == nil {
		w.Log.Warn("measuring the pod's ephemeral storage failed", "error", err)
	}
	if message != "" {
		w.evict(Eviction{Message: message, Grace: immediateGrace})
	}
}

func (c *Config) checkLimits(ctx context.Context, scope runstate.Scope, pod *corev1.Pod) (message string, err error) {
	defer panics.Recover(scope.Log, "measuring a pod's disk", &err)
	all := limitsDisk(pod)
	if !all && !slices.ContainsFunc(pod.Spec.Volumes, func(v corev1.Volume) bool { return volume.HasDiskLimit(&v) }) {
		return "", nil
	}
	used, err := c.disk(ctx, scope, pod, all)
	return exceeded(pod, used), err
}

// limitsDisk reports whether the pod has an ephemeral-storage limit.
func limitsDisk(pod *corev1.Pod) bool {
	_, limited := resourcehelper.PodLimits(pod, resourcehelper.PodResourcesOptions{})[corev1.ResourceEphemeralStorage]
	return limited
}

// exceeded returns the eviction message for the first storage limit that the pod exceeds, or "". The order
// and the messages, including the trailing space, are kubelet's.
func exceeded(pod *corev1.Pod, used Disk) string {
	for i := range pod.Spec.Volumes {
		v := &pod.Spec.Volumes[i]
		if volume.HasDiskLimit(v) && used.Volumes[v.Name].Bytes > v.EmptyDir.SizeLimit.Value() {
			return fmt.Sprintf("Usage of EmptyDir volume %q exceeds the limit %q. ", v.Name, v.EmptyDir.SizeLimit.String())
		}
	}
	if !limitsDisk(pod) {
		return ""
	}
	limit := resourcehelper.PodLimits(pod, resourcehelper.PodResourcesOptions{})[corev1.ResourceEphemeralStorage]
	total, limited := Sum(used.Layers, used.Logs, used.Volumes).Bytes, slices.Clone(pod.Spec.Containers)
	for i := range pod.Spec.InitContainers {
		// The pod's limit is the highest of those of its init containers and of its other containers
		// together, so it has no allowance for the layers that completed init containers leave.
		if c := &pod.Spec.InitContainers[i]; restart.Sidecar(c) {
			limited = append(limited, *c)
		} else if s := podspec.Status(pod.Status.InitContainerStatuses, c.Name); s != nil && s.State.Terminated != nil {
			total -= used.Layers[c.Name].Bytes
		}
	}
	if total > limit.Value() {
		return fmt.Sprintf("Pod ephemeral local storage usage exceeds the total limit of containers %s. ", limit.String())
	}
	for i := range limited {
		c := &limited[i]
		limit := c.Resources.Limits.StorageEphemeral()
		if limit.Sign() > 0 && used.Layers[c.Name].Bytes+used.Logs[c.Name].Bytes > limit.Value() {
			return fmt.Sprintf("Container %s exceeded its local ephemeral storage limit %q. ", c.Name, limit.String())
		}
	}
	return ""
}

// disk measures the pod's ephemeral storage or, unless all is set, only its volumes with a sizeLimit. It runs
// concurrently with the worker. It returns partial results with an error, so that a pod cannot evade its
// limits by causing one.
func (c *Config) disk(ctx context.Context, scope runstate.Scope, pod *corev1.Pod, all bool) (Disk, error) {
	if !all {
		sizes, err := volume.Usage(ctx, scope.VolumesDir(), pod, volume.HasDiskLimit)
		return Disk{Volumes: sizes}, err
	}
	sizes, err := volume.Usage(ctx, scope.VolumesDir(), pod, volume.OnNodeDisk)
	layers, layersErr := c.Runtime.WritableLayers(ctx, scope.UID)
	used := Disk{Layers: layers, Logs: map[string]safedir.Size{}, Volumes: sizes}
	err = errors.Join(err, layersErr)
	logPod := logs.Pod{Namespace: pod.Namespace, Name: pod.Name, UID: string(pod.UID)}
	for name := range layers {
		size, logErr := safedir.Usage(c.Logs.Container(logPod, name))
		if logErr != nil && !errors.Is(logErr, os.ErrNotExist) {
			err = errors.Join(err, fmt.Errorf("measure the logs of container %s: %w", name, logErr))
		}
		used.Logs[name] = size
	}
	return used, err
}
