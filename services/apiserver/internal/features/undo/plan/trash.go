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
	if pv, reason, p.err = p.FromTrash(typed[corev1.PersistentVolumeClaim](claim), was.GetUID()); pv == nil || p.peek(key) != nil {
		return false, reason
	}
	pv.APIVersion, pv.Kind = "v1", volumeKind
	fields, _ := runtime.DefaultUnstructuredConverter.ToUnstructured(pv) // A built-in type always converts.
	volume := &Object{Object: objectdiff.Visible(fields)}
	p.restored[key] = volume
	p.Steps = append(p.Steps, Step{Action: Create, After: volume, Was: volume, Manager: manager})
	p.Notes = slices.DeleteFunc(p.Notes, func(n Note) bool { return n.Key == key }) // The change may have deleted the volume too.
	p.warn(KeyOf(claim), "It gets its data from the trash.")
	return true, ""
}
