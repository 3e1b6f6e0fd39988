package restore

import (
	"slices"
	"strconv"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
)

func TestNamespacesTakeTurns(t *testing.T) {
	var all []request
	for _, namespace := range []string{"a", "a", "b", "c"} {
		all = append(all, request{Claim: ref{Namespace: namespace}})
	}
	var order string
	for _, r := range leastRecentlyServed(slices.Values(all), map[string]time.Time{"a": time.Unix(2, 0), "b": time.Unix(1, 0)}) {
		order += r.Claim.Namespace
	}
	if order != "cbaa" {
		t.Errorf("the order is %s", order)
	}
}

func TestSixTransfersAtATimeAndOneForEachNode(t *testing.T) {
	s := New(Config{})
	for i := range 7 {
		node := &corev1.Node{Name: strconv.Itoa(i)}
		if busy := s.busy(node, true); busy != (i == 6) {
			t.Errorf("with %d transfers, busy is %t", i, busy)
		}
		s.jobs[node.Name] = &job{cancel: func() {}, transfers: true, step: step{action: fill, node: node}}
		if !s.busy(node, true) {
			t.Errorf("node %d gets a second transfer", i)
		}
	}
}
