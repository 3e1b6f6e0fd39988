package replica

import (
	"strings"
	"testing"
	"time"

	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
)

// A member whose disk hangs no longer learns who leads.
func TestMemberWithAFailedDiskReportsTheLeader(t *testing.T) {
	members := []Member{{ID: "a", Voter: true}, {ID: "b", Voter: true}, {ID: "c", Voter: true}}
	found := map[string]*clusterv1.StatusResponse{
		"a": {Term: 2, DiskFull: true, DiskFailure: "the disk does not respond"},
		"b": {Term: 3, Leads: true},
	}
	got := memberStatuses(members, found, time.Second)
	if got[0].GetState() != clusterv1.MemberState_MEMBER_STATE_DISK_FAILED || got[0].GetLeader() || !got[1].GetLeader() {
		t.Errorf("members: %v", got)
	}
	if short := shortageOf([]string{"a"}, found); !short.failed || !strings.Contains(short.reason, "the disk does not respond") {
		t.Errorf("writes are rejected for %+v", short)
	}
}
