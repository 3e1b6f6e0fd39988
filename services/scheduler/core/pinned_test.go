package core_test

import (
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/services/scheduler/core"
)

// pinned names nodes, in a term of the pod's affinity each.
func pinned(names ...string) podOption {
	return func(p *corev1.Pod) {
		required := &corev1.NodeSelector{}
		for _, name := range names {
			required.NodeSelectorTerms = append(required.NodeSelectorTerms, corev1.NodeSelectorTerm{
				MatchFields: []corev1.NodeSelectorRequirement{{Key: "metadata.name", Operator: corev1.NodeSelectorOpIn, Values: []string{name}}}})
		}
		p.Spec.Affinity = &corev1.Affinity{NodeAffinity: &corev1.NodeAffinity{RequiredDuringSchedulingIgnoredDuringExecution: required}}
	}
}

func orLabelled(p *corev1.Pod) {
	required := p.Spec.Affinity.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution
	required.NodeSelectorTerms = append(required.NodeSelectorTerms, corev1.NodeSelectorTerm{
		MatchExpressions: []corev1.NodeSelectorRequirement{{Key: "disk", Operator: corev1.NodeSelectorOpExists}}})
}

func TestPinnedPods(t *testing.T) {
	nodes := []*core.Node{node("a"), node("b"), node("c", allocatable("cpu", "1", "memory", "1Gi")), node("d", cordoned)}
	for _, tc := range []struct {
		name, node, message string
		pod                 *core.Pod
	}{
		{"to one", "b", "", pod("p", pinned("b"))},
		{"to either", "a", "", pod("p", pinned("z", "b", "a"))},
		{"or elsewhere", "a", "", pod("p", pinned("d"), orLabelled, func(p *corev1.Pod) {
			p.Spec.Affinity.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution.NodeSelectorTerms[1].MatchExpressions[0].Key = "kubernetes.io/hostname"
		})},
		{"to a full one", "", "0/4 nodes are available: 1 Insufficient cpu, 3 node(s) didn't satisfy plugin(s) [NodeAffinity].",
			pod("p", pinned("c"), requests("cpu", "2"))},
		{"to one that is gone", "", "0/4 nodes are available: 4 node(s) didn't satisfy plugin(s) [NodeAffinity].", pod("p", pinned("z"))},
	} {
		t.Run(tc.name, func(t *testing.T) {
			res := core.NewPlacer().Place(tc.pod, nodes)
			checkFindings(t, res)
			if (tc.node == "" && (res.Node != nil || res.Message() != tc.message)) || (tc.node != "" && (res.Node == nil || res.Node.Name != tc.node)) {
				t.Errorf("placed on %v: %s", res.Node, res.Message())
			}
		})
	}
}
