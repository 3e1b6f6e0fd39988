package diagnosis

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/musterhq/muster/internal/model/advice"
	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/message/backuptext"
	backupv1 "github.com/musterhq/muster/proto/muster/backup/v1"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
)

// serverRules finds the problems of the control plane.
type serverRules struct {
	*scan
	nodes *nodeRules
}

func (s *serverRules) run(c *viewv1.GetControlPlaneResponse) {
	if s.namespace != "" {
		return
	}
	s.servers(c.GetServer(), c.GetRaft().GetMembers())
	s.manifests(c.GetRaft().GetMembers())
	s.settings(c.GetRaft())
	for _, place := range c.GetBackups().GetPlaces() {
		if place.GetProblem() != "" {
			p := s.report(&problem{id: identify(finding.BackupFailing, place.GetName()), cause: finding.BackupFailing, title: "Backups to " + place.GetName() + " are failing",
				explanation: sentence(place.GetProblem()), next: "Check the destination, or change it or its credentials. Then take a backup.",
				command: onCluster(advice.OpenBackups).or(onCluster(advice.SetUpBackups))})
			p.tentative = s.retriesAfterRestart(place)
			s.blameVolumes(p, place.GetName(), c.GetBackups().GetVolumes())
		}
	}
	for _, cert := range c.GetCertificates() {
		if cert.GetNotAfter() == nil {
			continue
		}
		if p := expiry(s.now, "The certificate \""+cert.GetName()+"\"", cert.GetNotBefore().AsTime(), cert.GetNotAfter().AsTime(), 30*24*time.Hour); p != nil {
			p.id, p.next, p.command = identify(p.cause, cert.GetName()), "Rotate the CA with `muster rotate ca`.", forAdmin("muster certificate list")
			if cert.GetRenews() {
				p.next = "The automatic renewal has not succeeded. Check the server's log, and run `muster certificate renew` on it."
			}
			s.report(p)
		}
	}
	if u := c.GetUpgrade(); strings.EqualFold(u.GetPhase(), "Paused") || strings.EqualFold(u.GetPhase(), "Stopped") {
		s.report(&problem{id: "UpgradePaused", cause: finding.UpgradePaused, title: "The upgrade to " + u.GetVersion() + " is paused", explanation: sentence(u.GetMessage()),
			next: "Fix the cause and run `muster upgrade resume`, or run `muster upgrade rollback`.", command: forAdmin("muster upgrade status")})
	}
}

// retriesAfterRestart reports whether a server has stopped during a backup, and the first retry is yet to begin. Later
// retries have a longer backoff.
func (s *serverRules) retriesAfterRestart(place *backupv1.Place) bool {
	const firstRetry = 6 * time.Minute
	return backuptext.IsInterrupted(place.GetProblem()) && place.GetNext().AsTime().Sub(s.now).Abs() < firstRetry
}

// servers reports the Raft members, as the server self sees them.
func (s *serverRules) servers(self string, members []*clusterv1.Member) {
	voters, up, silent := 0, 0, 0
	for _, m := range members {
		if !m.GetVoter() {
			continue
		}
		voters++
		switch m.GetState() {
		case clusterv1.MemberState_MEMBER_STATE_HEALTHY, clusterv1.MemberState_MEMBER_STATE_CATCHING_UP:
			up++
		case clusterv1.MemberState_MEMBER_STATE_UNREACHABLE:
			silent++
		}
	}
	if silent > 0 && voters-silent <= voters/2 {
		s.report(s.quorumLost(self, members))
		return
	}
	electing := !slices.ContainsFunc(members, func(m *clusterv1.Member) bool {
		return m.GetLeader() && m.GetState() != clusterv1.MemberState_MEMBER_STATE_UNREACHABLE
	})
	for _, m := range members {
		// Only a leader knows for how long a member has been unreachable.
		if electing && m.GetState() == clusterv1.MemberState_MEMBER_STATE_UNREACHABLE {
			s.undecided(m)
			continue
		}
		s.member(m, up, voters)
	}
}

// undecided records that a member's failure may be too short to be a problem. Each election restarts the grace period,
// so the member may also have failed long ago.
func (s *serverRules) undecided(m *clusterv1.Member) {
	s.gaps.Miss("Server "+m.GetId()+" has no contact with the leader, and may be restarting.", finding.ServerUnreachable)
}

// lastContact returns when a member last had contact with the leader, or zero if that is unknown.
func (s *serverRules) lastContact(m *clusterv1.Member) time.Time {
	if m.GetLastContact() == nil {
		return time.Time{}
	}
	return s.now.Add(-m.GetLastContact().AsDuration()).Truncate(time.Second)
}

func (s *serverRules) member(m *clusterv1.Member, up, voters int) {
	p := &problem{id: identify("Server", m.GetId()), since: s.lastContact(m), command: forAdmin("muster member list")}
	switch m.GetState() {
	case clusterv1.MemberState_MEMBER_STATE_DISK_FULL:
		p.cause = finding.ServerDiskFull
		p.health = failing
		p.since = time.Time{}
		p.title = "Server " + m.GetId() + " is out of disk space"
		p.explanation = "The server has too little free disk space. Without a quorum that has space, the cluster accepts only stops, deletions and small changes."
		p.next = "Free space on the filesystem of the server's data directory, by default /var/lib/muster. " +
			"Do not restart the server first: writes resume automatically."
	case clusterv1.MemberState_MEMBER_STATE_DISK_FAILED:
		p.cause = finding.DiskFailed
		p.health = failing
		p.since = time.Time{}
		p.title = "The disk of server " + m.GetId() + " has failed"
		p.explanation = sentence(m.GetDiskFailure()) + " The server cannot store writes."
		p.next = repairDisk(m.GetId())
		if node := s.nodes.troubled[m.GetId()]; node != nil && node.cause == finding.DiskFailed {
			node.explanation += " The machine is also a server, which cannot store writes."
			return
		}
	case clusterv1.MemberState_MEMBER_STATE_UNREACHABLE, clusterv1.MemberState_MEMBER_STATE_LEADERLESS:
		starting := voters == 1 && m.GetVoter() && m.GetState() == clusterv1.MemberState_MEMBER_STATE_LEADERLESS && p.since.IsZero()
		if starting { // The only server elects itself after each start.
			return
		}
		if !s.past(p.since, restartGrace) {
			s.undecided(m)
			return
		}
		p.cause = finding.ServerUnreachable
		p.title = "Server " + m.GetId() + " has no contact with the leader"
		if m.GetState() == clusterv1.MemberState_MEMBER_STATE_UNREACHABLE {
			p.title = "Server " + m.GetId() + " is unreachable"
		}
		p.explanation = fmt.Sprintf("%d of %s are available, and writes need a quorum of %d.", up, advice.Count(voters, "voting server"), voters/2+1)
		p.next = "Check the machine and its network. If the machine is gone permanently, use `muster member replace`."
		if up <= voters/2 {
			p.health = failing
		}
		if node := s.nodes.troubled[m.GetId()]; node != nil && (node.cause == finding.NodeNotReady || node.cause == finding.DiskFailed) { // One machine has failed.
			node.explanation += " The machine is also a server: " + p.explanation
			if node.cause == finding.NodeNotReady {
				node.next += " A permanently lost server also needs `muster member replace`."
			}
			return
		}
	default:
		return
	}
	s.report(p)
}

// blameVolumes adds the PVCs whose backup has failed to the problem of a destination.
func (s *serverRules) blameVolumes(p *problem, place string, volumes []*backupv1.Volume) {
	for _, v := range volumes {
		if !failedIn(v, place) || v.GetClaim() == "" || !s.source.MayList(claims.resource, v.GetNamespace()) {
			continue
		}
		s.blame(p, ref{claims, v.GetNamespace(), v.GetClaim()})
		p.next = "Check the destination and the nodes of the volumes, and then take a backup."
		p.command = forAdmin("muster volume list").or(onCluster(advice.OpenBackups))
	}
}

// failedIn reports whether a volume's last backup to a destination has failed.
func failedIn(v *backupv1.Volume, place string) bool {
	if v.GetState() != backupv1.VolumeState_VOLUME_STATE_FAILED {
		return false
	}
	return len(v.GetFailedPlaces()) == 0 || slices.Contains(v.GetFailedPlaces(), place)
}
