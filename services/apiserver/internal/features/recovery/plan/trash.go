package plan

import (
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/objectdiff"
)

// takeFromTrash plans the PersistentVolume that gives a deleted PVC its data from the trash. The volume has its former
// name, so the PVC is unchanged. If the trash has something to say about missing data, that is the reason.
func (p *planner) takeFromTrash(claim, was *Object) (taken bool, reason string) {
	key := Key{Kind: volumeKind, Name: text(claim, "spec", "volumeName")}
	if p.FromTrash == nil || p.err != nil || key.Name == "" || claim.GetAnnotations()[localvolume.AnnotationRestore] != "" {
		return false, ""
	}
	var pv *corev1.PersistentVolume
	pv, reason, p.err = p.FromTrash(typed[corev1.PersistentVolumeClaim](claim), was.GetUID())
	if pv == nil || p.peek(key) != nil {
		return false, reason
	}
	pv.APIVersion, pv.Kind = "v1", volumeKind
	fields, _ := runtime.DefaultUnstructuredConverter.ToUnstructured(pv) // A built-in type always converts.
	volume := &Object{Object: objectdiff.Visible(fields)}
	p.restored[key] = volume
	p.Steps = append(p.Steps, Step{Action: Create, After: volume, Was: volume, Manager: manager})
	p.Notes = slices.DeleteFunc(p.Notes, func(n Note) bool { return n.Key == key }) // The change may have deleted the volume too.
	p.warn(KeyOf(claim), "It gets its data from the trash.")
	if reason != "" {
		p.warn(KeyOf(claim), "Check who owns it, because %s.", reason)
	}
	return true, ""
}

// mentionTrash says how to get the data of a deleted PVC whose name is in use again, as a StatefulSet's soon is.
func (p *planner) mentionTrash(was *Object) {
	if p.FromTrash == nil {
		return
	}
	// The note is only advice, so an error does not fail the undo.
	pv, _, _ := p.FromTrash(typed[corev1.PersistentVolumeClaim](was), was.GetUID())
	if pv == nil {
		return
	}
	p.missing(KeyOf(was), "Its data is in the trash, but a new PVC has its name. "+
		"To replace that PVC's data, choose a restore point from `muster restore pvc/%s -n %s --list`.", was.GetName(), was.GetNamespace())
}
