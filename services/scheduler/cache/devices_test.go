package cache_test

import (
	"fmt"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	resourcev1 "k8s.io/api/resource/v1"

	"github.com/musterhq/muster/services/scheduler/cache"
	"github.com/musterhq/muster/services/scheduler/core"
	"github.com/musterhq/muster/services/scheduler/core/devices"
)

// withDevices returns a cache with a pool on each node, or with one pool for all nodes.
func withDevices(nodes, perPool int, shared bool) *cache.Cache {
	c := cache.New(nil)
	c.RecordDevices(func(d *devices.Cache) {
		d.SetClass(nil, &resourcev1.DeviceClass{Name: "gpu", Spec: resourcev1.DeviceClassSpec{
			Selectors: []resourcev1.DeviceSelector{{CEL: &resourcev1.CELDeviceSelector{Expression: `device.attributes["example.com"].model == "big"`}}}}})
	})
	for i := range nodes {
		name := fmt.Sprint("n", i)
		c.SetNode(node(name))
		s := &resourcev1.ResourceSlice{Name: name, Spec: resourcev1.ResourceSliceSpec{
			Driver: "example.com", NodeName: &name, Pool: resourcev1.ResourcePool{Name: name, ResourceSliceCount: 1}}}
		if shared {
			s.Spec.NodeName, s.Spec.AllNodes = nil, new(true)
		}
		for j := range perPool {
			s.Spec.Devices = append(s.Spec.Devices, resourcev1.Device{Name: fmt.Sprint("d", j),
				Attributes: map[resourcev1.QualifiedName]resourcev1.DeviceAttribute{"model": {StringValue: new("big")}}})
		}
		if !shared || i == 0 {
			c.RecordDevices(func(d *devices.Cache) { d.SetSlice(nil, s) })
		}
	}
	return c
}

// placeWithClaim places a pod with a new claim, which has a request for each count.
func placeWithClaim(c *cache.Cache, namespace, name string, counts ...int64) core.Result {
	claim := &resourcev1.ResourceClaim{Namespace: namespace, Name: name, ResourceVersion: "1"}
	for i, count := range counts {
		claim.Spec.Devices.Requests = append(claim.Spec.Devices.Requests, resourcev1.DeviceRequest{Name: fmt.Sprint("r", i),
			Exactly: &resourcev1.ExactDeviceRequest{DeviceClassName: "gpu", AllocationMode: resourcev1.DeviceAllocationModeExactCount, Count: count}})
	}
	c.RecordDevices(func(d *devices.Cache) { d.SetClaim(nil, claim) })
	p := pod(name, "")
	p.Namespace, p.Spec.Containers[0].Resources.Requests = namespace, nil
	p.Spec.ResourceClaims = []corev1.PodResourceClaim{{Name: "gpu", ResourceClaimName: &name}}
	return c.Place([]*core.Pod{core.NewPod(p)})[0]
}

// The search for 32 of 31 devices, in several requests, does not end by itself.
func TestEndlessSearchesOnlyDelayTheirNamespace(t *testing.T) {
	c := withDevices(1, 31, false)
	for i := 0; ; i++ {
		res := placeWithClaim(c, "slow", fmt.Sprint("p", i), 8, 8, 8, 8)
		if res.RetrySoon && i > 0 {
			break
		}
		if !res.Backoff || !strings.Contains(res.Message(), "timed out trying to allocate devices") || i > 5 {
			t.Fatalf("attempt %d: %+v", i, res)
		}
	}
	if res := placeWithClaim(c, "default", "quick", 1); res.Node == nil {
		t.Errorf("a pod of another namespace: %+v", res)
	}
}

func BenchmarkDevices(b *testing.B) {
	for _, c := range []struct {
		name          string
		perPool, pods int
		shared        bool
	}{{"local", 8, 4000, false}, {"shared", 128, 128, true}} {
		b.Run(c.name, func(b *testing.B) {
			for b.Loop() {
				cluster := withDevices(500, c.perPool, c.shared)
				for i := range c.pods {
					if res := placeWithClaim(cluster, "default", fmt.Sprint("p", i), 1); res.Node == nil {
						b.Fatalf("pod %d: %+v", i, res)
					}
				}
			}
			b.ReportMetric(float64(b.N*c.pods)/b.Elapsed().Seconds(), "pods/s")
		})
	}
}
