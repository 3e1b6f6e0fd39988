package diagnosis

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/bounded"
	"github.com/musterhq/muster/internal/model/advice"
	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/internal/process/instant"
	"github.com/musterhq/muster/internal/security/access"
)

// restoreGrace is how long an in-place restore may take.
const restoreGrace = 2 * time.Minute

var storageCapacities = kind{"CSIStorageCapacity", "csistoragecapacities.storage.k8s.io"}

// restores reports the PVCs whose pods wait for a restore that fails or is blocked.
func (s *volumeRules) restores() {
	for claim := range each[corev1.PersistentVolumeClaim](s.scan, claims, s.namespace) {
		if claim.DeletionTimestamp != nil {
			continue
		}
		s.inPlaceRestore(claim)
		if !s.mayAwaitData(claim) {
			continue
		}
		if p := s.restoreProblem(claim); p != nil {
			p.subject, p.command = claims.of(claim), claims.of(claim).describe()
			s.report(p)
		}
	}
}

// inPlaceRestore reports a restore of a PVC that has failed, or has not finished. The PVCs of one restore share a problem.
func (s *volumeRules) inPlaceRestore(claim *corev1.PersistentVolumeClaim) {
	r, ok := localvolume.RestoringOf(claim)
	inGrace := r.Failure == "" && !s.past(r.Since, restoreGrace)
	if !ok || inGrace {
		return
	}
	p := &problem{
		subject: claims.of(claim),
		since:   r.Since,
		command: listMoments(claims.of(claim)),
	}
	if r.Failure != "" {
		p.cause = finding.RestoreFailed
		p.title = "The restore of " + claim.Name + " has failed"
		p.explanation = sentence(r.Failure)
		p.next = "Fix the cause, and repeat the restore."
	} else {
		p.cause = finding.RestoreWaiting
		p.title = "The restore of " + claim.Name + " has not finished"
		p.explanation = sentence(cmp.Or(r.Waiting, "the restore is still running"))
		p.next = "Check the volume's nodes. The restore replaces the volume's data as soon as it can."
	}
	p.id = identify(p.cause, claim.Namespace, r.ID)
	s.report(p)
}

// listMoments returns the command that lists the restore points of a PVC.
func listMoments(claim ref) command {
	return claim.action(advice.ListRestorePoints, "get")
}

// mayAwaitData is also true if the caller cannot read the volume, because the restore of a cluster does not mark the PVCs.
func (s *volumeRules) mayAwaitData(claim *corev1.PersistentVolumeClaim) bool {
	if claim.Spec.VolumeName == "" {
		return false // The restore begins when a pod is scheduled.
	}
	volume, missing := get[corev1.PersistentVolume](s.scan, ref{kind: volumes, name: claim.Spec.VolumeName})
	if volume == nil {
		return !missing
	}
	source, _ := localvolume.SourceOf(volume)
	return source.Backup
}

func (s *volumeRules) restoreProblem(claim *corev1.PersistentVolumeClaim) *problem {
	const (
		failed, waiting = "RestoreFailed", "RestoreWaiting"
		guide           = `See "Troubleshoot a restore" in the manual. Check ` + "`muster volume list`" + ` before you delete the PVC.`
	)
	// Each attempt begins with the event Restoring, so that event ends a wait, but not a failure.
	last := s.lastEvent(claims, claim, failed, waiting, "RestoreIncomplete", "Restored", "RestoreSkipped", "RestoreCancelled")
	switch {
	case last == nil:
		return nil
	case last.Reason == failed:
		return &problem{cause: failed, health: failing, since: s.began(claims, claim, last), next: "The server keeps trying. " + guide,
			title:       "The restore of " + claim.Name + " fails",
			explanation: "The last attempt to restore the volume's data failed: " + sentence(last.Message)}
	case last.Reason != waiting || s.lastEvent(claims, claim, waiting, "Restoring").Reason != waiting:
		return nil
	}
	// The first wait is for the volume itself, and ends when a pod is scheduled.
	since := instant.Latest(s.began(claims, claim, last), modified(claim))
	if !s.past(since, grace) {
		return nil
	}
	return &problem{cause: waiting, since: since, next: guide, title: "The restore of " + claim.Name + " is blocked",
		explanation: "The restore of the volume's data is waiting: " + sentence(last.Message)}
}

// secondCopies reports the volumes of which another node has a directory that is not a standby. That happens if a volume
// was restored from a backup before the node with its data rejoined.
func (s *volumeRules) secondCopies() {
	for node := range each[corev1.Node](s.scan, nodes, "") {
		orphans := orphansOf(s.scan, node.Name)
		for _, handle := range orphans.Handles {
			s.secondCopy(node, localvolume.Orphan{Dir: orphans.Dir, Handle: handle})
		}
	}
}

// orphansOf returns the orphaned volumes of a node, if the caller may know them.
func orphansOf(s *scan, node string) localvolume.OrphanList {
	capacity := lookUp(s, ref{storageCapacities, metav1.NamespaceSystem, volumebinding.CapacityName(node)})
	var orphans localvolume.OrphanList
	if capacity == nil || bounded.UnmarshalJSON([]byte(capacity.GetAnnotations()[localvolume.AnnotationOrphans]), &orphans) != nil {
		return localvolume.OrphanList{}
	}
	return orphans
}

func (s *volumeRules) secondCopy(node *corev1.Node, orphan localvolume.Orphan) {
	pv, _ := get[corev1.PersistentVolume](s.scan, ref{kind: volumes, name: orphan.Handle})
	if pv == nil || pv.Status.Phase != corev1.VolumeBound || pv.Spec.ClaimRef == nil {
		return
	}
	to, host, other := pv.Spec.ClaimRef, volumebinding.LocalHost(pv), access.HostLabel(node.Name)
	_, searching := localvolume.SourceOf(pv)
	retiring := slices.ContainsFunc(localvolume.PlacementOf(pv).Former, func(f localvolume.Former) bool { return f.Node == other })
	if host == "" || host == other || searching || retiring || (s.namespace != "" && to.Namespace != s.namespace) {
		return
	}
	s.report(&problem{cause: finding.VolumeHasSecondCopy, subject: ref{claims, to.Namespace, to.Name},
		title: to.Name + " may have newer data on node " + node.Name,
		explanation: fmt.Sprintf("Pods use the volume on node %s, but node %s has another copy in %s/%s. "+
			"If the cluster was restored from a backup, that copy may be newer. Muster does not delete it.",
			host, node.Name, orphan.Dir, orphan.Handle),
		next: "To compare the copies, follow " + localvolume.SecondCopyGuide + ".", command: forAdmin("muster volume trash list")})
}
