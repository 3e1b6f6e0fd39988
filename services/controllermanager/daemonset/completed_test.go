package daemonset_test

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/musterhq/muster/internal/model/dockercompat"
)

func TestCompletedPodStaysUntilAnUpdate(t *testing.T) {
	for surge := range int32(2) {
		s := newSim(t, 1, rolling(intstr.FromInt32(surge), intstr.FromInt32(1-surge)))
		s.settle()
		pod := s.pods[0]
		pod.Annotations = map[string]string{dockercompat.KeepCompleted: "true"}
		pod.OwnerReferences = []metav1.OwnerReference{{Kind: "DaemonSet", Controller: new(true)}}
		s.become(pod, corev1.PodSucceeded)
		if plan := s.decide(); len(plan.Create)+len(plan.Delete) > 0 || plan.Status.NumberReady != 1 || plan.Status.NumberAvailable != 1 {
			t.Errorf("surge %d: %+v", surge, plan)
		}
		s.change(t, map[string]string{"image": "v2"})
		s.settle()
		if len(s.pods) != 1 || s.pods[0].Labels[hashLabel] != "v2" {
			t.Errorf("surge %d: the rollout ends with %s", surge, s)
		}
	}
}
