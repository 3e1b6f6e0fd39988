package problems

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/volumebinding"
	backupv1 "github.com/musterhq/muster/proto/muster/backup/v1"
)

// firstCopyGrace is how long the first copy to a standby may take.
const firstCopyGrace = 30 * time.Minute

// copyTime is the format of the time of a copy.
const copyTime = time.DateTime + " MST"

// standbys reports local volumes whose data is lost, or whose standby needs attention. It runs after the other rules, because a stale
// standby explains no failure of a pod.
func (s *scan) standbys() {
	for pv := range each[corev1.PersistentVolume](s, volumes, "") {
		if pv.Status.Phase == corev1.VolumeReleased && s.namespace == "" {
			s.releasedStandby(pv)
		}
		to := pv.Spec.ClaimRef
		if to == nil || pv.Status.Phase != corev1.VolumeBound || s.namespace != "" && to.Namespace != s.namespace || volumebinding.LocalHost(pv) == "" {
			continue
		}
		if localvolume.DataLost(pv) != "" {
			s.dataLost(pv)
			continue
		}
		if !localvolume.PolicyOf(pv.Annotations).Standby && localvolume.PlacementOf(pv).Standby == "" {
			continue
		}
		claim, _ := get[corev1.PersistentVolumeClaim](s, ref{claims, to.Namespace, to.Name})
		if _, filling := localvolume.SourceOf(pv); filling || claim == nil || claim.DeletionTimestamp != nil {
			continue
		}
		if p := s.standbyProblem(pv, claim); p != nil {
			p.subject, p.command = claims.of(claim), cmp.Or(p.command, claims.of(claim).describe())
			s.report(p)
		}
	}
}

// releasedStandby reports a volume without a PVC whose standby has the only copy.
func (s *scan) releasedStandby(pv *corev1.PersistentVolume) {
	host, standby := volumebinding.LocalHost(pv), localvolume.PlacementOf(pv).Standby
	if standby == "" || pv.DeletionTimestamp != nil {
		return
	}
	if down, since := s.hostDown(host); down || localvolume.DataLost(pv) != "" {
		s.report(&problem{cause: "VolumeAwaitsPromotion", subject: volumes.of(pv), since: since,
			title:       pv.Name + " has only its standby copy",
			explanation: fmt.Sprintf("The volume's PVC was deleted, and its data on node %s is unavailable. Node %s keeps a copy.", host, standby),
			next:        "To use the data, promote the standby and bind the volume to a new PVC. Otherwise delete the PersistentVolume.",
			command:     shell("muster volume promote pv/%s", pv.Name)})
	}
}

func (s *scan) dataLost(pv *corev1.PersistentVolume) {
	claim, _ := get[corev1.PersistentVolumeClaim](s, ref{claims, pv.Spec.ClaimRef.Namespace, pv.Spec.ClaimRef.Name})
	if claim == nil {
		return
	}
	p := &problem{cause: "VolumeDataLost", subject: claims.of(claim), health: failing, title: claim.Name + " has lost its data",
		explanation: fmt.Sprintf("Node %s has lost the volume's data: %s.", volumebinding.LocalHost(pv), localvolume.DataLost(pv)),
		next:        "Mount the disk or restore the directory if you can. No standby has a copy, so otherwise restore a backup or a snapshot.",
		command:     shell("muster volume list -n %s", claim.Namespace)}
	if standby, copied := localvolume.PlacementOf(pv).Standby, localvolume.StandbyTime(claim); standby != "" && !copied.IsZero() {
		p.explanation += fmt.Sprintf(" The standby on node %s has a copy as of %s.", standby, copied.UTC().Format(copyTime))
		p.next = "Mount the disk or restore the directory, which loses no writes. Or promote the standby, which loses the writes after that time."
		p.command = shell("muster volume promote %s -n %s", claim.Name, claim.Namespace)
	}
	s.report(p)
}

func (s *scan) standbyProblem(pv *corev1.PersistentVolume, claim *corev1.PersistentVolumeClaim) *problem {
	host, placement, copied := volumebinding.LocalHost(pv), localvolume.PlacementOf(pv), localvolume.StandbyTime(claim)
	staleAfter, at := localvolume.PolicyOf(pv.Annotations).StaleAfter(), copied.UTC().Format(copyTime)
	const check = "Check both nodes, their free disk space, and the logs of their agents."
	lack := localvolume.StandbyLack(claim)
	var p *problem
	switch down, since := s.hostDown(host); {
	case down && placement.Standby != "" && !copied.IsZero():
		p = &problem{cause: "VolumeAwaitsPromotion", health: failing, since: since, title: claim.Name + " waits for the promotion of its standby",
			explanation: fmt.Sprintf("Node %s has the volume, but is not ready. The standby on node %s has a copy as of %s.", host, placement.Standby, at),
			next:        "Repair the node, which loses no writes. Or power it off and promote the standby, which loses the writes after that time.",
			command:     shell("muster volume promote %s -n %s", claim.Name, claim.Namespace)}
		if strings.HasPrefix(placement.Problem, "Node "+host+" ") { // It repeats the explanation.
			return p
		}
	case placement.Standby == "" && s.past(modified(pv), grace):
		p = &problem{cause: "StandbyMissing", title: claim.Name + " has no standby",
			explanation: fmt.Sprintf("The volume requests a standby, but only node %s has its data.", host),
			next:        "Add or repair a node that has capacity for the volume and can run its pods."}
	case placement.Standby != "" && lack != "" && lack != localvolume.ReasonNoCopy:
		p = &problem{cause: "StandbyMissing", title: claim.Name + " has no complete standby copy", next: check,
			explanation: sentence(localvolume.StandbyCondition(claim).Message)}
		if strings.HasPrefix(placement.Problem, "The standby's node ") { // It repeats the explanation.
			return p
		}
	case placement.Standby != "" && copied.IsZero() && s.past(modified(pv), firstCopyGrace):
		p = &problem{cause: "StandbyMissing", title: claim.Name + " has no complete standby copy", next: check,
			explanation: fmt.Sprintf("The full copy from node %s to node %s has not finished.", host, placement.Standby)}
	case placement.Standby != "" && !copied.IsZero() && s.past(copied, staleAfter):
		p = &problem{cause: "StandbyStale", since: copied.Add(staleAfter), title: "The standby of " + claim.Name + " is stale", next: check,
			explanation: fmt.Sprintf("The copy on node %s is from %s. If node %s fails, later writes are lost.", placement.Standby, at, host)}
	default:
		return nil
	}
	if placement.Problem != "" {
		p.explanation += " " + sentence(placement.Problem)
	}
	return p
}

// hostDown reports whether the node with a hostname label is not ready or has been deleted, and since when.
func (s *scan) hostDown(host string) (bool, time.Time) {
	node := s.hostOwner(host)
	if node == nil {
		return s.source.MayList(nodes.resource, ""), time.Time{}
	}
	if p := s.troubled[node.Name]; p != nil {
		return p.cause == nodeNotReady, p.since
	}
	return false, time.Time{}
}

// blameVolumes adds the PVCs whose backup has failed to the problem of a destination.
func (s *scan) blameVolumes(p *problem, place *backupv1.Place, status *backupv1.GetStatusResponse) {
	for _, v := range status.GetVolumes() {
		// With several destinations, the reason begins with the name of the one that failed.
		elsewhere := slices.ContainsFunc(status.GetPlaces(), func(other *backupv1.Place) bool {
			return other != place && strings.HasPrefix(v.GetReason(), other.GetName()+": ")
		})
		if v.GetState() == backupv1.VolumeState_VOLUME_STATE_FAILED && !elsewhere && v.GetClaim() != "" && s.source.MayList(claims.resource, v.GetNamespace()) {
			s.blame(p, ref{claims, v.GetNamespace(), v.GetClaim()})
			p.next, p.command = "Check the destination and the nodes of the volumes, and then run `muster backup now`.", "muster volume list"
		}
	}
}
