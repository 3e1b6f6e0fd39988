package restore

import (
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/nodestate"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/stored"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// action is what a request needs next.
type action int

const (
	postpone action = iota
	mark            // make the pods wait again, because a client has removed an annotation
	fill            // send the data to the node
	search          // look for the volume of a deleted node on the other nodes
	trace           // look for data that no backup and no node has, on nodes that join
	replace         // let the scheduler place a new volume
	finish          // the nodes are responsible for the volume's data
	inherit         // continue with the PVC that has replaced the request's PVC
	discard         // nothing is left to restore into
)

// traceFor is how long after a restore of the cluster a joining node is searched for the data of an empty volume.
const traceFor = 24 * time.Hour

// step is an action with the objects that it applies to. Each may be nil.
type step struct {
	action action
	// reason explains a wait or a discard.
	reason string
	claim  *corev1.PersistentVolumeClaim
	volume *corev1.PersistentVolume
	node   *corev1.Node
}

// decide returns a request's next step. It concludes nothing about a volume's data from a missing annotation.
func decide(view state.View, r request, now time.Time) step {
	s, original := locate(view, r)
	switch {
	case s.volume == nil && s.claim != nil && s.claim.Spec.VolumeName != "":
		s.reason = "PersistentVolume " + s.claim.Spec.VolumeName + " is missing, or is not bound to the PVC"
	case s.volume == nil && s.claim != nil && !volumebinding.Restores(s.claim):
		s.action = mark
	case s.volume == nil && s.claim != nil:
		s.reason = "no pod that uses the PVC has been scheduled"
	case s.volume == nil, s.volume.DeletionTimestamp != nil && !s.bound():
		return decideDeleted(view, r, s)
	case !r.restoresInto(s.volume):
		s.action = discard
		s.reason = "the PVC was bound to the existing PersistentVolume " + s.volume.Name
	default:
		return decideVolume(view, r, s, original, now)
	}
	return s
}

// restoresInto reports whether a volume is local, and is the request's original or was provisioned for its PVC.
func (r request) restoresInto(pv *corev1.PersistentVolume) bool {
	if volumebinding.LocalHost(pv) == "" {
		return false
	}
	return pv.Name == r.Original.Name || pv.Name == volumebinding.LocalName(r.Claim.UID)
}

func (s step) bound() bool { return s.claim != nil && s.claim.Spec.VolumeName == s.volume.Name }

// decideDeleted returns the step of a request whose PVC or volume was deleted. The step has the PVC's successor, if any.
func decideDeleted(view state.View, r request, s step) step {
	s.action = discard
	s.reason = "the PVC or its volume was deleted"
	successor := stored.Get[corev1.PersistentVolumeClaim](view, claims, r.Claim.Namespace, r.Claim.Name)
	if successor == nil {
		return s
	}
	if _, requested := load(view, string(successor.UID)); requested {
		return s
	}
	s.claim = successor
	created, _ := view.Get(state.Key{Resource: table, Name: r.id()})
	namespace, _ := view.Get(state.Key{Resource: "namespaces", Name: r.Claim.Namespace})
	if r.passesOn(created, namespace) && successor.Annotations[localvolume.AnnotationRestore] == r.Data.Snapshot {
		s.action = inherit
	}
	return s
}

// passesOn reports whether a new PVC with the same name may continue a request. A recreated namespace may belong to
// someone else, and the successor of an original would get older data than was deleted.
func (r request) passesOn(stored, namespace *state.Entry) bool {
	sameNamespace := stored != nil && namespace != nil && namespace.CreateRevision < stored.CreateRevision
	return r.hasBackup() && r.Original.UID == "" && sameNamespace
}

// decideVolume returns the step of a request that has its volume.
func decideVolume(view state.View, r request, s step, original bool, now time.Time) step {
	host := volumebinding.LocalHost(s.volume)
	placement := localvolume.PlacementOf(s.volume)
	source, _ := localvolume.SourceOf(s.volume)
	released := !source.Backup && !r.hasBackup() && r.Searched
	s.node = stored.NodeOf(view, host)
	switch {
	case original && placement.Epoch > r.Epoch: // The new primary admits pods only to the data that it has brought.
		s.action = finish
	case released && s.node == nil:
		s.action = finish
	case released && now.Sub(localvolume.KnownSince(s.node)) > traceFor:
		s.action = finish
	case released:
		s.action = trace
	case !source.Backup:
		s.action = mark
	case s.node != nil && nodestate.Ready(s.node):
		s.action = fill
	case s.node != nil:
		s.reason = "node " + host + " is not ready: " + r.lostNodeAdvice()
	case r.mayBeElsewhere() && view.Count("nodes", "") > 0:
		s.action = search
	case original && stored.NodeOf(view, placement.Standby) != nil:
		s.reason = "node " + host + " was deleted, and the standby on node " + placement.Standby +
			" may have the newest data: run `muster volume promote`, or delete that Node too"
	case !r.hasBackup():
		s.action = trace
	case !s.bound():
		s.reason = "node " + host + " was deleted, and the volume has no PVC: bind a PVC to restore the volume elsewhere"
	default:
		s.action = replace
	}
	return s
}

// lostNodeAdvice says what to do about a volume's node that does not respond.
func (r request) lostNodeAdvice() string {
	if r.hasBackup() {
		return "start or rejoin it, or delete the Node to restore the volume elsewhere"
	}
	return "start or rejoin it, because the backup lacks the volume's data; if the node is lost, delete the Node"
}

// locate finds a request's PVC and PersistentVolume, and reports whether that is the one that was backed up.
func locate(view state.View, r request) (s step, original bool) {
	saved := stored.Get[corev1.PersistentVolume](view, volumes, "", r.Original.Name)
	original = saved != nil && saved.UID == r.Original.UID
	wanted := r.Claim
	if original && saved.Spec.ClaimRef != nil { // An administrator may have bound a retained volume again.
		to := saved.Spec.ClaimRef
		wanted = ref{Namespace: to.Namespace, Name: to.Name, UID: to.UID}
	}
	claim := stored.Get[corev1.PersistentVolumeClaim](view, claims, wanted.Namespace, wanted.Name)
	if claim != nil && claim.UID == wanted.UID {
		s.claim = claim
	}
	switch {
	case original:
		s.volume = saved
	case s.claim != nil:
		s.volume = stored.BoundVolume(view, s.claim)
	}
	return s, original
}
