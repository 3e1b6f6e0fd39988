package statefulset_test

import "testing"

func TestCollisionCountIsReportedWithTheNextGeneration(t *testing.T) {
	s := newSim(t, 0)
	s.set.Status.ObservedGeneration = s.set.Generation
	before := s.decide().Status.CollisionCount
	s.set.Generation++
	after := s.decide().Status.CollisionCount
	if before != nil || after == nil || *after != 0 {
		t.Errorf("collisionCount is %v and then %v, want nil and then 0", before, after)
	}
}
