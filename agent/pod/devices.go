package pod

import (
	"cmp"
	"context"
	"errors"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/agent/device"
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
