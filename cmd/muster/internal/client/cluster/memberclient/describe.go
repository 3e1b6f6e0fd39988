package memberclient

import (
	"strings"

	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
)

// Role returns a server's Raft role: leader, voter, waiting or non-voter.
func Role(m *clusterv1.Member) string {
	switch {
	case m.GetLeader():
		return "leader"
	case m.GetVoter():
		return "voter"
	case m.GetAwaitsThird():
		return "waiting"
	}
	return "non-voter"
}

// State returns a server's state, such as catching-up, or "" if it is unknown.
func State(m *clusterv1.Member) string {
	if m.GetState() == clusterv1.MemberState_MEMBER_STATE_UNSPECIFIED {
		return ""
	}
	return strings.ReplaceAll(strings.ToLower(strings.TrimPrefix(m.GetState().String(), "MEMBER_STATE_")), "_", "-")
}
