package plan

import (
	"fmt"
	"slices"
	"strings"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/objectdiff"
	"github.com/musterhq/muster/internal/model/volumebinding"
)

// restoreAll plans the creation of the deleted objects. An object that exists again is left unchanged, so an
// undo can be repeated to continue it.
func (p *planner) restoreAll() {
	slices.SortStableFunc(p.deleted.all, byRank)
	var wanted []*Object
	for _, o := range p.deleted.all {
		if !derived(o) && p.wanted(o) {
			wanted = append(wanted, o)
		}
	}
	var existing []string
	for _, o := range p.withContainers(wanted) {
		key := KeyOf(o)
		if ref := metav1.GetControllerOf(o); ref != nil && p.leftToController(o) {
			if key.Kind == secretKind {
				p.missing(key, "Its values are not kept. Its controller, %s %s, may create it again with other values.", ref.Kind, ref.Name)
			} else if p.backup != nil && key.Kind == claimKind && p.choiceOf(key).data.Snapshot != "" {
				p.missing(key, "Not restored, because each pod gets a new ephemeral volume.%s", p.alternatives(p.choiceOf(key)))
			} else if len(p.deleted.all) == 1 {
				p.warn(key, "Not restored, because its controller, %s %s, replaces it if needed.", ref.Kind, ref.Name)
			}
			continue
		}
		switch live := p.get(key, o.GroupVersionKind().Version); {
		case p.err != nil:
			return
		case live == nil:
			p.restore(key, o)
		case live.GetDeletionTimestamp() == nil:
			existing = append(existing, key.String())
			p.Kept = append(p.Kept, Step{Before: live, Was: o})
			if p.backup != nil && key.Kind == claimKind {
				p.Kept[len(p.Kept)-1].Data = p.keep(live)
			} else if key.Kind == claimKind && text(live, "spec", "volumeName") != text(o, "spec", "volumeName") {
				p.mentionTrash(o)
			}
		case p.backup == nil, key.Kind == claimKind, key.Kind == namespaceKind:
			p.rejectTerminating(live)
		default:
			p.missing(key, "Not restored, because it is still terminating. Restore again after `kubectl wait --for=delete %s`.", key.argument())
		}
	}
	if len(existing) > 0 && p.backup == nil {
		p.warn(Key{}, "Objects that exist again are left unchanged: %s.", list(existing))
	}
}

// leftToController reports whether an object's controller can create the object again, with its content.
func (p *planner) leftToController(o *Object) bool {
	switch KeyOf(o).Kind {
	case claimKind:
		return ephemeral(o) && (p.backup == nil || p.backup.Claim == "") // Such a volume ends with its pod.
	case secretKind:
		return p.backup == nil && p.keptSecret(o) == nil
	case "ConfigMap":
		return p.backup == nil
	}
	return true
}

// withContainers adds the deleted Namespaces and CRDs that the objects need.
func (p *planner) withContainers(objects []*Object) []*Object {
	var needed []*Object
	for _, d := range p.Change.Objects {
		if _, ok := contents(d.object()); ok && d.Deletes() && !slices.Contains(objects, d.Before) &&
			slices.ContainsFunc(objects, func(o *Object) bool { return contains(d.Before, KeyOf(o)) }) {
			needed = append(needed, d.Before)
		}
	}
	return append(needed, objects...)
}

// restore plans the creation of one deleted object, unless that is impossible or unsafe.
func (p *planner) restore(key Key, was *Object) {
	if p.lacksContent(was) {
		p.omitConfidential(was)
		return
	}
	o, ok := manifest(was), true
	step := Step{Action: Create, After: o, Was: was, Manager: manager}
	p.requireNamespace(key)
	if !p.limitCreation(o) {
		return
	}
	switch key.Kind {
	case secretKind:
		ok = p.backup != nil || p.restoreSecret(&step)
	case "Node":
		p.warn(key, "Not restored, because a node's agent registers it.")
		return
	case volumeKind:
		ok = retained(was)
		if !ok {
			p.skip(o, "Not restored, because its reclaim policy deleted the data.")
		}
	case snapshotKind, contentKind:
		// A content is bound to its snapshot's UID, and a new snapshot of the PVC would pass for the old data.
		p.missing(key, "Not restored, because a deleted snapshot cannot be taken again. If its deletion policy was Retain, import its data with a pre-provisioned VolumeSnapshotContent.")
		return
	case claimKind:
		if p.backup != nil {
			step.Data, ok = p.provide(o)
		} else {
			ok = p.rebind(o, was)
		}
	case serviceKind:
		p.releaseTaken(o, nil)
		if len(items(was, "status", "loadBalancer", "ingress")) > 0 {
			p.warn(key, "The load balancer may get a different address.")
		}
	default:
		ok = p.makeSafe(o, was)
	}
	if !ok {
		return
	}
	p.restored[key] = o
	owners := step.Managers()
	// The history shows the manager of a transaction's first write as its client.
	if len(p.Steps) > 0 && len(owners) == 1 && owners[0].Operation == metav1.ManagedFieldsOperationUpdate {
		step.Manager = owners[0].Manager
	} else {
		step.Patches = ownersPatch(owners)
	}
	p.Steps = append(p.Steps, step)
}

// Managers returns the field managers that a restored object gets back.
func (s Step) Managers() []metav1.ManagedFieldsEntry {
	return slices.DeleteFunc(s.Was.GetManagedFields(), func(e metav1.ManagedFieldsEntry) bool { return e.Subresource == "status" })
}

// requireNamespace rejects an object whose namespace was deleted by another change.
func (p *planner) requireNamespace(key Key) {
	namespace := Key{Kind: namespaceKind, Name: key.Namespace}
	if key.Namespace == "" || p.restored[namespace] != nil {
		return
	}
	// The transaction makes the same check for a caller who may not read the namespace.
	if live, err := p.cluster.Get(namespace, "v1"); live == nil && !apierrors.IsForbidden(err) {
		p.err = err
		if err == nil {
			p.reject("the namespace of %s no longer exists: run `muster undo %s --only %[1]s`", key, namespace)
		}
	}
}

// manifest returns a deleted object without the fields that belonged to its former instance.
func manifest(was *Object) *Object {
	o := (&Object{Object: objectdiff.Visible(was.Object)}).DeepCopy()
	if applied, ok := was.GetAnnotations()[corev1.LastAppliedConfigAnnotation]; ok {
		set(o, applied, "metadata", "annotations", corev1.LastAppliedConfigAnnotation)
	}
	// The garbage collector would delete an object whose owners are gone.
	unset(o, "metadata", "ownerReferences")
	unset(o, "metadata", "annotations", revisionAnnotation)
	if finalizers := o.GetFinalizers(); finalizers != nil {
		o.SetFinalizers(slices.DeleteFunc(finalizers, func(f string) bool {
			return f == metav1.FinalizerDeleteDependents || f == metav1.FinalizerOrphanDependents
		}))
	}
	switch KeyOf(o).Kind {
	case claimKind:
		for _, name := range []string{volumebinding.AnnotationBindCompleted, volumebinding.AnnotationBoundByController, volumebinding.AnnotationSelectedNode,
			volumebinding.AnnotationProvisioner, volumebinding.AnnotationBetaProvisioner} {
			unset(o, "metadata", "annotations", name)
		}
	case jobKind:
		if field(o, "spec", "manualSelector") == true {
			break
		}
		unset(o, "spec", "selector")
		for _, label := range []string{batchv1.ControllerUidLabel, "controller-uid"} {
			unset(o, "metadata", "labels", label)
			unset(o, "spec", "template", "metadata", "labels", label)
		}
	case podKind:
		// The scheduler's binding has no field manager.
		if !slices.ContainsFunc(was.GetManagedFields(), func(e metav1.ManagedFieldsEntry) bool {
			return e.FieldsV1 != nil && strings.Contains(e.FieldsV1.GetRawString(), `"f:nodeName"`)
		}) {
			unset(o, "spec", "nodeName")
		}
		for _, name := range []string{"ephemeralContainers", "priority", "preemptionPolicy", "overhead"} {
			unset(o, "spec", name)
		}
	}
	return o
}

// list joins the first few names.
func list(names []string) string {
	const shown = 10
	if len(names) > shown {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:shown], ", "), len(names)-shown)
	}
	return strings.Join(names, ", ")
}
