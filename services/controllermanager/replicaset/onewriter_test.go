package replicaset_test

import (
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/services/controllermanager/replicaset"
)

func TestTerminatingWriterKeepsItsPlace(t *testing.T) {
	for name, c := range map[string]struct {
		replicas int32
		pods     []*corev1.Pod
		create   int
	}{
		"it is stopping":           {1, []*corev1.Pod{pod("writer", ending)}, 0},
		"it has stopped":           {1, []*corev1.Pod{pod("writer", ending, failed)}, 1},
		"its node has failed":      {1, []*corev1.Pod{pod("writer", ending, on("lost"))}, 1},
		"another pod is stopping":  {1, []*corev1.Pod{pod("reader", ending)}, 1},
		"the set grows":            {3, []*corev1.Pod{pod("writer", ending)}, 2},
		"it was an excess replica": {1, []*corev1.Pod{pod("writer", ending), pod("other")}, 0},
	} {
		plan := replicaset.Decide(replicaset.Observed{
			Set: set(c.replicas), Pods: c.pods, Now: now,
			NodeReady:         func(node string) bool { return node != "lost" },
			DelaysReplacement: func(p *corev1.Pod) bool { return p.Name == "writer" },
		})
		if plan.Create != c.create || len(plan.Delete) > 0 {
			t.Errorf("%s: creates %d pods and deletes %q, want %d and none", name, plan.Create, names(plan.Delete), c.create)
		}
	}
}
