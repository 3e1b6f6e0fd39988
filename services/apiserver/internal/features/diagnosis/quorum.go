package diagnosis

import (
	"fmt"
	"time"

	"github.com/musterhq/muster/internal/model/advice"
	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/level"
	"github.com/musterhq/muster/internal/process/instant"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
)

const withoutQuorum = "Reads and writes fail. Running pods keep running, but no pod is scheduled, and none starts after a reboot."

// WithoutQuorum replaces Find on a server that cannot confirm that its state is current. It returns only that problem,
// because any other may be out of date. controlPlane is nil if the caller may not read it.
func WithoutQuorum(source Source, controlPlane *viewv1.GetControlPlaneResponse, now time.Time) *viewv1.WatchProblemsResponse {
	s := &serverRules{scan: newScan(source, "", now)}
	return s.only(s.quorumLost(controlPlane.GetServer(), controlPlane.GetRaft().GetMembers()))
}

// NotServing replaces Find on a server that has a quorum, but waits for an upgrade of the others or for a migration.
func NotServing(source Source, obstacle error, now time.Time) *viewv1.WatchProblemsResponse {
	s := &serverRules{scan: newScan(source, "", now)}
	return s.only(&problem{
		id: string(finding.QuorumLost), cause: finding.QuorumLost, health: failing,
		title:       "The server cannot finish its upgrade",
		explanation: fmt.Sprintf("The server rejects reads and writes: %v. Running pods keep running.", obstacle),
		next:        `Follow "Upgrade from before ` + level.FloorRelease + `" in the manual.`,
		command:     forAdmin("muster member list"),
	})
}

func (s *serverRules) only(p *problem) *viewv1.WatchProblemsResponse {
	return &viewv1.WatchProblemsResponse{
		Total:      1,
		Problems:   []*viewv1.Problem{s.message(p)},
		Incomplete: []string{"Nothing else was checked, because the server's copy of the cluster's state may be out of date."},
	}
}

// quorumLost describes the voters as the server self sees them. members is empty if they are unknown.
func (s *serverRules) quorumLost(self string, members []*clusterv1.Member) *problem {
	p := &problem{id: string(finding.QuorumLost), cause: finding.QuorumLost, health: failing, title: "The servers have lost quorum", command: forAdmin("muster member list")}
	var reachable, silent []string
	for _, m := range members {
		switch {
		case !m.GetVoter():
		case m.GetState() == clusterv1.MemberState_MEMBER_STATE_UNREACHABLE:
			silent = append(silent, m.GetId())
		default:
			reachable = append(reachable, m.GetId())
		}
		if m.GetState() == clusterv1.MemberState_MEMBER_STATE_LEADERLESS {
			p.since = instant.Latest(p.since, s.lastContact(m))
		}
	}
	voters := len(reachable) + len(silent)
	quorum := voters/2 + 1
	switch {
	case voters == 0:
		p.explanation = "The server that responds cannot reach a quorum of the servers."
		p.next = "Start the servers that are down, or repair their network."
	case len(reachable) >= quorum:
		p.title = "The servers have no working leader"
		p.explanation = fmt.Sprintf("Server %s reaches %s, but no leader responds to its reads.", self, advice.Enumerate(reachable))
		p.next = "If this lasts, check the servers' disks, load and logs."
	default:
		p.explanation = fmt.Sprintf("Server %s cannot reach %s, and a quorum is %d of %s.", self, advice.Enumerate(silent), quorum, advice.Count(voters, "voting server"))
		p.next = fmt.Sprintf("Start %s, or repair the network. Only if a quorum is gone permanently, use `muster server recover` on a remaining server.", advice.Enumerate(silent))
	}
	if len(reachable) > 0 && len(reachable) < quorum {
		p.explanation += " Reachable: " + advice.Enumerate(reachable) + "."
	}
	p.explanation += " " + withoutQuorum
	return p
}
