package plan

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/volumebinding"
)

// clockSkew bounds the difference between the clocks of servers. Closer events are ordered by the history.
const clockSkew = time.Minute

func retained(volume *Object) bool {
	return text(volume, "spec", "persistentVolumeReclaimPolicy") == "Retain"
}

// ephemeral reports whether a PVC is a pod's generic ephemeral volume. A pod also owns the PVCs that its StatefulSet
// deletes in a scale-down, but their names end with the pod's name.
func ephemeral(claim *Object) bool {
	ref := metav1.GetControllerOf(claim)
	return ref != nil && ref.Kind == podKind && strings.HasPrefix(claim.GetName(), ref.Name+"-")
}

// retainedTooLate reports whether a volume's provisioner may have started to delete the data. A later change of the
// reclaim policy does not stop it.
func (p *planner) retainedTooLate(volume *Object) (late bool) {
	p.later(Query{Key: KeyOf(volume), IfAllowed: true}, func(_ Change, d Delta) bool {
		late = d.Before != nil && d.Before.GetUID() == volume.GetUID() && !retained(d.Before) &&
			slices.Contains([]string{"Released", "Failed"}, text(d.Before, "status", "phase"))
		return !late
	})
	return late
}

// rebind plans the return of a deleted PVC to its retained volume, or to its data in the trash. It skips the PVC if
// the data is gone, because waiting pods would start on a new, empty volume.
func (p *planner) rebind(claim, was *Object) bool {
	if neverHadData(claim) {
		return true
	}
	key := KeyOf(claim)
	volume, reason := p.retainedVolume(claim)
	if reason != "" {
		taken, why := p.takeFromTrash(claim, was)
		if taken {
			return true
		}
		reason = cmp.Or(why, reason)
		unset(claim, "spec", "volumeName")
		unset(claim, "metadata", "annotations", localvolume.AnnotationRestore)
		p.skip(claim, "Not restored, because %s. If a backup has the data, do not create the PVC: run `muster restore pvc/%s -n %s`.",
			reason, key.Name, key.Namespace)
		return false
	}
	p.reserve(volume, claim)
	return true
}

// retainedVolume returns the volume that a PVC can be bound to again, or why there is none.
func (p *planner) retainedVolume(claim *Object) (volume *Object, reason string) {
	key := Key{Kind: volumeKind, Name: text(claim, "spec", "volumeName")}
	if key.Name == "" || claim.GetAnnotations()[localvolume.AnnotationRestore] != "" {
		return nil, "it was still waiting for a backup's data"
	}
	volume = p.get(key, "v1")
	switch {
	case apierrors.IsForbidden(p.err):
		p.err, reason = nil, "you may not read %s. If the volume was retained, an administrator can bind it again by undoing the same ID"
	case volume == nil || volume.GetDeletionTimestamp() != nil:
		reason = "%s was deleted. If its reclaim policy was Retain, `muster volume adopt` lists the data"
	case !retained(volume):
		reason = "%s is being deleted with its data, because its reclaim policy is not Retain"
	case field(volume, "spec", "claimRef") != nil &&
		(text(volume, "spec", "claimRef", "namespace") != claim.GetNamespace() || text(volume, "spec", "claimRef", "name") != claim.GetName()):
		reason = "%s now belongs to another PersistentVolumeClaim"
	case p.retainedTooLate(volume):
		reason = "%s was released before its reclaim policy became Retain, so its data may be gone. If the data is intact, bind the volume with kubectl"
	default:
		return volume, ""
	}
	return nil, fmt.Sprintf(reason, key)
}

// reserve plans that only a new PVC of this name can bind to a volume. For that, the reference has no UID. It
// reports whether the volume's data is available.
func (p *planner) reserve(volume, claim *Object) bool {
	reserved := volume.DeepCopy()
	set(reserved, map[string]any{"apiVersion": "v1", "kind": claimKind, "namespace": claim.GetNamespace(), "name": claim.GetName()}, "spec", "claimRef")
	p.update(volume, reserved, nil)
	return p.available(volume, KeyOf(claim))
}

// available reports whether pods can use the data of a retained volume now. If not, it adds a note about the PVC.
func (p *planner) available(volume *Object, claim Key) bool {
	pv := typed[corev1.PersistentVolume](volume)
	if localvolume.DataLost(pv) != "" {
		p.missing(claim, "The node of %s has lost the data. %s.", KeyOf(volume), localvolume.LossAdvice(pv))
		return false
	}
	if p.backup == nil { // The caller of an undo may be unable to read Nodes.
		return true
	}
	_, ready := p.cluster.NodeOf(pv)
	if !ready {
		p.missing(claim, "It is bound to the retained %s, whose node is not ready or was deleted, so its pods wait. "+
			"Start that node, or look for a standby in `muster volume list`.%s", KeyOf(volume), p.alternatives(p.choiceOf(claim)))
	}
	return ready
}

// lost returns the names of the PVCs that will not have the data that they had at the time of the change.
func (p *planner) lost(claims []Key) (names []string) {
	for _, key := range claims {
		if !slices.Contains(names, key.String()) && !p.hasData(key) {
			names = append(names, key.String())
		}
	}
	return names
}

// restoredFromBackup reports whether an administrator has given a PVC a backup's data, or its pods wait for that data.
func (p *planner) restoredFromBackup(claim *Object) bool {
	var volume *Object
	if name := text(claim, "spec", "volumeName"); name != "" {
		volume = p.peek(Key{Kind: volumeKind, Name: name})
	}
	return markedFor(claim, volume) != "" || (volume != nil && volume.GetAnnotations()[AnnotationRestoredFrom] != "")
}

// markedFor returns the snapshot that a PVC's pods wait for, or "". The volume may be nil. Anyone may annotate a PVC, or
// apply an old manifest, so the annotation means nothing once the volume has stopped waiting.
func markedFor(claim, volume *Object) string {
	if volume != nil {
		if source, _ := localvolume.SourceOf(typed[corev1.PersistentVolume](volume)); !source.Backup {
			return ""
		}
	}
	return claim.GetAnnotations()[localvolume.AnnotationRestore]
}

func (p *planner) hasData(key Key) bool {
	if p.restored[key] != nil {
		return true
	}
	live, was := p.get(key, "v1"), p.deleted.byKey[key]
	if p.backup != nil {
		return p.intact[key] || (p.backup.KeepExisting && was == nil && live != nil)
	}
	if live != nil && p.deleted.hasOwnerOf(live) {
		p.rejectTerminating(live) // The garbage collector is about to delete it. Its volume may be retained.
	}
	// A PVC that belongs to a pod is deleted with that pod, as in a StatefulSet's scale-down.
	if live == nil || live.GetDeletionTimestamp() != nil ||
		slices.ContainsFunc(live.GetOwnerReferences(), func(r metav1.OwnerReference) bool { return r.Kind == podKind }) {
		return false
	}
	volume := text(live, "spec", "volumeName")
	if p.restoredFromBackup(live) {
		return true
	}
	if was != nil {
		return neverHadData(was) || (text(was, "spec", "volumeName") == volume && volume != "")
	}
	// A PVC that was created after the change has old data only if it asked for its volume by name.
	if volume != "" && live.GetAnnotations()[volumebinding.AnnotationBoundByController] == "" {
		return true
	}
	created := live.GetCreationTimestamp().Time
	if created.Before(p.Change.Time.Add(-clockSkew)) {
		return true
	}
	replaced := created.After(p.Change.Time)
	p.later(Query{Key: key}, func(_ Change, d Delta) bool {
		replaced = replaced || d.Before == nil
		return !replaced
	})
	return !replaced
}
