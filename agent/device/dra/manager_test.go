package dra_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	resourcev1 "k8s.io/api/resource/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	healthv1 "k8s.io/kubelet/pkg/apis/dra-health/v1"
	drav1 "k8s.io/kubelet/pkg/apis/dra/v1"
	drav1beta1 "k8s.io/kubelet/pkg/apis/dra/v1beta1"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/agent/plugin"
	"github.com/musterhq/muster/internal/testing/poll"
	"github.com/musterhq/muster/sdk"
)

func TestClaimsAreBatchedByDriverAndFilteredByRequest(t *testing.T) {
	r := newRig(t)
	r.driver(gpus, "gpu")
	r.driver("nic.example.com", "nic", drav1beta1.DRAPluginService)
	r.claim("x", []string{gpus, "nic.example.com"}, "p")
	r.claim("y", []string{gpus, gpus}, "p")
	r.claim("z", []string{gpus}, "p")
	pod := podWith("p", "x", "y", "z")
	pod.Spec.Containers[0].Resources.Claims = []corev1.ResourceClaim{{Name: "x", Request: "b"}, {Name: "y"}}
	r.check(r.Prepare(t.Context(), pod))
	r.check(r.Prepare(t.Context(), pod))
	r.wantDevices(pod, "gpu=x-b", "nic=x-b", "gpu=y-a", "gpu=y-b")
	r.check(r.Release(t.Context(), "p"))
	r.wantCalls("gpu prepares x y z", "nic prepares x", "gpu unprepares x y z", "nic unprepares x")
	r.wantError(r.Register(t.Context(), plugin.Info{Name: gpus, Versions: []string{"1.0.0"}}), "the node only v1.DRAPlugin")
}

func TestASharedClaimIsUnpreparedAfterItsLastPod(t *testing.T) {
	r := newRig(t)
	r.driver(gpus, "gpu")
	r.claim("x", []string{gpus}, "p", "q")
	r.check(r.Prepare(t.Context(), podWith("p", "x")))
	r.check(r.Prepare(t.Context(), podWith("q", "x")))
	r.wantError(r.Prepare(t.Context(), podWith("thief", "x")), "pod thief (thief) is not allowed to use ResourceClaim x")
	r.wantDevices(podWith("thief", "x"))
	r.restart()
	r.check(r.Release(t.Context(), "p"))
	r.check(r.Prepare(t.Context(), podWith("q", "x")))
	r.wantDevices(podWith("q", "x"), "gpu=x-a", "gpu=x-b")
	r.wantCalls("gpu prepares x")
	r.wantError(r.Release(t.Context(), "q"), "DRA driver gpu.example.com is not registered")
	r.driver(gpus, "gpu")
	r.check(r.Release(t.Context(), "q"))
	r.wantCalls("gpu unprepares x")
	r.restart()
	if len(r.Pods()) > 0 {
		t.Errorf("pods = %v", r.Pods())
	}
}

func TestAFailedCallIsUndone(t *testing.T) {
	r := newRig(t)
	r.claim("x", []string{gpus}, "p")
	pod := podWith("p", "x")
	r.wantError(r.Prepare(t.Context(), pod), "Failed to prepare dynamic resources: DRA driver gpu.example.com is not registered")
	r.check(r.Release(t.Context(), "p")) // No driver was called.
	r.driver(gpus, "gpu")
	r.fail("on fire")
	r.wantError(r.Prepare(t.Context(), pod), "NodePrepareResources failed for ResourceClaim x: on fire")
	r.fail("skip")
	r.wantError(r.Prepare(t.Context(), pod), "NodePrepareResources skipped ResourceClaim x")
	r.fail("")
	r.restart()
	r.driver(gpus, "gpu")
	r.check(r.Release(t.Context(), "p"))
	r.wantCalls("gpu prepares x", "gpu prepares x", "gpu unprepares x")
}

func TestClaimsArePreparedAgainAfterAReboot(t *testing.T) {
	r := newRig(t)
	r.driver(gpus, "gpu")
	r.claim("x", []string{gpus}, "p")
	pod := podWith("p", "x")
	r.check(r.Prepare(t.Context(), pod))
	r.bootID = "2"
	r.restart()
	r.wantError(r.Prepare(t.Context(), pod), "is not registered")
	r.driver(gpus, "gpu")
	r.check(r.Prepare(t.Context(), pod))
	r.wantDevices(pod, "gpu=x-a", "gpu=x-b")
	r.wantCalls("gpu prepares x", "gpu prepares x")
}

func TestANewPodWaitsForAForceDeletedPod(t *testing.T) {
	r := newRig(t)
	r.driver(gpus, "gpu")
	old, pod := r.claim("x", []string{gpus}, "old", "new"), podWith("new", "x")
	r.check(r.Prepare(t.Context(), podWith("old", "x")))
	for _, name := range []string{"reallocated", "a"} {
		old.ResourceVersion, old.Status.Allocation.Devices.Results[0].Device = "", name
		_, err := sdk.UpdateStatus(t.Context(), r.client, old)
		r.check(err)
		r.wantError(r.Prepare(t.Context(), pod), "ResourceClaim x is being unprepared")
		r.fail("busy")
		r.wantError(r.Release(t.Context(), "old"), "busy")
	}
	r.claim("x", []string{gpus}, "new")
	r.wantError(r.Prepare(t.Context(), pod), fmt.Sprintf("old ResourceClaim with same name x and different UID %s still exists", old.UID))
	r.fail("")
	r.check(r.Release(t.Context(), "old"))
	r.check(r.Prepare(t.Context(), pod))
}

func TestGeneratedClaims(t *testing.T) {
	r := newRig(t)
	r.driver(gpus, "gpu")
	r.claim("x", []string{gpus}, "p")
	pod := podWith("p", "x")
	pod.Spec.ResourceClaims[0] = corev1.PodResourceClaim{Name: "x", ResourceClaimTemplateName: new("template")}
	r.wantError(r.Prepare(t.Context(), pod), "not created yet")
	pod.Status.ResourceClaimStatuses = []corev1.PodResourceClaimStatus{{Name: "x", ResourceClaimName: new("x")}}
	r.wantError(r.Prepare(t.Context(), pod), "was not created for Pod")
	pod.Status.ResourceClaimStatuses[0].ResourceClaimName = nil // No claim is needed.
	pod.Spec.Containers[0].Resources.Requests = corev1.ResourceList{"example.com/gpu": resource.MustParse("1")}
	pod.Status.ExtendedResourceClaimStatus = &corev1.PodExtendedResourceClaimStatus{ResourceClaimName: "x", RequestMappings: []corev1.ContainerExtendedResourceRequest{
		{ContainerName: "other", ResourceName: "example.com/gpu", RequestName: "a"}, {ContainerName: "main", ResourceName: "example.com/gpu", RequestName: "b"},
	}}
	r.check(r.Prepare(t.Context(), pod))
	r.wantDevices(pod, "gpu=x-b")
	if !r.Provides(pod, "example.com/gpu") || r.Provides(pod, "example.com/nic") || len(r.Assigned(pod, &pod.Spec.Containers[0])) != 1 {
		t.Error("the extended resource is not attributed to the claim")
	}
}

func TestTheNewestConnectedInstanceIsCalled(t *testing.T) {
	r := newRig(t)
	r.driver(gpus, "old")
	newer := r.driver(gpus, "new")
	poll.True(t, "both instances connect", func() bool { return r.wakeUps("all") == 2 })
	r.claim("x", []string{gpus}, "p")
	r.check(r.Prepare(t.Context(), podWith("p", "x")))
	newer.stop()
	poll.NoError(t, func() error { return r.Release(t.Context(), "p") })
	r.wantCalls("new prepares x", "old unprepares x")
}

func TestTheSlicesOfDriversThatAreGoneAreDeleted(t *testing.T) {
	r := newRig(t)
	for name, node := range map[string]string{"absent": "n1", "crashed": "n1", "removed": "n1", "running": "n1", "elsewhere": "n2"} {
		driver := strings.Replace(name, "elsewhere", "removed", 1)
		_, err := sdk.Create(t.Context(), r.client, &resourcev1.ResourceSlice{Name: name, Spec: resourcev1.ResourceSliceSpec{Driver: driver, NodeName: &node}})
		r.check(err)
	}
	waitFor := func(want ...string) {
		t.Helper()
		poll.NoError(t, func() error {
			var got []string
			for slice, err := range sdk.All[*resourcev1.ResourceSlice](t.Context(), r.client, sdk.ListOptions{}) {
				r.check(err)
				got = append(got, slice.Name)
			}
			slices.Sort(got)
			if !slices.Equal(got, want) {
				return fmt.Errorf("slices = %q, want %q", got, want)
			}
			return nil
		})
	}
	// The cleanup begins with a list, which waits until the drivers have connected.
	r.stop()
	connected := make(chan struct{})
	r.cluster.Fail(func(string, any) error { <-connected; return nil })
	r.grace = time.Millisecond
	r.restart()
	crashed, removed := r.driver("crashed", "crashed"), r.driver("removed", "removed")
	r.driver("running", "running")
	poll.True(t, "the drivers connect", func() bool { return r.wakeUps("all") == 3 })
	close(connected)
	waitFor("crashed", "elsewhere", "removed", "running")
	crashed.stop()
	r.Deregister(t.Context(), removed.info)
	waitFor("elsewhere", "running")
}

func TestHealth(t *testing.T) {
	r := newRig(t)
	f := r.driver(gpus, "gpu", drav1.DRAPluginService, healthv1.DRAResourceHealthService)
	r.claim("x", []string{gpus}, "p")
	pod := podWith("p", "x")
	pod.Spec.Containers[0].Resources.Claims[0].Request = "a"
	r.check(r.Prepare(t.Context(), pod))
	wakeUps := 0
	want := func(health string) {
		t.Helper()
		poll.True(t, "the pod is woken", func() bool { return r.wakeUps("p") == wakeUps })
		s := r.Health(pod, &pod.Spec.Containers[0])[0]
		if h := s.Resources[0]; fmt.Sprintf("%s %s %s %s", s.Name, h.ResourceID, h.Health, ptr.Deref(h.Message, "-")) != "claim:x/a gpu=x-a "+health || len(s.Resources) != 1 {
			t.Errorf("status = %+v, want %s", s, health)
		}
		wakeUps++
	}
	want("Unknown -")
	a := &healthv1.DeviceIdentifier{PoolName: "pool", DeviceName: "a"}
	f.reports <- &healthv1.DeviceHealth{Device: a, Health: healthv1.HealthStatus_HEALTHY}
	want("Healthy -")
	f.reports <- &healthv1.DeviceHealth{Device: a, Health: healthv1.HealthStatus_UNHEALTHY, Message: strings.Repeat("é", 600)}
	want("Unhealthy " + strings.Repeat("é", 510) + "...")
	f.stop()
	want("Unknown -")
}

// BenchmarkPodStart measures what one claim adds to a pod's start: a read from an in-process API server, a call
// to the driver and two durable writes.
func BenchmarkPodStart(b *testing.B) {
	r := newRig(b)
	r.driver(gpus, "gpu")
	r.claim("x", []string{gpus}, "p")
	pod := podWith("p", "x")
	for b.Loop() {
		r.check(r.Prepare(b.Context(), pod))
		r.wantDevices(pod, "gpu=x-a", "gpu=x-b")
		b.StopTimer()
		r.check(r.Release(b.Context(), "p"))
		b.StartTimer()
	}
}
