package heartbeat

import (
	"testing"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	"k8s.io/utils/ptr"
)

func TestAPatchedDurationAppliesWithoutHeartbeats(t *testing.T) {
	lease := &coordinationv1.Lease{}
	extend(lease, 5)
	if got := timeoutOf(lease); got != 5*time.Second {
		t.Fatalf("the timeout is %v, want 5s", got)
	}
	lease.Spec.LeaseDurationSeconds = ptr.To[int32](600)
	if got := timeoutOf(lease); got != 0 {
		t.Errorf("the servers would release the Lease after %v", got)
	}
}
