package scheduler_test

import (
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	resourcev1 "k8s.io/api/resource/v1"

	schedulerv1 "github.com/musterhq/muster/proto/muster/scheduler/v1"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/services/scheduler"
)

const gpuDriver = "gpu.example.com"

func gpuClass() *resourcev1.DeviceClass {
	return &resourcev1.DeviceClass{Name: "gpu", Spec: resourcev1.DeviceClassSpec{
		Selectors: selectors(`device.driver == "` + gpuDriver + `"`), ExtendedResourceName: new("example.com/gpu")}}
}

func selectors(expression string) []resourcev1.DeviceSelector {
	return []resourcev1.DeviceSelector{{CEL: &resourcev1.CELDeviceSelector{Expression: expression}}}
}

// gpus returns a node's pool, with a device for each model.
func gpus(node string, models ...string) *resourcev1.ResourceSlice {
	s := &resourcev1.ResourceSlice{Name: node, Spec: resourcev1.ResourceSliceSpec{
		Driver: gpuDriver, NodeName: &node, Pool: resourcev1.ResourcePool{Name: node, ResourceSliceCount: 1}}}
	for i, model := range models {
		s.Spec.Devices = append(s.Spec.Devices, resourcev1.Device{Name: fmt.Sprint("gpu", i),
			Attributes: map[resourcev1.QualifiedName]resourcev1.DeviceAttribute{"model": {StringValue: &model}}})
	}
	return s
}

func gpuClaim(name string, change ...func(*resourcev1.ExactDeviceRequest)) *resourcev1.ResourceClaim {
	r := &resourcev1.ExactDeviceRequest{DeviceClassName: "gpu", AllocationMode: resourcev1.DeviceAllocationModeExactCount, Count: 1}
	for _, c := range change {
		c(r)
	}
	return &resourcev1.ResourceClaim{Namespace: "default", Name: name,
		Spec: resourcev1.ResourceClaimSpec{Devices: resourcev1.DeviceClaim{Requests: []resourcev1.DeviceRequest{{Name: "r", Exactly: r}}}}}
}

func using(p *corev1.Pod, claim string) *corev1.Pod {
	p.Spec.ResourceClaims = append(p.Spec.ResourceClaims, corev1.PodResourceClaim{Name: claim, ResourceClaimName: &claim})
	return p
}

func get[T sdk.Object](f *fixture, namespace, name string) T {
	f.Helper()
	obj, err := sdk.Get[T](f.Context(), f.client, namespace, name)
	if err != nil {
		f.Fatal(err)
	}
	return obj
}

func remove[T sdk.Object](f *fixture, namespace, name string) {
	f.Helper()
	if err := sdk.Delete[T](f.Context(), f.client, namespace, name, sdk.DeleteOptions{}); err != nil {
		f.Fatal(err)
	}
}

func update[T sdk.Object](f *fixture, namespace, name string, change func(T)) {
	f.Helper()
	obj := get[T](f, namespace, name)
	change(obj)
	if _, err := sdk.Update(f.Context(), f.client, obj); err != nil {
		f.Fatal(err)
	}
}

func updateStatus[T sdk.Object](f *fixture, namespace, name string, change func(T)) {
	f.Helper()
	obj := get[T](f, namespace, name)
	change(obj)
	if _, err := sdk.UpdateStatus(f.Context(), f.client, obj); err != nil {
		f.Fatal(err)
	}
}

// devicesOf returns the allocated devices of a claim as pool/device.
func (f *fixture) devicesOf(claim string) (out []string) {
	f.Helper()
	if a := get[*resourcev1.ResourceClaim](f, "default", claim).Status.Allocation; a != nil {
		for _, r := range a.Devices.Results {
			out = append(out, r.Pool+"/"+r.Device)
		}
	}
	return out
}

func (f *fixture) wantNode(pod, node string) {
	f.Helper()
	time.Sleep(time.Second)
	if p := f.pod(pod); p.Spec.NodeName != node {
		f.Fatalf("%s is on %q, want %q: %s", pod, p.Spec.NodeName, node, condition(p))
	}
}

func (f *fixture) wantPending(pod, message string) {
	f.Helper()
	f.wantNode(pod, "")
	if got := condition(f.pod(pod)); !strings.Contains(got, message) {
		f.Fatalf("%s has the condition %q, want %q", pod, got, message)
	}
}

// wantExplained checks that the explanation of a pod contains some texts.
func (f *fixture) wantExplained(s *scheduler.Scheduler, pod string, texts ...string) {
	f.Helper()
	r, err := s.Explain(f.Context(), &schedulerv1.ExplainRequest{Namespace: "default", Name: pod})
	if err != nil {
		f.Fatal(err)
	}
	lines := slices.Concat([]string{r.GetMessage()}, r.GetAdvice(), r.GetWaitsFor())
	for _, n := range r.GetNodes() {
		lines = append(lines, n.GetNode()+": "+strings.Join(n.GetReasons(), "; "))
	}
	for _, text := range texts {
		if all := strings.Join(lines, "\n"); !strings.Contains(all, text) {
			f.Errorf("the explanation lacks %q:\n%s", text, all)
		}
	}
}
