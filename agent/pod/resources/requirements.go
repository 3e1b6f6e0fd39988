package resources

import (
	"cmp"
	"encoding/json"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/agent/runtime"
)

// Size has a container's resizable resources; zero means unset.
type Size struct {
	CPURequest, CPULimit       int64 // millicores
	MemoryRequest, MemoryLimit int64 // bytes
}

// SizeOf returns the size that requirements request.
func SizeOf(r *corev1.ResourceRequirements) Size {
	return Size{
		CPURequest: r.Requests.Cpu().MilliValue(), CPULimit: r.Limits.Cpu().MilliValue(),
		MemoryRequest: r.Requests.Memory().Value(), MemoryLimit: r.Limits.Memory().Value(),
	}
}

// Differs returns the resources that differ.
func (s Size) Differs(o Size) []corev1.ResourceName {
	var out []corev1.ResourceName
	if s.CPURequest != o.CPURequest || s.CPULimit != o.CPULimit {
		out = append(out, corev1.ResourceCPU)
	}
	if s.MemoryRequest != o.MemoryRequest || s.MemoryLimit != o.MemoryLimit {
		out = append(out, corev1.ResourceMemory)
	}
	return out
}

var resizable = []corev1.ResourceName{corev1.ResourceCPU, corev1.ResourceMemory}

// Requirements is what the runtime stores about a container's resizable resources.
type Requirements struct {
	corev1.ResourceRequirements
	// PodLimits are the pod-level limits, which apply where the container has none. It is nil for a container of
	// an older agent.
	PodLimits corev1.ResourceList `json:"podLimits"`
}

// RequirementsOf returns the requirements in a container's spec.
func RequirementsOf(pod *corev1.Pod, c *corev1.Container) Requirements {
	only := func(list corev1.ResourceList) corev1.ResourceList {
		out := corev1.ResourceList{}
		for _, name := range resizable {
			if q, ok := list[name]; ok {
				out[name] = q
			}
		}
		return out
	}
	return Requirements{
		Limits: only(c.Resources.Limits), Requests: only(c.Resources.Requests),
		PodLimits: only(ptr.Deref(pod.Spec.Resources, corev1.ResourceRequirements{}).Limits),
	}
}

// Size returns the effective resources.
func (r Requirements) Size() Size {
	s := SizeOf(&r.ResourceRequirements)
	s.CPULimit = cmp.Or(s.CPULimit, r.PodLimits.Cpu().MilliValue())
	s.MemoryLimit = cmp.Or(s.MemoryLimit, r.PodLimits.Memory().Value())
	return s
}

// Encode returns the value for runtime.Container.Requirements.
func (r Requirements) Encode() string {
	b, err := json.Marshal(r)
	if err != nil {
		panic(err) // Quantities always marshal.
	}
	return string(b)
}

// Stored decodes a container's requirements. What an older agent did not store makes the container
// be resized once, to the resources that it already has.
func Stored(c runtime.Container) Requirements {
	var r Requirements
	_ = json.Unmarshal([]byte(c.Requirements), &r) // Treat missing or invalid JSON as empty.
	return r
}

// Actual returns a running container's current resources, or the spec's if it is not running.
func Actual(c *corev1.Container, l runtime.Container) *corev1.ResourceRequirements {
	out := c.Resources.DeepCopy()
	if l.State != runtime.Running {
		return out
	}
	now := Stored(l)
	for _, side := range []struct{ out, now corev1.ResourceList }{{out.Limits, now.Limits}, {out.Requests, now.Requests}} {
		for _, name := range resizable {
			q, ok := side.now[name]
			switch {
			case side.out == nil:
			case ok:
				side.out[name] = q
			default:
				delete(side.out, name)
			}
		}
	}
	return out
}
