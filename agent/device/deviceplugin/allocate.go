package deviceplugin

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	pluginapi "k8s.io/kubelet/pkg/apis/deviceplugin/v1beta1"

	"github.com/musterhq/muster/agent/device"
	"github.com/musterhq/muster/internal/model/restart"
)

// allocateTimeout bounds a call to GetPreferredAllocation or Allocate.
const allocateTimeout = time.Minute

// allocations is the record of a pod.
type allocations map[corev1.ResourceName]allocation

// allocation has a pod's devices of one resource.
type allocation struct {
	// BootID identifies the boot in which the plugin responded.
	BootID   string `json:"bootID"`
	PreStart bool   `json:"preStart,omitempty"`
	// Devices and Responses are by container. A response is an encoded ContainerAllocateResponse.
	Devices   map[string][]Device `json:"devices"`
	Responses map[string][]byte   `json:"responses"`
}

func (a allocation) ids() sets.Set[string] {
	out := sets.New[string]()
	for _, devices := range a.Devices {
		out.Insert(ids(devices)...)
	}
	return out
}

func ids(devices []Device) []string {
	out := make([]string, len(devices))
	for i, d := range devices {
		out[i] = d.ID
	}
	return out
}

// requests returns the resources that the pod could get from plugins.
func requests(pod *corev1.Pod) []corev1.ResourceName {
	var names []corev1.ResourceName
	for _, list := range [][]corev1.Container{pod.Spec.InitContainers, pod.Spec.Containers} {
		for i := range list {
			for name, amount := range list[i].Resources.Limits {
				if !amount.IsZero() && !device.FromClaim(pod, name) {
					names = append(names, name)
				}
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// waiting returns the error of a pod that waits for its devices.
func waiting(format string, args ...any) error {
	return &device.Error{Reason: "WaitingForDevices", Message: fmt.Sprintf(format, args...)}
}

// rejected returns the error with which kubelet fails a pod.
func rejected(format string, args ...any) error {
	message := "Allocate failed due to " + fmt.Sprintf(format, args...) + ", which is unexpected"
	return &device.Error{Reason: "UnexpectedAdmissionError", Message: message, Final: true}
}

// Prepare implements device.Provider. It holds the lock of only one resource at a time, so that a hung plugin
// does not block the users of the pod's other plugins.
func (m *Manager) Prepare(ctx context.Context, pod *corev1.Pod) error {
	for _, name := range requests(pod) {
		record, _ := m.pods.Get(string(pod.UID))
		if a, ok := record[name]; (ok && a.BootID == m.cfg.BootID) || (!ok && !m.Provides(pod, name)) {
			continue
		}
		if err := m.allocate(ctx, pod, name, record); err != nil {
			return err
		}
	}
	return nil
}

// allocate adds a resource to the pod's record. After a reboot the pod keeps its devices, but the plugin is
// called again, because device paths and the files that the plugin created may have changed. If
// that takes longer than the grace period, a pod with a controller fails, so that it is replaced on another node.
func (m *Manager) allocate(ctx context.Context, pod *corev1.Pod, name corev1.ResourceName, record allocations) error {
	unlock, err := m.allocating.Lock(ctx, string(name))
	if err != nil {
		return err
	}
	defer unlock()
	inv, _ := m.inventory(name)
	a, rebooted := record[name]
	recovering := rebooted && (time.Since(m.started) < m.cfg.Grace || metav1.GetControllerOfNoCopy(pod) == nil)
	switch {
	case inv.plugin == nil && (recovering || time.Now().Before(inv.deadline)):
		return waiting("Waiting for the device plugin of %s to register; check that the plugin runs on this node", name)
	case inv.plugin == nil:
		return rejected("the device plugin of %s is not registered", name)
	case rebooted && inv.healthy.IsSuperset(a.ids()):
	case recovering:
		return waiting("Waiting for the device plugin of %s to report the pod's devices %q as healthy", name, sets.List(a.ids().Difference(inv.healthy)))
	case rebooted:
		return rejected("previously allocated devices are no longer healthy; cannot allocate unhealthy devices %s", name)
	case len(inv.healthy) == 0:
		return rejected("no healthy devices present; cannot allocate unhealthy devices %s", name)
	default:
		if a.Devices, err = m.choose(ctx, pod, name, inv); err != nil {
			return err
		}
	}
	a.BootID, a.PreStart, a.Responses = m.cfg.BootID, inv.plugin.options.GetPreStartRequired(), map[string][]byte{}
	for _, c := range slices.Concat(pod.Spec.InitContainers, pod.Spec.Containers) {
		if len(a.Devices[c.Name]) == 0 {
			continue
		}
		if a.Responses[c.Name], err = inv.plugin.allocate(ctx, ids(a.Devices[c.Name])); err != nil && recovering {
			return waiting("The device plugin of %s failed to allocate the pod's devices again: %v", name, err)
		} else if err != nil {
			return rejected("the device plugin of %s: %v", name, err)
		}
	}
	next := allocations{}
	maps.Copy(next, record)
	next[name] = a
	return m.pods.Put(string(pod.UID), next)
}

// choose returns each container's devices. A container first gets the devices of the init containers that have
// exited before it starts.
func (m *Manager) choose(ctx context.Context, pod *corev1.Pod, name corev1.ResourceName, inv inventory) (map[string][]Device, error) {
	free, leaving := m.unused(name, inv.healthy)
	chosen := map[string][]Device{}
	var reusable []string
	for i, c := range slices.Concat(pod.Spec.InitContainers, pod.Spec.Containers) {
		limit := c.Resources.Limits[name]
		size := int(limit.Value())
		if size <= 0 {
			continue
		}
		reused := min(size, len(reusable))
		own := slices.Clone(reusable[:reused])
		switch needed := size - reused; {
		case needed > len(free)+leaving:
			return nil, rejected("requested number of devices unavailable for %s. Requested: %d, Available: %d", name, needed, len(free))
		case needed > len(free):
			return nil, waiting("Waiting for deleted pods to release their devices of %s", name)
		case needed > 0:
			preferred, err := inv.plugin.prefer(ctx, slices.Concat(own, sets.List(free)), own, size)
			if err != nil {
				return nil, rejected("the device plugin of %s: GetPreferredAllocation: %v", name, err)
			}
			for _, id := range append(preferred, sets.List(free)...) {
				if len(own) < size && free.Has(id) {
					own = append(own, id)
					free.Delete(id)
				}
			}
		}
		chosen[c.Name], reusable = inv.describe(own), reusable[reused:]
		if i < len(pod.Spec.InitContainers) && !restart.Sidecar(&c) {
			reusable = append(own, reusable...)
		}
	}
	return chosen, nil
}

// unused returns the healthy devices that no pod has. leaving counts those of pods that the scheduler no longer
// sees, but whose containers may still run, as after a force deletion.
func (m *Manager) unused(name corev1.ResourceName, healthy sets.Set[string]) (free sets.Set[string], leaving int) {
	active := sets.New[string]()
	for _, pod := range m.cfg.Pods() {
		if device.Active(pod) {
			active.Insert(string(pod.UID))
		}
	}
	free = healthy.Clone()
	for uid, record := range m.pods.All() {
		for id := range record[name].ids().Intersection(healthy) {
			free.Delete(id)
			if !active.Has(uid) {
				leaving++
			}
		}
	}
	return free, leaving
}

// prefer returns the plugin's choice of devices, if it has one. The response is only advice.
func (e *endpoint) prefer(ctx context.Context, available, required []string, size int) ([]string, error) {
	if !e.options.GetGetPreferredAllocationAvailable() {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, allocateTimeout)
	defer cancel()
	response, err := e.GetPreferredAllocation(ctx, &pluginapi.PreferredAllocationRequest{
		ContainerRequests: []*pluginapi.ContainerPreferredAllocationRequest{
			{AvailableDeviceIDs: available, MustIncludeDeviceIDs: required, AllocationSize: int32(size)},
		},
	})
	if len(response.GetContainerResponses()) == 0 {
		return nil, err
	}
	return response.GetContainerResponses()[0].GetDeviceIDs(), nil
}

// allocate returns the encoded response for one container.
func (e *endpoint) allocate(ctx context.Context, ids []string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, allocateTimeout)
	defer cancel()
	response, err := e.Allocate(ctx, &pluginapi.AllocateRequest{ContainerRequests: []*pluginapi.ContainerAllocateRequest{{DevicesIds: ids}}})
	if err != nil {
		return nil, err
	}
	if len(response.GetContainerResponses()) == 0 {
		return nil, errors.New("the response to Allocate is empty")
	}
	return proto.Marshal(response.GetContainerResponses()[0])
}
