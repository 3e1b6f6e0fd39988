// Package device defines how pods get devices such as GPUs, and has the parts that the two providers share.
// Package deviceplugin provides the devices of device plugins, and package dra those of ResourceClaims.
package device

import (
	"context"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/internal/model/podstate"
)

// Provider gives devices to pods. Each pod's worker calls it, so calls for different pods are concurrent. Only
// the methods with a context may block, and all methods are idempotent.
type Provider interface {
	// Provides reports whether an extended resource of the pod comes from this provider. Admission does not
	// check such a resource against the Node's status.
	Provides(pod *corev1.Pod, resource corev1.ResourceName) bool
	// Prepare makes the pod's devices usable. It precedes each start of a container, and calls no plugin if the
	// pod was already prepared since the machine booted.
	Prepare(ctx context.Context, pod *corev1.Pod) error
	// Edits returns what a container of a prepared pod needs, immediately before the container starts.
	Edits(ctx context.Context, pod *corev1.Pod, c *corev1.Container) ([]Edits, error)
	// Health returns a container's allocatedResourcesStatus, in a stable order.
	Health(pod *corev1.Pod, c *corev1.Container) []corev1.ResourceStatus
	// Release frees the devices of a pod whose containers have exited.
	Release(ctx context.Context, podUID string) error
	// Pods returns the UIDs of the pods that need Release, including those from before an agent restart.
	Pods() []string
}

// Workers is how a provider makes pods sync. Neither method blocks.
type Workers interface {
	// Resync follows a change in the health of a pod's devices.
	Resync(podUID string)
	// ResyncStatuses follows the registration of a plugin, for which any pod may be waiting.
	ResyncStatuses()
}

// Edits are additions to a container's configuration.
type Edits struct {
	Env         map[string]string
	Annotations map[string]string
	Mounts      []runtime.Mount
	Devices     []runtime.Device
	CDIDevices  []string
}

// Error is an error of Prepare or Release that becomes an event of the pod.
type Error struct {
	Reason, Message string
	// Final is true if the pod fails. Otherwise the call is retried.
	Final bool
}

// Error implements error.
func (e *Error) Error() string { return e.Message }

// FromClaim reports whether the scheduler satisfied an extended resource of the pod with a ResourceClaim.
func FromClaim(pod *corev1.Pod, resource corev1.ResourceName) bool {
	if status := pod.Status.ExtendedResourceClaimStatus; status != nil {
		for _, mapping := range status.RequestMappings {
			if mapping.ResourceName == string(resource) {
				return true
			}
		}
	}
	return false
}

// Active reports whether the pod has not yet succeeded or failed.
func Active(pod *corev1.Pod) bool { return !podstate.Terminal(pod) }
