package node

import (
	"fmt"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/musterhq/muster/agent/host/hugepages"
	"github.com/musterhq/muster/internal/bounded"
	"github.com/musterhq/muster/internal/process/badflag"
)

// DefaultMaxPods is kubelet's default.
const DefaultMaxPods = 110

// By default a tenth of the CPU and memory is reserved, up to these amounts.
const (
	defaultReservedMilliCPU = 100
	defaultReservedMemory   = 1 << 30
)

// Reservation is what a node keeps from pods, as in kubelet's flags: quantities by resource name.
// If both maps are empty, the default reservation applies.
type Reservation struct {
	System, Kube map[string]string
}

// Sum adds up both reservations. It returns nil if neither is set.
func (r Reservation) Sum() (corev1.ResourceList, error) {
	if len(r.System)+len(r.Kube) == 0 {
		return nil, nil
	}
	sum := corev1.ResourceList{}
	for flag, amounts := range map[string]map[string]string{"system-reserved": r.System, "kube-reserved": r.Kube} {
		for key, text := range amounts {
			name := corev1.ResourceName(key)
			if name != corev1.ResourceCPU && name != corev1.ResourceMemory && name != corev1.ResourceEphemeralStorage {
				return nil, badflag.Errorf(flag, "%s: %q cannot be reserved: use cpu, memory or ephemeral-storage", flag, key)
			}
			amount, err := bounded.Quantity(text)
			if err != nil || amount.Sign() < 0 {
				return nil, badflag.Errorf(flag, "%s: %s=%s is invalid: use a quantity that is not negative, such as cpu=200m or memory=512Mi", flag, key, text)
			}
			amount.Add(sum[name])
			sum[name] = amount
		}
	}
	return sum, nil
}

// checkReserved returns an error if more is reserved than the machine has.
func checkReserved(reserved, capacity corev1.ResourceList) error {
	for _, name := range slices.Sorted(maps.Keys(reserved)) {
		if amount, all := reserved[name], capacity[name]; amount.Cmp(all) > 0 {
			return fmt.Errorf("system-reserved and kube-reserved exceed the machine's capacity: %s of %s is reserved, and the machine has %s", &amount, name, &all)
		}
	}
	return nil
}

func defaultReserved(capacity corev1.ResourceList) corev1.ResourceList {
	const mebibyte = 1 << 20
	return corev1.ResourceList{
		corev1.ResourceCPU:    *resource.NewMilliQuantity(min(capacity.Cpu().MilliValue()/10, defaultReservedMilliCPU), resource.DecimalSI),
		corev1.ResourceMemory: *resource.NewQuantity(min(capacity.Memory().Value()/10/mebibyte*mebibyte, defaultReservedMemory), resource.BinarySI),
	}
}

// reserve decides what is allocatable, given the status that the Node had before this agent started.
// A Node that offered its whole capacity, as in earlier versions, continues to do so until a
// reservation is configured: it may be full, and the replacements of its pods must still fit.
func (r *Registrar) reserve(before *corev1.NodeStatus) {
	if r.allocatable != nil {
		return
	}
	if r.reserved == nil {
		if whole := subtract(before.Capacity); len(before.Capacity) > 0 &&
			before.Allocatable.Cpu().Cmp(*whole.Cpu()) >= 0 && before.Allocatable.Memory().Cmp(*whole.Memory()) >= 0 {
			r.allocatable = subtract(r.capacity)
			return
		}
		r.reserved = defaultReserved(r.capacity)
	}
	r.allocatable = subtract(r.capacity, r.reserved, r.cfg.Thresholds(r.capacity))
}

// subtract returns a capacity without its huge pages' memory and without the given amounts.
func subtract(capacity corev1.ResourceList, withheld ...corev1.ResourceList) corev1.ResourceList {
	for _, amount := range hugepages.Of(capacity) {
		withheld = append(withheld, corev1.ResourceList{corev1.ResourceMemory: *resource.NewQuantity(amount, resource.BinarySI)})
	}
	out := capacity.DeepCopy()
	for _, list := range withheld {
		for name, amount := range list {
			left := out[name]
			left.Sub(amount)
			if left.Sign() < 0 {
				left.Set(0)
			}
			out[name] = left
		}
	}
	return out
}

// Capacity returns the node's capacity.
func (r *Registrar) Capacity() corev1.ResourceList { return r.capacity }

// Allocatable is what pods can request in total. Call it after Register.
func (r *Registrar) Allocatable() corev1.ResourceList { return r.allocatable }

// PodMemory is how many bytes pods may use in total, or 0 if no memory is reserved. Call it after
// Register.
func (r *Registrar) PodMemory() int64 {
	if r.reserved.Memory().IsZero() {
		return 0
	}
	left := subtract(r.capacity, r.reserved)
	return left.Memory().Value()
}
