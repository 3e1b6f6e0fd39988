package core

import (
	"fmt"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/musterhq/muster/internal/testing/randtest"
)

func TestSummedRequestsMatchKubernetes(t *testing.T) {
	random := randtest.New(t)
	list := func() (out corev1.ResourceList) {
		for range random.IntN(3) {
			if out == nil {
				out = corev1.ResourceList{}
			}
			name := []corev1.ResourceName{"cpu", "memory", "cpu", "memory", "example.com/gpu"}[random.IntN(5)]
			out[name] = resource.MustParse([]string{"0", "1m", "1500m", "1Gi"}[random.IntN(4)])
		}
		return out
	}
	summed := 0
	for range 5000 {
		pod := &corev1.Pod{}
		for i := range 1 + random.IntN(3) {
			c := corev1.Container{Name: fmt.Sprint(i), Resources: corev1.ResourceRequirements{Requests: list()}}
			reported := func() corev1.ResourceList {
				return []corev1.ResourceList{nil, c.Resources.Requests, list()}[random.IntN(3)]
			}
			pod.Spec.Containers = append(pod.Spec.Containers, c)
			if random.IntN(2) == 0 {
				pod.Status.ContainerStatuses = append(pod.Status.ContainerStatuses, corev1.ContainerStatus{
					Name: c.Name, AllocatedResources: reported(), Resources: &corev1.ResourceRequirements{Requests: reported()},
				})
			}
		}
		if random.IntN(5) == 0 {
			pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodResizePending, Reason: corev1.PodReasonInfeasible}}
		}
		if requests, counted, ok := summedRequests(pod); ok {
			summed++
			if want, wantCounted := effectiveRequests(pod); !requests.equal(want) || !counted.equal(wantCounted) {
				t.Fatalf("got %v and %v, want %v and %v for %v", requests, counted, want, wantCounted, pod)
			}
		}
	}
	if summed < 1000 {
		t.Errorf("only %d pods were summed", summed)
	}
}
