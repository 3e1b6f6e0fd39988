package pod

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/agent/device"
	"github.com/musterhq/muster/agent/runtime"
)

// prepareDevices gets the pod's devices before a container starts. It is not part of admission, because a hung
// plugin would then block all new pods. A final error sets w.failure, unless the pod is already running.
func (w *worker) prepareDevices(ctx context.Context, pod *corev1.Pod) error {
	for _, provider := range w.cfg.Devices {
		err := provider.Prepare(ctx, pod)
		if err == nil {
			continue
		}
		if e := w.deviceEvent(ctx, pod, err); e != nil && e.Final && !w.state.Running() {
			w.failure = &failure{reason: e.Reason, message: "Pod was rejected: " + e.Message, rejected: !w.state.Found}
		}
		return err
	}
	return nil
}

// releaseDevices frees the devices of a pod whose containers have exited. pod is nil for an orphan.
func (w *worker) releaseDevices(ctx context.Context, pod *corev1.Pod) error {
	for _, provider := range w.cfg.Devices {
		if err := provider.Release(ctx, w.UID); err != nil {
			_ = w.deviceEvent(ctx, pod, err) // err is returned below.
			return err
		}
	}
	return nil
}

// deviceEvent records and returns a provider's error, unless the sync was interrupted.
func (w *worker) deviceEvent(ctx context.Context, pod *corev1.Pod, err error) *device.Error {
	e, ok := errors.AsType[*device.Error](err)
	if !ok || ctx.Err() != nil {
		return nil
	}
	w.Event(pod, corev1.EventTypeWarning, e.Reason, "%s", e.Message)
	return e
}

// addDevices adds a container's devices to its configuration.
func (w *worker) addDevices(ctx context.Context, pod *corev1.Pod, c *corev1.Container, env *variables, cfg *runtime.ContainerConfig) error {
	for _, provider := range w.cfg.Devices {
		all, err := provider.Edits(ctx, pod, c)
		if err != nil {
			return err
		}
		for _, edits := range all {
			if err := applyEdits(edits, env, cfg); err != nil {
				return err
			}
		}
	}
	cfg.Env = env.list()
	return nil
}

// applyEdits never replaces a value, so the pod's spec takes precedence over a plugin, as in kubelet.
func applyEdits(edits device.Edits, env *variables, cfg *runtime.ContainerConfig) error {
	for _, name := range slices.Sorted(maps.Keys(edits.Env)) {
		if _, ok := env.lookup(name); ok {
			continue
		}
		if err := env.put(name, edits.Env[name]); err != nil {
			return err
		}
	}
	for key, value := range edits.Annotations {
		if _, ok := cfg.Annotations[key]; !ok {
			cfg.Annotations[key] = value
		}
	}
	cfg.Mounts = appendNew(cfg.Mounts, edits.Mounts, func(m runtime.Mount) string { return m.Container })
	cfg.Devices = appendNew(cfg.Devices, edits.Devices, func(d runtime.Device) string { return d.Path })
	cfg.CDIDevices = appendNew(cfg.CDIDevices, edits.CDIDevices, func(name string) string { return name })
	return nil
}

// appendNew appends the items whose keys are not in the list yet.
func appendNew[T any](list, items []T, key func(T) string) []T {
	for _, item := range items {
		if !slices.ContainsFunc(list, func(other T) bool { return key(other) == key(item) }) {
			list = append(list, item)
		}
	}
	return list
}

// unprovided returns the Node's allocatable resources without those that the pod gets from a device provider.
func (c *Config) unprovided(pod *corev1.Pod, node *corev1.Node) corev1.ResourceList {
	out := maps.Clone(node.Status.Allocatable)
	for _, provider := range c.Devices {
		maps.DeleteFunc(out, func(name corev1.ResourceName, _ resource.Quantity) bool { return provider.Provides(pod, name) })
	}
	return out
}

// reportDevices adds the health of devices to a status. It also delays a terminal phase until the devices are
// released, because the control plane gives the devices of a terminated pod to other pods.
func (o observation) reportDevices(s *corev1.PodStatus) {
	for i := range s.ContainerStatuses {
		c := &s.ContainerStatuses[i]
		c.AllocatedResourcesStatus = nil
		for _, provider := range o.devices {
			c.AllocatedResourcesStatus = append(c.AllocatedResourcesStatus, provider.Health(o.pod, &o.pod.Spec.Containers[i])...)
		}
	}
	holds := func(provider device.Provider) bool { return slices.Contains(provider.Pods(), string(o.pod.UID)) }
	if was := &o.pod.Status; ended(s.Phase) && !ended(was.Phase) && slices.ContainsFunc(o.devices, holds) {
		s.Phase, s.Reason, s.Message = cmp.Or(was.Phase, corev1.PodPending), was.Reason, was.Message
	}
}

// sameClaims reports whether two versions of a pod have the same generated ResourceClaims.
func sameClaims(a, b *corev1.Pod) bool {
	return slices.EqualFunc(a.Status.ResourceClaimStatuses, b.Status.ResourceClaimStatuses, func(x, y corev1.PodResourceClaimStatus) bool {
		return x.Name == y.Name && ptr.Equal(x.ResourceClaimName, y.ResourceClaimName)
	})
}
