package devicetainteviction

import (
	"slices"

	corev1 "k8s.io/api/core/v1"
	resourcev1 "k8s.io/api/resource/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	dra "k8s.io/dynamic-resource-allocation/resourceclaim"

	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/sdk/controller"
	"github.com/musterhq/muster/sdk/informer"
)

const (
	poolIndex = "pool"
	// taintedIndex holds only the slices with a NoExecute taint, so that healthy pools are never searched.
	taintedIndex = "tainted pool"
)

type cache struct {
	pods   *informer.Informer[*corev1.Pod]
	claims *informer.Informer[*resourcev1.ResourceClaim]
	slices *informer.Informer[*resourcev1.ResourceSlice]
	rules  *informer.Informer[*resourcev1.DeviceTaintRule]
}

func newCache(caches *controller.Caches) cache {
	c := cache{
		pods: controller.Cache[*corev1.Pod](caches), claims: controller.Cache[*resourcev1.ResourceClaim](caches),
		slices: controller.Cache[*resourcev1.ResourceSlice](caches), rules: controller.Cache[*resourcev1.DeviceTaintRule](caches),
	}
	c.slices.AddIndex(poolIndex, func(s *resourcev1.ResourceSlice) []string { return []string{poolOf(s)} })
	c.slices.AddIndex(taintedIndex, func(s *resourcev1.ResourceSlice) []string {
		if !tainted(s) {
			return nil
		}
		return []string{poolOf(s)}
	})
	c.claims.AddIndex(poolIndex, func(claim *resourcev1.ResourceClaim) (pools []string) {
		for _, r := range allocated(claim) {
			pools = append(pools, poolKey(r.Driver, r.Pool))
		}
		return pools
	})
	return c
}

func poolKey(driver, pool string) string { return driver + "/" + pool }

func poolOf(s *resourcev1.ResourceSlice) string { return poolKey(s.Spec.Driver, s.Spec.Pool.Name) }

func tainted(s *resourcev1.ResourceSlice) bool {
	return slices.ContainsFunc(s.Spec.Devices, func(d resourcev1.Device) bool {
		return slices.ContainsFunc(d.Taints, func(t resourcev1.DeviceTaint) bool { return t.Effect == resourcev1.DeviceTaintEffectNoExecute })
	})
}

func (c cache) poolTainted(pool string) bool { return len(c.slices.ByIndex(taintedIndex, pool)) > 0 }

func allocated(claim *resourcev1.ResourceClaim) []resourcev1.DeviceRequestAllocationResult {
	if claim.Status.Allocation == nil {
		return nil
	}
	return claim.Status.Allocation.Devices.Results
}

// selected returns how many of a claim's devices the rule selects.
func selected(rule *resourcev1.DeviceTaintRule, claim *resourcev1.ResourceClaim) (n int) {
	for _, r := range allocated(claim) {
		if selects(rule, r.Driver, r.Pool, r.Device) {
			n++
		}
	}
	return n
}

// consumers returns the pods for which a claim is reserved.
func consumers(claim *resourcev1.ResourceClaim) []controller.Request {
	var pods []controller.Request
	for _, r := range claim.Status.ReservedFor {
		if r.APIGroup == "" && r.Resource == "pods" {
			pods = append(pods, controller.Request{Namespace: claim.Namespace, Name: r.Name})
		}
	}
	return pods
}

// eviction returns the eviction of a pod under the rules and the slices' taints, or nil.
func (c cache) eviction(pod *corev1.Pod, rules []*resourcev1.DeviceTaintRule) *Eviction {
	if pod.Spec.NodeName == "" || !podstate.Active(pod) {
		return nil
	}
	var devices []Device
	for name, generated := range dra.PodClaims(pod) {
		claim, ok := c.claims.Get(pod.Namespace, name)
		if !ok || (generated && !metav1.IsControlledBy(claim, pod)) || !dra.IsReservedForPod(pod, claim, false) {
			continue
		}
		for _, r := range allocated(claim) {
			device := Device{DeviceRequestAllocationResult: r, Taints: c.publishedTaints(poolKey(r.Driver, r.Pool), r.Device)}
			for _, rule := range rules {
				if selects(rule, r.Driver, r.Pool, r.Device) {
					device.Taints = append(device.Taints, Taint{rule.Spec.Taint, rule.UID})
				}
			}
			devices = append(devices, device)
		}
	}
	return Decide(devices)
}

func (c cache) publishedTaints(pool, device string) []Taint {
	if !c.poolTainted(pool) {
		return nil
	}
	var taints []Taint
	for _, s := range current(c.slices.ByIndex(poolIndex, pool)) {
		if i := slices.IndexFunc(s.Spec.Devices, func(d resourcev1.Device) bool { return d.Name == device }); i >= 0 {
			for _, t := range s.Spec.Devices[i].Taints {
				taints = append(taints, Taint{DeviceTaint: t})
			}
		}
	}
	return taints
}

// progress counts the allocated devices and the pods that a rule affects.
func (c cache) progress(rule *resourcev1.DeviceTaintRule) Progress {
	var p Progress
	pods, namespaces := sets.New[controller.Request](), sets.New[string]()
	for _, claim := range c.claims.List() {
		if n := selected(rule, claim); n > 0 {
			p.Allocated += n
			pods.Insert(consumers(claim)...)
		}
	}
	evicting := rule.DeepCopy()
	evicting.Spec.Taint.Effect = resourcev1.DeviceTaintEffectNoExecute
	for key := range pods {
		if pod, ok := c.pods.Get(key.Namespace, key.Name); ok {
			if e := c.eviction(pod, []*resourcev1.DeviceTaintRule{evicting}); e != nil && len(e.Rules) > 0 {
				p.Pods++
				namespaces.Insert(pod.Namespace)
			}
		}
	}
	p.Namespaces = len(namespaces)
	return p
}

// published counts the devices in ResourceSlices that a rule selects.
func (c cache) published(rule *resourcev1.DeviceTaintRule) (n int) {
	pools := map[string][]*resourcev1.ResourceSlice{}
	for _, s := range c.slices.List() {
		pools[poolOf(s)] = append(pools[poolOf(s)], s)
	}
	for _, pool := range pools {
		for _, s := range current(pool) {
			for i := range s.Spec.Devices {
				if selects(rule, s.Spec.Driver, s.Spec.Pool.Name, s.Spec.Devices[i].Name) {
					n++
				}
			}
		}
	}
	return n
}
