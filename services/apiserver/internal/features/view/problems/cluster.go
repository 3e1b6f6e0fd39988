package problems

import (
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apiregistrationv1 "k8s.io/kube-aggregator/pkg/apis/apiregistration/v1"

	"github.com/musterhq/muster/internal/model/nodefault"
	"github.com/musterhq/muster/internal/security/access"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
)

const (
	nodeNotReady = "NodeNotReady"
	nodePressure = "NodePressure"
	// restartGrace covers the restart of an agent or a server.
	restartGrace = 10 * time.Second
)

func (s *scan) nodes() {
	for node := range each[corev1.Node](s, nodes, "", healthy) {
		p := s.nodeProblem(node)
		if fault := s.nodeFault(node); fault != nil && p == nil {
			p = fault
		} else if fault != nil && p.cause != nodeNotReady {
			s.report(fault)
		}
		if p != nil {
			s.troubled[node.Name], s.lost = s.report(p), append(s.lost, node)
		}
	}
	s.nameCollisions()
}

// nameCollisions reports the nodes that have the hostname label of an older node. Only a shortened name can collide.
func (s *scan) nameCollisions() {
	s.shortened = map[string][]*corev1.Node{}
	for item := range s.source.Items(nodes.resource, "") {
		name := item.Summary().Name
		if host := access.HostLabel(name); host != name {
			s.shortened[host] = append(s.shortened[host], as[corev1.Node](item.Object()))
		}
	}
	for host := range s.shortened {
		owner := s.hostOwner(host)
		for _, node := range s.withHost(host) {
			if node.Name == owner.Name {
				continue
			}
			s.report(&problem{cause: "NodeNameCollision", subject: nodes.of(node), since: node.CreationTimestamp.Time,
				title: "Node " + node.Name + " has the hostname label of another node",
				explanation: "Labels are cut to 63 characters. The local volumes of that label belong to the older node " + owner.Name +
					", so this node can have none.",
				next:    "Revoke the node if you do not know the machine. Otherwise drain it, and join it again with a shorter --name.",
				command: nodes.of(node).describe()})
		}
	}
}

// withHost returns the nodes whose names have a hostname label.
func (s *scan) withHost(host string) []*corev1.Node {
	if node, _ := get[corev1.Node](s, ref{kind: nodes, name: host}); node != nil {
		return append([]*corev1.Node{node}, s.shortened[host]...)
	}
	return s.shortened[host]
}

func (s *scan) hostOwner(host string) *corev1.Node { return access.HostOwner(host, s.withHost(host)) }

func (s *scan) nodeProblem(node *corev1.Node) (found *problem) {
	scarce := map[corev1.NodeConditionType]string{corev1.NodeMemoryPressure: "memory", corev1.NodeDiskPressure: "disk space", corev1.NodePIDPressure: "process IDs"}
	for _, c := range node.Status.Conditions {
		p := &problem{subject: nodes.of(node), since: c.LastTransitionTime.Time, command: nodes.of(node).describe()}
		switch {
		case c.Type == corev1.NodeReady && c.Status != corev1.ConditionTrue:
			if !s.past(p.since, restartGrace) || !s.past(node.CreationTimestamp.Time, grace) || c.Reason == "Starting" && !s.past(p.since, grace) {
				return nil
			}
			p.cause, p.health, p.title = nodeNotReady, failing, "Node "+node.Name+" is not ready"
			p.explanation, p.next = "The node cannot run pods: "+quote(c.Message), "Run `muster doctor` on the node."
			if c.Reason == "NetworkNotReady" && node.Spec.PodCIDR == "" {
				p.next = "The node has no pod CIDR. If it has the event CIDRNotAvailable, delete the Nodes of permanently removed machines."
			}
			if c.Status == corev1.ConditionUnknown {
				p.title, p.explanation = "Node "+node.Name+" is unreachable", "The node's agent has stopped responding, so its pods receive no traffic."
				p.next = "Check the machine and its network, and run `muster doctor` on it. If the machine is gone permanently, delete the Node."
			}
			if f := nodefault.Of(node, nodefault.AgentFailed); f.Reason != "" && c.Status == corev1.ConditionFalse {
				p.explanation, p.next = agentFailed(f), agentFailedNext
			}
			return p
		case c.Status == corev1.ConditionTrue && scarce[c.Type] != "" && found == nil:
			p.cause, p.title = nodePressure, fmt.Sprintf("Node %s is low on %s", node.Name, scarce[c.Type])
			p.explanation = fmt.Sprintf("The node reports %s. It may evict pods and reject new pods.", c.Type)
			p.next, found = fmt.Sprintf("Free %s on the node, or move pods to other nodes.", scarce[c.Type]), p
		}
	}
	return found
}

func (s *scan) apiServices() {
	if s.namespace != "" {
		return
	}
	for api := range each[apiregistrationv1.APIService](s, apiServices, "", healthy) {
		for _, c := range api.Status.Conditions {
			if api.Spec.Service == nil || c.Type != apiregistrationv1.Available || c.Status == apiregistrationv1.ConditionTrue || !s.past(c.LastTransitionTime.Time, grace) {
				continue
			}
			r := apiServices.of(api)
			if cause := s.backends[ref{services, api.Spec.Service.Namespace, api.Spec.Service.Name}]; cause != nil {
				cause.health = failing
				s.blame(s.report(cause), r)
				continue
			}
			s.report(&problem{cause: "APIServiceUnavailable", subject: r, health: failing, since: c.LastTransitionTime.Time, title: "API " + api.Name + " is unavailable",
				explanation: "Requests for this API fail: " + quote(c.Message), command: r.describe(),
				next: fmt.Sprintf("Repair the server behind Service %s/%s, or delete the APIService if you have uninstalled it.", api.Spec.Service.Namespace, api.Spec.Service.Name)})
		}
	}
}

func (s *scan) controlPlane(c *viewv1.GetControlPlaneResponse) {
	s.servers(c.GetServer(), c.GetRaft().GetMembers())
	s.manifests(c.GetRaft().GetMembers())
	for _, place := range c.GetBackups().GetPlaces() {
		if place.GetProblem() != "" {
			p := s.report(&problem{id: identify("BackupFailing", place.GetName()), cause: "BackupFailing", title: "Backups to " + place.GetName() + " are failing",
				explanation: sentence(place.GetProblem()), next: "Check the destination, and then run `muster backup now`.", command: "muster backup status"})
			s.blameVolumes(p, place, c.GetBackups())
		}
	}
	for _, cert := range c.GetCertificates() {
		if cert.GetNotAfter() == nil {
			continue
		}
		if p := s.expiry("The certificate \""+cert.GetName()+"\"", cert.GetNotBefore().AsTime(), cert.GetNotAfter().AsTime(), 30*24*time.Hour); p != nil {
			p.id, p.next, p.command = identify(p.cause, cert.GetName()), "Rotate the CA with `muster rotate ca`.", "muster certificate list"
			if cert.GetRenews() {
				p.next = "The automatic renewal has not succeeded. Check the server's log, and run `muster certificate renew` on it."
			}
			s.report(p)
		}
	}
	if u := c.GetUpgrade(); strings.EqualFold(u.GetPhase(), "Paused") || strings.EqualFold(u.GetPhase(), "Stopped") {
		s.report(&problem{id: "UpgradePaused", cause: "UpgradePaused", title: "The upgrade to " + u.GetVersion() + " is paused", explanation: sentence(u.GetMessage()),
			next: "Fix the cause and run `muster upgrade resume`, or run `muster upgrade rollback`.", command: "muster upgrade status"})
	}
}

// servers reports the Raft members, as the server self sees them.
func (s *scan) servers(self string, members []*clusterv1.Member) {
	var silent []string
	var since time.Time
	voters, up := 0, 0
	for _, m := range members {
		if !m.GetVoter() {
			continue
		}
		voters++
		switch m.GetState() {
		case clusterv1.MemberState_MEMBER_STATE_HEALTHY, clusterv1.MemberState_MEMBER_STATE_CATCHING_UP:
			up++
		case clusterv1.MemberState_MEMBER_STATE_UNREACHABLE:
			silent = append(silent, m.GetId())
		case clusterv1.MemberState_MEMBER_STATE_LEADERLESS:
			since = latest(since, s.lastContact(m))
		}
	}
	quorum := voters/2 + 1
	if len(silent) > 0 && voters-len(silent) < quorum {
		s.report(&problem{id: "QuorumLost", cause: "QuorumLost", health: failing, since: since, title: "The servers have lost quorum",
			explanation: fmt.Sprintf("Server %s cannot reach %s, and a quorum is %d of %s. Reads and writes fail, and this list may be out of date. Pods keep running.",
				self, enumerate(silent), quorum, count(voters, "voting server")),
			next: "Start the servers, or repair their network. Only if they are gone permanently, use `muster server recover`.", command: "muster member list"})
		return
	}
	electing := !slices.ContainsFunc(members, func(m *clusterv1.Member) bool {
		return m.GetLeader() && m.GetState() != clusterv1.MemberState_MEMBER_STATE_UNREACHABLE
	})
	for _, m := range members {
		// Only a leader knows for how long a member has been unreachable.
		if !electing || m.GetState() != clusterv1.MemberState_MEMBER_STATE_UNREACHABLE {
			s.member(m, up, voters)
		}
	}
}

// lastContact returns when a member last had contact with the leader, or zero if that is unknown.
func (s *scan) lastContact(m *clusterv1.Member) time.Time {
	if m.GetLastContact() == nil {
		return time.Time{}
	}
	return s.now.Add(-m.GetLastContact().AsDuration()).Truncate(time.Second)
}

func (s *scan) member(m *clusterv1.Member, up, voters int) {
	p := &problem{id: identify("Server", m.GetId()), since: s.lastContact(m), command: "muster member list"}
	switch m.GetState() {
	case clusterv1.MemberState_MEMBER_STATE_DISK_FULL:
		p.cause, p.health, p.since, p.title = "ServerDiskFull", failing, time.Time{}, "Server "+m.GetId()+" is out of disk space"
		p.explanation, p.next = "The server has too little free disk space to store writes.", "Free disk space on the server."
	case clusterv1.MemberState_MEMBER_STATE_UNREACHABLE, clusterv1.MemberState_MEMBER_STATE_LEADERLESS:
		if !s.past(p.since, restartGrace) {
			return
		}
		p.cause, p.title = "ServerUnreachable", "Server "+m.GetId()+" has no contact with the leader"
		if m.GetState() == clusterv1.MemberState_MEMBER_STATE_UNREACHABLE {
			p.title = "Server " + m.GetId() + " is unreachable"
		}
		p.explanation = fmt.Sprintf("%d of %s are available, and writes need a quorum of %d.", up, count(voters, "voting server"), voters/2+1)
		p.next = "Check the machine and its network. If the machine is gone permanently, use `muster member replace`."
		if up <= voters/2 {
			p.health = failing
		}
		if node := s.troubled[m.GetId()]; node != nil && node.cause == nodeNotReady { // One machine has failed.
			node.explanation += " The machine is also a server: " + p.explanation
			return
		}
	default:
		return
	}
	s.report(p)
}

// expiry returns the problem of a certificate that has expired or is about to. The notice is at most a sixth of
// the lifetime, so that a regular renewal comes first.
func (s *scan) expiry(name string, notBefore, notAfter time.Time, notice time.Duration) *problem {
	since, at := notAfter.Add(-min(notice, notAfter.Sub(notBefore)/6)), notAfter.UTC().Format("2006-01-02 15:04 MST")
	switch {
	case s.now.After(notAfter):
		return &problem{cause: "CertificateExpiring", health: failing, since: notAfter, title: name + " has expired", explanation: "Clients have rejected the certificate since " + at + "."}
	case s.now.After(since):
		return &problem{cause: "CertificateExpiring", since: since, title: name + " expires soon", explanation: "Clients will reject the certificate after " + at + "."}
	}
	return nil
}
