package points

import (
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/nodestate"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/stored"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// decide returns the next step of a replacement in the cluster with an ID.
func decide(view state.View, r *replacement, cluster string, now time.Time) *step {
	s := newStep(view, r, now)
	switch {
	case r.ID == "" && (isDeleted(s.pairs[0].target) || (!r.Exchanged && isDeleted(s.pairs[0].copied))):
		s.end() // Stopping the pods would complete the PVC's deletion.
	case r.Failure != "":
		s.expire()
	case !r.Ended.IsZero():
		s.awaitDeployment()
	case r.ID != "" && r.Cluster != cluster:
		r.Exchanged = true // That may have happened after the backup, and the copies would then have the former data.
		s.fail("the cluster was restored from a backup")
	case s.obstacle() != "":
		s.fail(s.obstacle())
	case r.Exchanged:
		s.finish()
	case now.After(r.Deadline):
		s.fail("the data was not complete within a day")
	default:
		s.stage()
	}
	return s
}

// obstacle returns what has cancelled the replacement, or "".
func (s *step) obstacle() string {
	for _, p := range s.pairs {
		needsCopy := !s.r.Exchanged || p.awaitsSwap()
		switch {
		case isDeleted(p.target):
			return "PVC " + p.Claim.Name + " was deleted"
		case needsCopy && isDeleted(p.copied):
			return "PVC " + p.Copy.Name + " was deleted, which cancels the restore"
		case p.volume == nil || p.volume.Name != p.Volume:
		case localvolume.PlacementOf(p.volume).Epoch != p.Epoch, p.volume.Annotations[localvolume.AnnotationPromote] != "":
			return "PVC " + p.Claim.Name + " has failed over or moved to another node"
		}
	}
	return ""
}

// stage exchanges nothing until all data is complete, and on the right nodes.
func (s *step) stage() {
	for _, isReady := range []func(*pair) bool{s.isComplete, s.isPlaced, s.isPrepared} {
		if slices.ContainsFunc(s.pairs, func(p *pair) bool { return !isReady(p) }) {
			return
		}
	}
	s.exchange()
}

func (s *step) isComplete(p *pair) bool {
	if awaitsPod(s.view, p.copied) {
		s.fail("PVC " + p.Copy.Name + " could not get a volume: check that a node has space for a second copy of the data")
		return false
	}
	if p.staged == nil || awaitsData(p.copied, p.staged) {
		s.waiting = "PVC " + p.Copy.Name + " is waiting for the data."
		return false
	}
	switch err := checkReplaceable(s.view, p.target); {
	case err != nil:
		s.fail(err.Error())
	case volumebinding.LocalHost(p.staged) == "", p.staged.DeletionTimestamp != nil, localvolume.DataLost(p.staged) != "":
		s.fail("the volume of PVC " + p.Copy.Name + " is deleted, lost or not local")
	case len(users(s.view, p.copied)) > 0:
		s.fail("a pod uses PVC " + p.Copy.Name)
	default:
		return true
	}
	return false
}

// isPlaced brings the complete data to the node that suits the target's pods and their other volumes.
func (s *step) isPlaced(p *pair) bool {
	host := podsHost(s.view, p.target)
	problem := localvolume.PlacementOf(p.staged).Problem
	switch {
	case isMoving(p.volume):
		s.waiting = "PVC " + p.Claim.Name + " is moving to another node."
	case isMoving(p.staged):
		s.waiting = "The data is moving to the node of PVC " + p.Claim.Name + ". " + problem
	case host == "" && usableHost(s.view, p.copied) == "":
		s.fail("the node of PVC " + p.Copy.Name + " is cordoned or not ready")
	case host == "", host == volumebinding.LocalHost(p.staged):
		return true
	case p.MovedTo == host:
		s.fail("the data could not be moved to node " + host + ". " + problem)
	default:
		p.MovedTo = host
		metav1.SetMetaDataAnnotation(&p.staged.ObjectMeta, localvolume.AnnotationMoveTo, host)
		s.write(volumes, p.staged)
	}
	return false
}

// isPrepared asks the node whether it can exchange the directories, if the volume can keep its identity.
func (s *step) isPrepared(p *pair) bool {
	if p.Directory != "" || p.Rebinds || s.r.ID == "" || !canKeep(s.view, p.volume) {
		return true
	}
	if volumebinding.Size(p.staged.Spec.Capacity) > volumebinding.Size(p.volume.Spec.Capacity) {
		return true
	}
	s.callNode(p)
	return false
}

// canKeep reports whether a PVC's volume, which may be nil, is in a state to get other data.
func canKeep(view state.View, pv *corev1.PersistentVolume) bool {
	return pv != nil && dependsOnNode(view, pv)
}

func (s *step) callNode(p *pair) {
	s.call = p
	action := "replace the data"
	if !s.r.Exchanged {
		action = "check the restored data"
	}
	s.waiting = "Node " + volumebinding.LocalHost(p.volume) + " has yet to " + action + " of PVC " + p.Claim.Name + "."
}

func isMoving(pv *corev1.PersistentVolume) bool {
	if pv == nil {
		return false
	}
	requested := pv.Annotations[localvolume.AnnotationMoveTo] != "" || pv.Annotations[localvolume.AnnotationPromote] != ""
	return requested || localvolume.PlacementOf(pv).Move != nil
}

// podsHost returns the usable host of a PVC, or else that of another PVC of its pods, or "".
func podsHost(view state.View, c *claim) string {
	host := usableHost(view, c)
	for _, pod := range users(view, c) {
		for _, name := range volumebinding.ClaimNames(pod) {
			other := claimOf(view, c.Namespace, name)
			if host == "" && other != nil {
				host = usableHost(view, other)
			}
		}
	}
	return host
}

// usableHost returns the hostname label of the node of a PVC's volume, or "" if no new pod can start there.
func usableHost(view state.View, c *claim) string {
	pv := stored.BoundVolume(view, c)
	if pv == nil {
		return ""
	}
	host := volumebinding.LocalHost(pv)
	node := stored.NodeOf(view, host)
	if node == nil || !nodestate.Ready(node) || node.Spec.Unschedulable {
		return ""
	}
	return host
}
