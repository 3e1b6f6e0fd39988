package scheduler_test

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	corev1 "k8s.io/api/core/v1"
	resourcev1 "k8s.io/api/resource/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/sdk/sdktest"
)

func TestDevicePodWaitsForEachPrerequisite(t *testing.T) {
	inBubble(t, func(f *fixture) {
		create(f, node("a", "4"))
		s, _ := f.start("s")
		p := pod("p", "1")
		p.Spec.ResourceClaims = []corev1.PodResourceClaim{{Name: "gpu", ResourceClaimTemplateName: new("template")}}
		create(f, p)
		f.wantNode("p", "")
		f.wantExplained(s, "p", "ResourceClaim not created yet")
		updateStatus(f, "default", "p", func(p *corev1.Pod) {
			p.Status.ResourceClaimStatuses = []corev1.PodResourceClaimStatus{{Name: "gpu", ResourceClaimName: new("c")}}
		})
		f.wantNode("p", "")
		f.wantExplained(s, "p", `could not find ResourceClaim "default/c"`)
		if conditions := f.pod("p").Status.Conditions; len(conditions) > 0 {
			f.Errorf("the pod has conditions before its claim is generated: %v", conditions)
		}
		c := gpuClaim("c", func(r *resourcev1.ExactDeviceRequest) {
			r.Selectors = selectors(`device.attributes["gpu.example.com"].model == "big"`)
		})
		c.OwnerReferences = []metav1.OwnerReference{*metav1.NewControllerRef(f.pod("p"), corev1.SchemeGroupVersion.WithKind("Pod"))}
		create(f, c)
		f.wantPending("p", "request r: device class gpu does not exist")
		f.wantExplained(s, "p", `create the DeviceClass "gpu"`)
		create(f, gpuClass())
		f.wantPending("p", "0/1 nodes are available: 1 cannot allocate all claims.")
		f.wantExplained(s, "p", "no DRA driver publishes devices", "run the DRA driver of the DeviceClass gpu on a")
		create(f, gpus("a", "small"))
		create(f, &resourcev1.DeviceTaintRule{Name: "broken", Spec: resourcev1.DeviceTaintRuleSpec{
			DeviceSelector: &resourcev1.DeviceTaintSelector{Device: new("gpu1")}, Taint: resourcev1.DeviceTaint{Key: "broken", Effect: resourcev1.DeviceTaintEffectNoSchedule}}})
		f.wantNode("p", "")
		f.wantExplained(s, "p", "0 of 1 devices match")
		update(f, "", "a", func(s *resourcev1.ResourceSlice) { s.Spec = gpus("a", "small", "big").Spec })
		f.wantNode("p", "")
		f.wantExplained(s, "p", "remove the device taint broken:NoSchedule on a")
		remove[*resourcev1.DeviceTaintRule](f, "", "broken")
		f.wantNode("p", "a")
		c = get[*resourcev1.ResourceClaim](f, "default", "c")
		if !slices.Equal(f.devicesOf("c"), []string{"a/gpu1"}) || !slices.Contains(c.Finalizers, resourcev1.Finalizer) || c.Status.Allocation.AllocationTimestamp == nil ||
			!slices.Equal(c.Status.ReservedFor, []resourcev1.ResourceClaimConsumerReference{{Resource: "pods", Name: "p", UID: f.pod("p").UID}}) {
			t.Errorf("claim %v", c)
		}
		f.wantExplained(s, "p", "the DRA driver gpu.example.com must prepare device gpu1")
	})
}

// Failed transactions, lost responses and leader changes allocate no device twice and leak none.
func TestNoDeviceIsAllocatedTwice(t *testing.T) {
	inBubble(t, func(f *fixture) {
		const pods, devices = 16, 12
		create(f, gpuClass())
		for _, name := range []string{"a", "b", "c"} {
			create(f, node(name, "64"))
			create(f, gpus(name, "x", "x", "x", "x"))
		}
		var calls atomic.Int64
		f.cluster.Fail(func(method string, _ any) error {
			if strings.HasSuffix(method, "/Transact") {
				return []error{nil, status.Error(codes.DeadlineExceeded, "slow"), nil, sdktest.Refuse(apierrors.NewBadRequest("denied")), nil}[calls.Add(1)%5]
			}
			return nil
		})
		_, stop := f.start("s0")
		for i := range pods {
			create(f, gpuClaim(fmt.Sprint("c", i)))
			create(f, using(pod(fmt.Sprint("p", i), "1"), fmt.Sprint("c", i)))
			if i == 6 {
				f.start("s1")
				stop()
			}
		}
		time.Sleep(2 * time.Minute)
		f.cluster.Fail(nil)
		owners := map[string]int{}
		for i := range pods {
			node, got := f.pod(fmt.Sprint("p", i)).Spec.NodeName, f.devicesOf(fmt.Sprint("c", i))
			if (node == "") != (len(got) == 0) || (node != "" && !strings.HasPrefix(got[0], node+"/")) {
				t.Fatalf("pod %d is on %q with the devices %v", i, node, got)
			}
			for _, d := range got {
				owners[d]++
			}
		}
		if bound := f.perNode(); len(owners) != devices || bound["a"]+bound["b"]+bound["c"] != devices {
			t.Errorf("allocations %v, pods %v", owners, bound)
		}
	})
}

func TestDeallocatedDeviceIsReused(t *testing.T) {
	inBubble(t, func(f *fixture) {
		create(f, node("a", "4"))
		create(f, gpuClass())
		create(f, gpus("a", "x"))
		create(f, gpuClaim("admin", func(r *resourcev1.ExactDeviceRequest) { r.AdminAccess = new(true) }), gpuClaim("one"), gpuClaim("two"))
		s, _ := f.start("s")
		for _, name := range []string{"admin", "one"} {
			create(f, using(pod(name, "1"), name))
			f.wantNode(name, "a")
		}
		create(f, using(important("two", "1", 10), "two"))
		f.waits("two", "") // Nothing is preempted for a device.
		f.wantExplained(s, "two", "1 of 1 matching devices are allocated")
		updateStatus(f, "default", "one", func(c *resourcev1.ResourceClaim) { c.Status = resourcev1.ResourceClaimStatus{} })
		f.wantNode("two", "a")
	})
}

func TestSharedClaimHasLimitedReservations(t *testing.T) {
	inBubble(t, func(f *fixture) {
		const limit = resourcev1.ResourceClaimReservedForMaxSize
		create(f, node("a", "64"), node("b", "64"))
		create(f, gpuClass())
		create(f, gpus("a", "x"), gpus("b", "x"))
		create(f, gpuClaim("c"))
		f.start("s")
		create(f, using(pod("first", "1"), "c"))
		f.wantNode("first", "a")
		updateStatus(f, "default", "c", func(c *resourcev1.ResourceClaim) {
			for i := range limit - 4 {
				c.Status.ReservedFor = append(c.Status.ReservedFor, resourcev1.ResourceClaimConsumerReference{Resource: "pods", UID: types.UID(fmt.Sprint("other", i))})
			}
		})
		create(f, using(pod("p0", "1"), "c"), using(pod("p1", "1"), "c"), using(pod("p2", "1"), "c"), using(pod("p3", "1"), "c"))
		// The scheduler may see the pods before the claim's update. A binding then conflicts, so any of the pods can come last.
		time.Sleep(time.Minute)
		last := fmt.Sprint("p", slices.IndexFunc([]string{"p0", "p1", "p2", "p3"}, func(name string) bool { return f.pod(name).Spec.NodeName == "" }))
		f.wantPending(last, "resourceclaim in use")
		if got := get[*resourcev1.ResourceClaim](f, "default", "c").Status.ReservedFor; len(got) != limit || f.perNode()["a"] != 4 {
			t.Fatalf("%d reservations, pods %v", len(got), f.perNode())
		}
		updateStatus(f, "default", "c", func(c *resourcev1.ResourceClaim) { c.Status.ReservedFor = c.Status.ReservedFor[:limit-1] })
		f.wantNode(last, "a")
	})
}

func TestUnreservedClaimIsAllocatedAgain(t *testing.T) {
	inBubble(t, func(f *fixture) {
		create(f, node("a", "4"), node("b", "4"))
		create(f, gpuClass())
		create(f, gpus("a", "x"), gpus("b", "x"))
		create(f, gpuClaim("c"))
		f.start("s")
		create(f, using(pod("p", "3"), "c"))
		f.wantNode("p", "a")
		create(f, using(pod("q", "3"), "c"))
		f.wantPending("q", "1 Insufficient cpu, 1 resourceclaim not available on the node")
		updateStatus(f, "default", "c", func(c *resourcev1.ResourceClaim) { c.Status.ReservedFor = nil })
		f.wantNode("q", "b")
	})
}

func TestCELErrorOnOneNodeKeepsThePodPending(t *testing.T) {
	inBubble(t, func(f *fixture) {
		create(f, node("a", "4"), node("b", "4"))
		create(f, gpuClass())
		bare := gpus("b", "x")
		bare.Spec.Devices[0].Attributes = nil
		create(f, gpus("a", "x"), bare)
		create(f, gpuClaim("c", func(r *resourcev1.ExactDeviceRequest) {
			r.Selectors = selectors(`device.attributes["gpu.example.com"].model == "x"`)
		}))
		s, _ := f.start("s")
		create(f, using(pod("p", "1"), "c"))
		f.wantPending("p", "CEL runtime error")
		f.wantExplained(s, "p", "CEL runtime error", "has()")
	})
}

func TestPrioritizedListChoosesTheNode(t *testing.T) {
	inBubble(t, func(f *fixture) {
		create(f, node("a", "4"), node("b", "4"))
		create(f, gpuClass())
		create(f, gpus("a", "small"), gpus("b", "big"))
		f.start("s")
		for _, step := range [][2]string{{"first", "b"}, {"second", "a"}} {
			c := gpuClaim(step[0])
			c.Spec.Devices.Requests[0].Exactly = nil
			for _, model := range []string{"big", "small"} {
				c.Spec.Devices.Requests[0].FirstAvailable = append(c.Spec.Devices.Requests[0].FirstAvailable, resourcev1.DeviceSubRequest{
					Name: model, DeviceClassName: "gpu", AllocationMode: resourcev1.DeviceAllocationModeExactCount, Count: 1,
					Selectors: selectors(`device.attributes["gpu.example.com"].model == "` + model + `"`)})
			}
			create(f, c)
			create(f, using(pod(step[0], "1"), step[0]))
			f.wantNode(step[0], step[1])
		}
	})
}

func TestCapacitiesAndCountersAreNotExceeded(t *testing.T) {
	amount := func(s string) map[string]resourcev1.Counter {
		return map[string]resourcev1.Counter{"memory": {Value: resource.MustParse(s)}}
	}
	shared := gpus("a", "x")
	shared.Spec.NodeName, shared.Spec.AllNodes, shared.Spec.Devices[0].AllowMultipleAllocations = nil, new(true), new(true)
	shared.Spec.Devices[0].Capacity = map[resourcev1.QualifiedName]resourcev1.DeviceCapacity{"memory": {Value: resource.MustParse("8"),
		RequestPolicy: &resourcev1.CapacityRequestPolicy{Default: new(resource.MustParse("3"))}}}
	partitions, counters := gpus("a", "x", "x", "x"), gpus("a")
	counters.Name, counters.Spec.Pool.ResourceSliceCount, partitions.Spec.Pool.ResourceSliceCount = "counters", 2, 2
	counters.Spec.SharedCounters = []resourcev1.CounterSet{{Name: "card", Counters: amount("8")}}
	for i := range partitions.Spec.Devices {
		partitions.Spec.Devices[i].ConsumesCounters = []resourcev1.DeviceCounterConsumption{{CounterSet: "card", Counters: amount("3")}}
	}
	for name, pool := range map[string][]*resourcev1.ResourceSlice{"capacity": {shared}, "counters": {partitions, counters}} {
		inBubble(t, func(f *fixture) {
			create(f, node("a", "4"), node("b", "4"))
			create(f, gpuClass())
			create(f, pool...)
			for _, name := range []string{"x", "y", "z"} {
				create(f, gpuClaim(name))
				create(f, using(pod(name, "1"), name))
			}
			f.start("s")
			if bound := f.perNode(); bound["a"]+bound["b"] != 2 {
				t.Errorf("%s: pods %v, want 2", name, bound)
			}
		})
	}
}

func TestBindingConditions(t *testing.T) {
	for _, extended := range []bool{false, true} {
		inBubble(t, func(f *fixture) {
			create(f, node("a", "1"))
			create(f, gpuClass())
			slice := gpus("a", "x")
			slice.Spec.Devices[0].BindingConditions, slice.Spec.Devices[0].BindingFailureConditions = []string{"Ready"}, []string{"Failed"}
			create(f, slice)
			s, _ := f.start("s")
			p, name := pod("p", "1"), "c"
			if extended {
				p.Spec.Containers[0].Resources.Requests["example.com/gpu"] = resource.MustParse("1")
			} else {
				create(f, gpuClaim(name))
				using(p, name)
			}
			create(f, p)
			f.waits("p", "a")
			if extended {
				name = f.pod("p").Status.ExtendedResourceClaimStatus.ResourceClaimName
			}
			f.wantExplained(s, "p", "waits for the DRA driver gpu.example.com to report the condition Ready")
			report := func(condition string) {
				updateStatus(f, "default", name, func(c *resourcev1.ResourceClaim) {
					c.Status.Devices = []resourcev1.AllocatedDeviceStatus{{Driver: gpuDriver, Pool: "a", Device: "gpu0", Conditions: []metav1.Condition{{Type: condition, Status: metav1.ConditionTrue}}}}
				})
			}
			for _, fail := range []func(){func() { report("Failed") }, func() { time.Sleep(11 * time.Minute) }} {
				before := get[*resourcev1.ResourceClaim](f, "default", name).Status.Allocation.AllocationTimestamp
				fail()
				f.waits("p", "a")
				if c := get[*resourcev1.ResourceClaim](f, "default", name); len(c.Status.Devices) > 0 || !before.Before(c.Status.Allocation.AllocationTimestamp) {
					t.Fatalf("the claim was not allocated again: %v", c.Status)
				}
			}
			create(f, pod("other", "1"))
			f.wantPending("other", "Insufficient cpu")
			report("Ready")
			f.wantNode("p", "a")
		})
	}
}

func TestGangWithClaims(t *testing.T) {
	inBubble(t, func(f *fixture) {
		create(f, node("a", "4"))
		create(f, gpuClass())
		create(f, gpus("a", "x"))
		create(f, gpuClaim("shared"), gpuClaim("own"))
		create(f, gang(3))
		create(f, using(member(0), "shared"), using(member(1), "shared"), using(member(2), "own"))
		f.start("s")
		f.wantPending("p0", "cannot allocate all claims")
		if len(f.devicesOf("shared")) > 0 {
			t.Fatal("a gang that cannot start holds a device")
		}
		update(f, "", "a", func(s *resourcev1.ResourceSlice) { s.Spec = gpus("a", "x", "x").Spec })
		time.Sleep(time.Second)
		if f.perNode()["a"] != 3 || slices.Equal(f.devicesOf("shared"), f.devicesOf("own")) {
			t.Errorf("pods %v, devices %v and %v", f.perNode(), f.devicesOf("shared"), f.devicesOf("own"))
		}
	})
}

func TestPreemptionOnlyWhereDevicesAreFree(t *testing.T) {
	inBubble(t, func(f *fixture) {
		create(f, node("a", "1"), node("b", "1"))
		create(f, gpuClass())
		create(f, gpus("b", "x"))
		create(f, gpuClaim("c"))
		create(f, pod("on-a", "1"), pod("on-b", "1"))
		f.start("s")
		create(f, using(important("p", "1", 10), "c"))
		f.waits("p", "b")
		f.end("on-b")
		f.wantNode("p", "b")
	})
}
