package podcontrol

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
)

func pod(name string) *corev1.Pod { return &corev1.Pod{Name: name} }

func TestExpectations(t *testing.T) {
	p, now := newExpectations(), time.Unix(1000, 0)
	keep := func(types.UID) bool { return true }
	p.forget("unknown", "a")
	p.cancelDelete("unknown", "1")
	if len(p.owners) != 0 {
		t.Error("taking back what was never asked is remembered")
	}
	p.creating("s", []*corev1.Pod{pod("a"), pod("b")}, now)
	p.forget("s", "a")
	if got := p.pendingCreates("s"); len(got) != 1 || got["b"].at != now {
		t.Errorf("coming: %v, want b", got)
	}
	p.deleting("s", []types.UID{"1", "2", "3"}, now)
	p.cancelDelete("s", "1")
	if got := p.pendingDeletes("s", func(uid types.UID) bool { return uid != "2" }, now); len(got) != 1 || !got["3"] {
		t.Errorf("going: %v, want 3", got)
	}
	if got := p.pendingDeletes("s", keep, now.Add(expectationTimeout+1)); len(got) != 0 {
		t.Errorf("going: %v, long after they were asked to", got)
	}
	if !p.waiting("s") {
		t.Error("b has not been seen, and is not waited for")
	}
	p.drop("s")
	if p.waiting("s") || len(p.owners) != 0 {
		t.Error("a dropped set is remembered")
	}
}
