package translate

import (
	"cmp"
	"math"
	"slices"

	"github.com/compose-spec/compose-go/v2/types"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/project"
)

func (c *container) setResources() {
	declared := deployOf(c.service).Resources
	limits := cmp.Or(declared.Limits, &types.Resource{})
	reserved := cmp.Or(declared.Reservations, &types.Resource{})
	c.Resources = corev1.ResourceRequirements{Limits: corev1.ResourceList{}, Requests: corev1.ResourceList{}}
	quota := float32(c.spec.CPUQuota) / float32(cmp.Or(c.spec.CPUPeriod, 100_000))
	cpuLimit := cores(cmp.Or(c.spec.CPUS, limits.NanoCPUs.Value(), quota))
	cpuRequest := cores(reserved.NanoCPUs.Value())
	c.setResource(corev1.ResourceCPU, cpuLimit, cpuRequest)
	memoryLimit := size(cmp.Or(c.spec.MemLimit, limits.MemoryBytes))
	memoryRequest := size(cmp.Or(c.spec.MemReservation, reserved.MemoryBytes))
	c.setResource(corev1.ResourceMemory, memoryLimit, memoryRequest)
	for _, request := range c.spec.Gpus {
		c.requestGPUs(c.at.At("gpus"), request)
	}
	for _, request := range reserved.Devices {
		at := c.service.at.At("deploy", "resources", "reservations", "devices")
		if slices.Contains(request.Capabilities, "gpu") || request.Driver == "nvidia" {
			c.requestGPUs(at, request)
		} else {
			c.reject(at, "only GPUs can be reserved; add gpu to capabilities, or remove the device")
		}
	}
}

func cores(n float32) *resource.Quantity {
	return resource.NewMilliQuantity(int64(math.Round(max(0, float64(n))*1000)), resource.DecimalSI)
}

func size(n types.UnitBytes) *resource.Quantity {
	return resource.NewQuantity(max(0, int64(n)), resource.BinarySI)
}

// setResource writes a request of 0 alongside a limit, because the request would otherwise default to the limit. In
// Docker, limits reserve nothing, and often add up to more than the machine has.
func (c *container) setResource(name corev1.ResourceName, limit, request *resource.Quantity) {
	if !limit.IsZero() {
		c.Resources.Limits[name] = *limit
		if request.Cmp(*limit) > 0 {
			c.reject(c.at.At("deploy", "resources", "reservations"),
				"the %s reservation %s exceeds the limit %s; lower it", name, request, limit)
		}
	}
	if !limit.IsZero() || !request.IsZero() {
		c.Resources.Requests[name] = *request
	}
}

func (c *container) requestGPUs(at project.Path, request types.DeviceRequest) {
	if len(request.IDs) > 0 || len(request.Options) > 0 || cmp.Or(request.Driver, "nvidia") != "nvidia" {
		c.reject(at, "a GPU request can have only the driver nvidia and a count; remove device_ids and options")
	}
	if request.Count <= 0 {
		c.warn(at, "the service gets one GPU instead of all; set count for more")
	}
	c.Resources.Limits["nvidia.com/gpu"] = *resource.NewQuantity(max(1, int64(request.Count)), resource.DecimalSI)
	c.pod.Spec.RuntimeClassName = cmp.Or(c.pod.Spec.RuntimeClassName, new("nvidia"))
	c.pod.writes = append(c.pod.writes, nil) // Like a volume, the GPU is not free for a second pod.
}
