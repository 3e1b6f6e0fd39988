package cli

import (
	"bytes"
	"strings"
	"testing"

	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
)

func TestMemberListReportsWaitingServer(t *testing.T) {
	var out bytes.Buffer
	members := []*clusterv1.Member{{Id: "s1", Voter: true, Leader: true}, {Id: "s2", AwaitsThird: true}}
	if err := printMembers(&out, &clusterv1.ListMembersResponse{Members: members}); err != nil {
		t.Fatal(err)
	}
	for _, words := range []string{"waiting", "Server s2 is waiting for a third"} {
		if !strings.Contains(out.String(), words) {
			t.Errorf("%q is not in\n%s", words, &out)
		}
	}
}

// Without a leader, kubectl hangs, so this list must say why.
func TestMemberListWarnsWithoutLeader(t *testing.T) {
	for _, led := range []bool{true, false} {
		var out bytes.Buffer
		members := []*clusterv1.Member{{Id: "s1", Voter: true, Leader: led}, {Id: "s2", Voter: true}}
		if err := printMembers(&out, &clusterv1.ListMembersResponse{Members: members}); err != nil {
			t.Fatal(err)
		}
		if strings.Contains(out.String(), "The cluster has no leader") == led {
			t.Errorf("led %v:\n%s", led, &out)
		}
		if strings.Contains(out.String(), "The cluster has two voters and needs both") != led {
			t.Errorf("two voters, led %v:\n%s", led, &out)
		}
	}
}
