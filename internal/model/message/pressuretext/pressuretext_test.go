package pressuretext_test

import (
	"testing"

	"github.com/musterhq/muster/internal/model/message/pressuretext"
)

func TestEnded(t *testing.T) {
	const start = "kubelet has disk pressure: less than 10% of the data directory's filesystem (pod volumes and logs) "
	for message, want := range map[string]bool{
		start + "was free recently, so no new pods are scheduled on this node until the transition period ends": true,
		start + "is free, so no new pods are scheduled on this node: delete data or enlarge the filesystem":     false,
	} {
		if got := pressuretext.Ended(message); got != want {
			t.Errorf("%q: got %t", message, got)
		}
	}
}
