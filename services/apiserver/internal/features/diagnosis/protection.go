package diagnosis

import (
	"cmp"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/advice"
	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/volumebinding"
)

// firstCopyGrace is how long the first copy to a standby may take.
const firstCopyGrace = 30 * time.Minute

// copyTime is the format of the time of a copy.
const copyTime = time.DateTime + " MST"

// standbys reports local volumes whose data is lost, or whose standby needs attention. It runs after the other rules, because a stale
// standby explains no failure of a pod.
func (s *volumeRules) standbys() {
	for pv := range each[corev1.PersistentVolume](s.scan, volumes, "") {
		if s.noteOptionalStandby(pv) {
			continue
		}
		if pv.Status.Phase == corev1.VolumeReleased && s.namespace == "" {
			s.releasedStandby(pv)
		}
		to := pv.Spec.ClaimRef
		if to == nil || pv.Status.Phase != corev1.VolumeBound || (s.namespace != "" && to.Namespace != s.namespace) || volumebinding.LocalHost(pv) == "" {
			continue
		}
		if localvolume.DataLost(pv) != "" {
			s.dataLost(pv)
			continue
		}
		if !localvolume.PolicyOf(pv.Annotations).Standby && localvolume.PlacementOf(pv).Standby == "" {
			continue
		}
		claim, _ := get[corev1.PersistentVolumeClaim](s.scan, ref{claims, to.Namespace, to.Name})
		if _, filling := localvolume.SourceOf(pv); filling || claim == nil || claim.DeletionTimestamp != nil {
			continue
		}
		if p := s.standbyProblem(pv, claim); p != nil {
			p.subject = claims.of(claim)
			p.command = p.command.or(p.subject.describe())
			s.reportStandby(p, localvolume.PlacementOf(pv).Standby)
		}
	}
}

// noteOptionalStandby reports whether a volume with an optional standby is on a failed node, and adds that to the node's
// problem. Nearly every volume has such a standby, so a separate problem would raise a second alert at every reboot.
func (s *volumeRules) noteOptionalStandby(pv *corev1.PersistentVolume) bool {
	node := s.nodes.hostProblem(volumebinding.LocalHost(pv))
	if node == nil || !localvolume.PlacementOf(pv).Optional || localvolume.DataLost(pv) != "" {
		return false
	}
	node.note("promotion", "The node has volumes with standbys. If the machine is off, `muster volume promote` continues a volume "+
		"on another node, without its latest writes.")
	return true
}

// reportStandby attributes a stale or missing standby to the failure of its node, if that node has failed.
func (s *volumeRules) reportStandby(p *problem, standby string) {
	node := cmp.Or(s.nodes.hostProblem(standby), s.nodes.diskProblem(standby))
	if node == nil || p.cause == finding.VolumeAwaitsPromotion {
		s.report(p)
		return
	}
	node.note("standby", "The standby copies on the node are not being updated.")
	s.blame(node, p.subject)
}

// claimStandbys reports what the PVCs show of their standbys, to a caller who may not list PersistentVolumes.
func (s *volumeRules) claimStandbys() {
	if s.source.MayList(volumes.resource, "") {
		return
	}
	for claim := range each[corev1.PersistentVolumeClaim](s.scan, claims, s.namespace) {
		policy, copied := localvolume.PolicyOf(claim.Annotations), localvolume.StandbyTime(claim)
		staleAfter := localvolume.StaleAfter(claim.Annotations)
		p := &problem{subject: claims.of(claim), next: "Ask an administrator to check the volume's nodes.", namesAdmin: true,
			command: claims.of(claim).describe()}
		switch lack := localvolume.StandbyLack(claim); {
		case claim.DeletionTimestamp != nil:
			continue
		case lack == localvolume.ReasonDiskFull && !policy.Standby: // An optional standby needs free space.
			continue
		case lack != "" && lack != localvolume.ReasonNoCopy:
			p.cause = finding.StandbyMissing
			p.title = claim.Name + " has no complete standby copy"
			p.explanation = sentence(localvolume.StandbyCondition(claim).Message)
		case policy.Standby && !copied.IsZero() && s.past(copied, staleAfter):
			p.cause = finding.StandbyStale
			p.title = "The standby of " + claim.Name + " is stale"
			p.since = copied.Add(staleAfter)
			p.explanation = fmt.Sprintf("The copy is from %s. If the volume's node fails, later writes are lost.", copied.UTC().Format(copyTime))
		default:
			continue
		}
		s.report(p)
	}
}

// releasedStandby reports a volume without a PVC whose standby has the only copy.
func (s *volumeRules) releasedStandby(pv *corev1.PersistentVolume) {
	host, standby := volumebinding.LocalHost(pv), localvolume.PlacementOf(pv).Standby
	if standby == "" || pv.DeletionTimestamp != nil {
		return
	}
	if down, since := s.nodes.hostDown(host); down || localvolume.DataLost(pv) != "" {
		s.report(&problem{cause: finding.VolumeAwaitsPromotion, subject: volumes.of(pv), since: since,
			title:       pv.Name + " has only its standby copy",
			explanation: fmt.Sprintf("The volume's PVC was deleted, and its data on node %s is unavailable. Node %s keeps a copy.", host, standby),
			next:        "To use the data, promote the standby and bind the volume to a new PVC. Otherwise delete the PersistentVolume.",
			command:     volumes.of(pv).action(advice.Promote, "patch")})
	}
}

func (s *volumeRules) dataLost(pv *corev1.PersistentVolume) {
	claim, _ := get[corev1.PersistentVolumeClaim](s.scan, ref{claims, pv.Spec.ClaimRef.Namespace, pv.Spec.ClaimRef.Name})
	if claim == nil || isReplaced(pv, claim) {
		return
	}
	p := &problem{cause: finding.VolumeDataLost, subject: claims.of(claim), health: failing, title: claim.Name + " has lost its data",
		explanation: fmt.Sprintf("Node %s has lost the volume's data: %s.", volumebinding.LocalHost(pv), localvolume.DataLost(pv)),
		next:        "Mount the disk or restore the directory if you can. No standby has a copy, so otherwise restore a backup or a snapshot.",
		command:     listMoments(claims.of(claim))}
	if standby, copied := localvolume.PlacementOf(pv).Standby, localvolume.StandbyTime(claim); standby != "" && !copied.IsZero() {
		p.explanation += fmt.Sprintf(" The standby on node %s has a copy as of %s.", standby, copied.UTC().Format(copyTime))
		p.next = "Mount the disk or restore the directory, which loses no writes. Or promote the standby, which loses the writes after that time."
		p.command = promote(claim)
	}
	if disk := s.nodes.diskProblem(volumebinding.LocalHost(pv)); disk != nil {
		disk.note("volumes", "The local volumes on the disk are DataLost until it works again. "+
			"If it cannot be repaired, promote the standbys of the volumes that have one, and restore the others.")
		disk.command = forAdmin("muster volume list -A")
		s.blame(disk, p.subject)
		return
	}
	s.report(p)
}

func (s *volumeRules) standbyProblem(pv *corev1.PersistentVolume, claim *corev1.PersistentVolumeClaim) *problem {
	host, placement, copied := volumebinding.LocalHost(pv), localvolume.PlacementOf(pv), localvolume.StandbyTime(claim)
	staleAfter, at := localvolume.StaleAfter(pv.Annotations), copied.UTC().Format(copyTime)
	const check = "Check both nodes, their free disk space, and the logs of their agents."
	lack := localvolume.StandbyLack(claim)
	var p *problem
	switch down, since := s.nodes.hostDown(host); {
	case down && placement.Standby != "" && !copied.IsZero():
		p = &problem{id: identify(finding.VolumeAwaitsPromotion, host), cause: finding.VolumeAwaitsPromotion, health: failing, since: since,
			title:       claim.Name + " waits for the promotion of its standby",
			explanation: fmt.Sprintf("Node %s has the volume, but is not ready. The standby on node %s has a copy as of %s.", host, placement.Standby, at),
			next:        "Repair the node, which loses no writes. Or power it off and promote the standby, which loses the writes after that time.",
			command:     promote(claim), plural: "The volumes of node " + host + " wait for the promotion of their standbys"}
		if placement.Reason == localvolume.ProblemPrimaryNotReady { // It repeats the explanation.
			return p
		}
	case placement.Optional: // A notice names the volume.
		return nil
	case placement.Standby == "" && s.past(modified(pv), grace):
		p = &problem{cause: finding.StandbyMissing, title: claim.Name + " has no standby",
			explanation: fmt.Sprintf("The volume requests a standby, but only node %s has its data.", host),
			next:        "Add or repair a node that has capacity for the volume and can run its pods."}
	case placement.Standby != "" && lack != "" && lack != localvolume.ReasonNoCopy:
		p = &problem{cause: finding.StandbyMissing, title: claim.Name + " has no complete standby copy", next: check,
			explanation: sentence(localvolume.StandbyCondition(claim).Message)}
		if placement.Reason == localvolume.ProblemStandbyUnfit { // It repeats the explanation.
			return p
		}
	case placement.Standby != "" && copied.IsZero() && s.past(modified(pv), firstCopyGrace):
		p = &problem{cause: finding.StandbyMissing, title: claim.Name + " has no complete standby copy", next: check,
			explanation: fmt.Sprintf("The full copy from node %s to node %s has not finished.", host, placement.Standby)}
	case placement.Standby != "" && !copied.IsZero() && s.past(copied, staleAfter):
		p = &problem{cause: finding.StandbyStale, since: copied.Add(staleAfter), title: "The standby of " + claim.Name + " is stale", next: check,
			explanation: fmt.Sprintf("The copy on node %s is from %s. If node %s fails, later writes are lost.", placement.Standby, at, host)}
	default:
		return nil
	}
	if placement.Problem != "" {
		p.explanation += " " + sentence(placement.Problem)
	}
	return p
}

func promote(claim *corev1.PersistentVolumeClaim) command {
	return ref{kind: volumes, name: claim.Spec.VolumeName}.permits("patch", advice.Action{Kind: advice.Promote, Target: claims.of(claim).target()})
}
