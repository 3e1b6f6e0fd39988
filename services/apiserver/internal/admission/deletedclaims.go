package admission

import (
	"bytes"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/internal/security/access"
	accessv1 "github.com/musterhq/muster/proto/muster/access/v1"
	"github.com/musterhq/muster/services/apiserver/internal/wire"
)

// The field managers of Muster's own clients.
const (
	dashboardManager = "muster-dashboard"
	applyManager     = "muster"
	manifestsManager = "muster-manifests"
	composeManager   = "muster-compose"
	restartManager   = "muster-compose-restart"
)

// GitManager takes the place of the field manager in a deletion by the runner of a Git source. No user reads that
// client's warnings in time, so GuardData rejects the deletion instead.
const GitManager = "muster-git"

// maxHeld limits the PVCs that the warnings of one request name.
const maxHeld = 10

// ActsForUser reports whether GuardData and KeyWarnings apply to a caller. Controllers and nodes act as in Kubernetes.
func ActsForUser(user access.User) bool {
	role := user.Role()
	return role != accessv1.Role_ROLE_CONTROLLER_MANAGER && role != accessv1.Role_ROLE_SCHEDULER && role != accessv1.Role_ROLE_NODE
}

// GuardData protects the data of deleted PVCs that pods still use. It sees the update, deletion or eviction (as a
// deletion) of r.Old. A change that would destroy such data is rejected if Muster's own client requests it. Any other
// client gets a warning, because Kubernetes allows the change.
func GuardData(r *Request, manager string) error {
	if r.Operation == Delete && !warnInUse(r) {
		mentionTrash(r, manager)
	}
	ends := endedPods(r)
	if ends == nil {
		return nil
	}
	applies := slices.Contains([]string{applyManager, manifestsManager, composeManager, restartManager}, manager)
	rejects := manager == dashboardManager || manager == GitManager || (r.Operation == Update && applies)
	held := slices.DeleteFunc(heldBy(r, ends), func(h volumebinding.Held) bool {
		namespace, _ := r.View.Peek("namespaces", "", h.Claim.Namespace)
		return isDeleted(namespace) // Its data is meant to be deleted.
	})
	if i := slices.IndexFunc(held, volumebinding.Held.Destroys); rejects && i >= 0 {
		why := fmt.Errorf("%s. To discard the data, delete the pods with kubectl", held[i])
		return apierrors.NewForbidden(r.Kind.GroupResource(), r.Name, why)
	}
	for _, h := range held[:min(len(held), maxHeld)] {
		r.Warn(h.String())
	}
	return nil
}

// warnInUse tells a client of the data that its deletion affects. It reports whether a PVC or a PersistentVolume is in use.
func warnInUse(r *Request) (inUse bool) {
	switch obj := r.Old.(type) {
	case *corev1.PersistentVolumeClaim:
		claim := obj.DeepCopy()
		claim.DeletionTimestamp = &claim.CreationTimestamp // Any time marks it as deleted.
		if hasHolder(r, claim, func(pod *corev1.Pod) bool { return pod.DeletionTimestamp == nil }) {
			r.Warn(volumebinding.Held{Claim: claim, Volume: peekVolume(r, claim.Spec.VolumeName)}.String())
			return true
		}
	case *corev1.Pod:
		warnOfDrain(r, obj)
	case *corev1.Node:
		warnOfHostPaths(r, obj.Name)
	case *corev1.PersistentVolume:
		to := obj.Spec.ClaimRef
		if to != nil && obj.Status.Phase == corev1.VolumeBound && obj.Spec.PersistentVolumeReclaimPolicy == corev1.PersistentVolumeReclaimDelete {
			r.Warn(fmt.Sprintf("PersistentVolume %s stays Terminating while PersistentVolumeClaim %s/%s exists, "+
				"and its data is deleted with that PVC. To keep the data, run `%s`",
				obj.Name, to.Namespace, to.Name, volumebinding.RetainCommand(obj.Name)))
			return true
		}
	}
	return false
}

// heldBy returns the deleted PVCs that the selected pods hold. It reads pods only where there is such a PVC.
func heldBy(r *Request, selected func(*corev1.Pod) bool) (out []volumebinding.Held) {
	if pod, ok := r.Old.(*corev1.Pod); ok {
		claim := func(name string) *corev1.PersistentVolumeClaim {
			return decodeFound[corev1.PersistentVolumeClaim](r.View.Peek("persistentvolumeclaims", pod.Namespace, name))
		}
		return volumebinding.HeldBy(pod, claim, func(name string) *corev1.PersistentVolume { return peekVolume(r, name) })
	}
	for found := range r.View.List("persistentvolumeclaims", r.Namespace) {
		if !isDeleted(found) {
			continue
		}
		if claim := decodeFound[corev1.PersistentVolumeClaim](found, true); claim != nil && hasHolder(r, claim, selected) {
			out = append(out, volumebinding.Held{Claim: claim, Volume: peekVolume(r, claim.Spec.VolumeName)})
		}
	}
	return out
}

// hasHolder reports whether a selected pod holds the deleted PVC.
func hasHolder(r *Request, claim *corev1.PersistentVolumeClaim, selected func(*corev1.Pod) bool) bool {
	name := []byte(claim.Name)
	for found := range r.View.List("pods", claim.Namespace) {
		if !bytes.Contains(found.Value, name) { // Most pods need not be decoded.
			continue
		}
		if pod := decodeFound[corev1.Pod](found, true); pod != nil && volumebinding.Holds(pod, claim) && selected(pod) {
			return true
		}
	}
	return false
}

// isDeleted reports whether an object has a deletion timestamp, without decoding the object.
func isDeleted(found Found) bool {
	timestamp, _ := wire.Field(found.Value, wire.Metadata, wire.DeletionTimestamp)
	return len(timestamp) > 0
}

func peekVolume(r *Request, name string) *corev1.PersistentVolume {
	return decodeFound[corev1.PersistentVolume](r.View.Peek("persistentvolumes", "", name))
}

// decodeFound returns nil for an object that is missing or cannot be decoded.
func decodeFound[T any, P interface {
	*T
	Unmarshal(data []byte) error
}](found Found, exists bool) P {
	obj := P(new(T))
	if !exists || obj.Unmarshal(found.Value) != nil {
		return nil
	}
	return obj
}
