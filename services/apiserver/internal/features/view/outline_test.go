package view_test

import (
	"fmt"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	resourcehelper "k8s.io/component-helpers/resource"
	"sigs.k8s.io/randfill"

	"github.com/musterhq/muster/services/apiserver/internal/features/diagnosis/health"
	"github.com/musterhq/muster/services/apiserver/internal/features/view"
	"github.com/musterhq/muster/services/apiserver/internal/registry/kindtest"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// A column or a health rule that reads another field of a pod needs that field in a mask.
func TestOutlineLooksLikeTheWholePod(t *testing.T) {
	kind, now := kindtest.Kind(t, "pods"), time.Now()
	describe := func(pod *corev1.Pod) string {
		h, word := health.Of(pod)
		requests := resourcehelper.PodRequests(pod, resourcehelper.PodResourcesOptions{})
		return fmt.Sprint(h, word, kindtest.Cells(kind, pod, now, true), pod.Labels, requests.Cpu().MilliValue())
	}
	words := []string{"", "True", "False", "Ready", "PodScheduled", "Initialized", "Running", "Failed", "Always", "cpu", "Completed"}
	word := func(c randfill.Continue) string { return words[c.Intn(len(words))] }
	fill := randfill.NewWithSeed(1).NilChance(0.5).NumElements(0, 3).Funcs(
		func(s *string, c randfill.Continue) { *s = word(c) },
		func(s *corev1.PodPhase, c randfill.Continue) { *s = corev1.PodPhase(word(c)) },
		func(s *corev1.ConditionStatus, c randfill.Continue) { *s = corev1.ConditionStatus(word(c)) },
		func(s *corev1.PodConditionType, c randfill.Continue) { *s = corev1.PodConditionType(word(c)) },
		func(s *corev1.ContainerRestartPolicy, c randfill.Continue) {
			*s = corev1.ContainerRestartPolicy(word(c))
		},
		func(s *corev1.ResourceName, c randfill.Continue) { *s = corev1.ResourceName(word(c)) },
		func(q *resource.Quantity, c randfill.Continue) {
			*q = *resource.NewQuantity(c.Int63n(100), resource.DecimalSI)
		},
		func(*metav1.FieldsV1, randfill.Continue) {},
	)
	var previous *corev1.Pod
	for i := range 600 {
		pod := &corev1.Pod{}
		fill.Fill(pod)
		if i%10 > 0 {
			pod.DeletionTimestamp = nil
		}
		if i%3 > 0 { // a replica of the previous pod
			previous.Spec.NodeName, previous.Status.PodIPs = pod.Spec.NodeName, pod.Status.PodIPs
			pod = previous
		}
		previous = pod
		value, err := pod.Marshal()
		if err != nil {
			t.Fatal(err)
		}
		outline, ok := view.OutlinePod(state.NewEntry(state.Key{Resource: "pods", Name: "p"}, value, 1))
		if !ok {
			t.Fatalf("pod %d has no outline", i)
		}
		equal(t, fmt.Sprint("pod ", i), describe(outline), describe(pod))
	}
}

func TestOutlineLooksLikeTheWholeCRD(t *testing.T) {
	kind := kindtest.Kind(t, crds)
	now := time.Now()
	describe := func(crd *apiextensionsv1.CustomResourceDefinition) string {
		h, word := health.Of(crd)
		return fmt.Sprint(h, word, kindtest.Cells(kind, crd, now, true), crd.Labels)
	}
	crd := &apiextensionsv1.CustomResourceDefinition{}
	crd.CreationTimestamp = metav1.NewTime(now)
	crd.Labels = map[string]string{"a": "b"}
	crd.Spec.Group = "example.com"
	crd.Spec.Versions = []apiextensionsv1.CustomResourceDefinitionVersion{{Name: "v1"}}
	crd.Status.Conditions = []apiextensionsv1.CustomResourceDefinitionCondition{{Type: apiextensionsv1.Established, Status: "True"}}
	value, err := crd.Marshal()
	if err != nil {
		t.Fatal(err)
	}
	outline, ok := view.OutlineCRD(state.NewEntry(state.Key{Resource: crds, Name: "c"}, value, 1))
	equal(t, "has an outline", ok, true)
	equal(t, "outline", describe(outline), describe(crd))
	equal(t, "versions", len(outline.Spec.Versions), 0)
}
