package statefulset_test

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
)

func TestPodThatCannotStartKeepsADeletedClaim(t *testing.T) {
	s := newSim(t, 0)
	s.change(t, map[string]string{"replicas": "1", "claims": "data", "image": "bad"})
	s.settle()
	s.pods[0].Spec.NodeName = "n"
	s.claims["data-db-0"].Status.Phase = corev1.ClaimBound
	s.disturb(t, "data-db-0", map[string]string{"is": "ending"})
	s.change(t, map[string]string{"image": "v1"})
	if plan := s.decide(); len(plan.Delete) > 0 {
		t.Errorf("pod %s is replaced", plan.Delete[0].Name)
	}
}
