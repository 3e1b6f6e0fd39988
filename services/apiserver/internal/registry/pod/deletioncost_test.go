package pod_test

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/services/apiserver/internal/registry/kindtest"
)

func TestDeletionCost(t *testing.T) {
	k := kindtest.Kind(t, "pods")
	costing := func(value string) *corev1.Pod {
		obj := kindtest.Prepare(k, kindtest.Decode(t, k, kindtest.PlainPod)).(*corev1.Pod)
		obj.Annotations = map[string]string{corev1.PodDeletionCost: value}
		return obj
	}
	refused := func(value string) string {
		return `metadata.annotations[controller.kubernetes.io/pod-deletion-cost]: Invalid value: "` + value + `": must be a 32bit integer`
	}
	for _, good := range []string{"0", "10", "-2147483648"} {
		kindtest.WantErrors(t, kindtest.ValidateNew(k, costing(good)))
	}
	for _, bad := range []string{"", "low", "+10", "008", "2147483648"} {
		kindtest.WantErrors(t, kindtest.ValidateNew(k, costing(bad)), refused(bad))
	}
	kindtest.WantErrors(t, kindtest.ValidateChange(k, costing("low"), costing("1")), refused("low"))
	kindtest.WantErrors(t, kindtest.ValidateChange(k, costing("low"), costing("high")))
	made := costing("low")
	made.OwnerReferences = []metav1.OwnerReference{{APIVersion: "apps/v1", Kind: "ReplicaSet", Name: "web", UID: "1", Controller: new(true)}}
	kindtest.WantErrors(t, kindtest.ValidateNew(k, made))
}
