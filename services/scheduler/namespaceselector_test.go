package scheduler_test

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func TestNamespaceSelector(t *testing.T) {
	blue := map[string]string{"team": "blue"}
	terms := []corev1.PodAffinityTerm{{TopologyKey: "name", LabelSelector: &metav1.LabelSelector{}, NamespaceSelector: &metav1.LabelSelector{MatchLabels: blue}}}
	near := &corev1.Affinity{PodAffinity: &corev1.PodAffinity{RequiredDuringSchedulingIgnoredDuringExecution: terms}}
	apart := &corev1.Affinity{PodAntiAffinity: &corev1.PodAntiAffinity{RequiredDuringSchedulingIgnoredDuringExecution: terms}}
	for _, c := range []struct {
		own, others        *corev1.Affinity
		namespace, message string
		before, after      map[string]string
	}{
		{own: near, namespace: "other", after: blue, message: "didn't match pod affinity rules"},
		{own: apart, namespace: "other", before: blue, message: "didn't match pod anti-affinity rules"},
		{others: apart, namespace: "default", before: blue, message: "didn't satisfy existing pods anti-affinity rules"},
	} {
		inBubble(t, func(f *fixture) {
			create(f, node("a", "4"))
			create(f, &corev1.Namespace{Name: c.namespace, Labels: c.before})
			p, other := pod("p", "1"), pod("other", "1")
			p.Spec.Affinity, other.Spec.Affinity, other.Namespace, other.Spec.NodeName = c.own, c.others, "other", "a"
			create(f, other, p)
			f.start("s")
			f.wantPending("p", c.message)
			update(f, "", c.namespace, func(n *corev1.Namespace) { n.Labels = c.after })
			f.wantNode("p", "a")
		})
	}
}
