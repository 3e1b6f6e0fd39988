package plan

import (
	"reflect"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/completion"
	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/internal/model/objectdiff"
)

// bookkeeping lists the annotations that describe the latest change, whichever fields it touched.
var bookkeeping = []string{corev1.LastAppliedConfigAnnotation, "kubernetes.io/change-cause", revisionAnnotation,
	"deprecated.daemonset.template.generation", completion.Annotation}

// revert plans setting the fields that an update changed back to their former values.
func (p *planner) revert(key Key, d Delta) {
	if d.SecretChanged {
		p.revertValues(d)
	}
	before, after := p.revertible(d.Before), p.revertible(d.After)
	if len(objectdiff.Fields(before, after)) == 0 {
		return
	}
	live := p.get(key, d.After.GroupVersionKind().Version)
	if live == nil || live.GetDeletionTimestamp() != nil {
		if !onlyRequests(before, after) {
			p.reject("%s has been deleted since: undo the deletion first, with `muster undo %s`", key, key.argument())
		}
		return
	}
	live = withoutValues(live, d.Before, d.After)
	reverted, conflicts := objectdiff.Revert(before, after, live.Object)
	for _, path := range conflicts {
		switch {
		case slices.Contains(bookkeeping, path[len(path)-1]):
		case slices.Equal(path, objectdiff.Path{"spec", "replicas"}) && p.autoscaled(live):
			p.warn(key, "It keeps its current number of replicas, which an autoscaler controls.")
		default:
			p.rejectConflict(key, path)
		}
	}
	want := (&Object{Object: reverted}).DeepCopy()
	if key.Kind == secretKind && want.GetAnnotations() == nil && live.GetAnnotations() != nil {
		want.SetAnnotations(map[string]string{}) // A null in the patch would also remove the hidden annotations.
	}
	if key.Kind == serviceKind {
		p.releaseTaken(want, live)
	}
	p.limitUpdate(live, want)
	p.requireData(live, want)
	p.protectBinding(live, want)
	patches := ownersPatch(revertOwners(d.Before, d.After, live))
	if key.Kind == cronJobKind {
		patches = append(patches, p.skipMissedRuns(live, want)...)
	}
	if len(claimsOf(want)) < len(claimsOf(live)) && deletesWhenScaled(want) {
		p.warn(key, "Its retention policy deletes the volumes of the removed replicas.")
	}
	if retained(live) && !retained(want) && text(live, "status", "phase") == "Released" {
		p.reject("%s is released, so its former reclaim policy would delete its data: if you want that, set the policy with kubectl", key)
	}
	if ref := metav1.GetControllerOf(live); ref != nil {
		p.warn(key, "Its controller, %s %s, may change it again.", ref.Kind, ref.Name)
	}
	p.update(live, want, patches)
}

// onlyRequests reports whether an update only stops, starts or signals containers. Such requests end with their pod.
func onlyRequests(before, after objectdiff.Object) bool {
	without := func(fields objectdiff.Object) objectdiff.Object {
		o := (&Object{Object: fields}).DeepCopy()
		unset(o, "metadata", "annotations", dockercompat.ContainerRequests)
		return o.Object
	}
	return len(objectdiff.Fields(without(before), without(after))) == 0
}

// requireData rejects an update that would start pods without their data.
func (p *planner) requireData(live, want *Object) {
	key := KeyOf(live)
	if target := p.stoppedTarget(want); target != "" {
		p.reject("%s could start %s without its data: undo the deletion of the volume first, or change the object with kubectl", key, target)
	}
	mounted, needed := claimsOf(live), claimsOf(want)
	if atZero(want) && p.starter(want) != "" {
		mounted, needed = p.deleted.claimsWhenStarted(live), p.deleted.claimsWhenStarted(want)
	}
	if lost := p.lost(slices.DeleteFunc(needed, func(c Key) bool { return slices.Contains(mounted, c) })); len(lost) > 0 {
		p.reject("%s would start pods without the data of %s: undo the deletion of the volume first, or change the object with kubectl", key, list(lost))
	}
	p.protectHeld(live, want)
}

// skipMissedRuns returns the patch that keeps a CronJob from making up for the time in which it did not run.
func (p *planner) skipMissedRuns(live, want *Object) []Patch {
	key := KeyOf(live)
	differs := func(name string) bool { return field(live, "spec", name) != field(want, "spec", name) }
	if field(want, "spec", "suspend") == true || !slices.ContainsFunc([]string{"suspend", "schedule", "timeZone", "startingDeadlineSeconds"}, differs) {
		return nil
	}
	if !p.cluster.MayPatchStatus(key) {
		p.warn(key, "A missed run may start immediately. Skipping it needs permission to patch cronjobs/status.")
		return nil
	}
	p.warn(key, "Missed runs are skipped.")
	return []Patch{{"status", map[string]any{"status": map[string]any{"lastScheduleTime": p.Now.UTC().Format(time.RFC3339)}}}}
}

// revertible returns the fields of a recorded object that an undo may set.
func (p *planner) revertible(recorded *Object) objectdiff.Object {
	o := withoutRequest(withoutValues(recorded, recorded))
	unset(o, "status")
	for _, name := range []string{"resourceVersion", "generation", "managedFields"} {
		unset(o, "metadata", name)
	}
	// An undo that reserved a volume is undone by deleting the PVC.
	if KeyOf(o).Kind == volumeKind && slices.ContainsFunc(p.Change.Objects, func(d Delta) bool { return d.Before == nil && d.Key().Kind == claimKind }) {
		unset(o, "spec", "claimRef")
	}
	return o.Object
}

// withoutValues returns a Secret without its data, and any other object unchanged. Tools copy the data into
// annotations, so only those remain that the history has recorded.
func withoutValues(o *Object, recorded ...*Object) *Object {
	if KeyOf(o).Kind != secretKind {
		return o
	}
	o = o.DeepCopy()
	unset(o, "data")
	for name, value := range o.GetAnnotations() {
		if !slices.ContainsFunc(recorded, func(r *Object) bool { return field(r, "metadata", "annotations", name) == value }) {
			unset(o, "metadata", "annotations", name)
		}
	}
	return o
}

// update adds a step that changes live into want, on the condition that live is current.
func (p *planner) update(live, want *Object, more []Patch) {
	if reflect.DeepEqual(objectdiff.Visible(live.Object), objectdiff.Visible(want.Object)) {
		return
	}
	patch := &Object{Object: objectdiff.MergePatch(live.Object, want.Object)}
	patch.SetResourceVersion(live.GetResourceVersion())
	p.Steps = append(p.Steps, Step{Action: Update, Before: live, After: want, Manager: manager, Patches: append([]Patch{{Body: patch.Object}}, more...)})
}

// rejectConflict names the latest change of a field.
func (p *planner) rejectConflict(key Key, path objectdiff.Path) {
	p.later(Query{Key: key}, func(c Change, d Delta) bool {
		if touches(d, path) {
			p.reject("%s of %s has changed since, in %s: undo that change first, or set the field with kubectl", path, key, c)
		}
		return p.err == nil
	})
	p.reject("%s of %s has changed since, and the history does not show by whom: set the field with kubectl", path, key)
}

func touches(d Delta, path objectdiff.Path) bool {
	return d.Before != nil && d.After != nil &&
		slices.ContainsFunc(objectdiff.Fields(d.Before.Object, d.After.Object), func(f objectdiff.Field) bool { return f.Path.Overlaps(path) })
}

// remove plans the deletion of an object that the change created, unless that would discard later work.
func (p *planner) remove(key Key, created *Object) {
	live := p.get(key, created.GroupVersionKind().Version)
	if live == nil || live.GetUID() != created.GetUID() || live.GetDeletionTimestamp() != nil {
		p.warn(key, "It has already been deleted.")
		return
	}
	live = withoutValues(live, created)
	changed := objectdiff.Fields(withoutRequest(withoutValues(created, created)).Object, withoutRequest(live).Object)
	if len(changed) > 0 || key.Kind == secretKind {
		p.later(Query{Key: key, People: true}, func(c Change, d Delta) bool {
			p.rejectExchange(c)
			if d.SecretChanged || slices.ContainsFunc(changed, func(f objectdiff.Field) bool { return touches(d, f.Path) }) {
				p.reject("%s has changed since it was created, in %s: undo that change first, or delete the object with kubectl", key, c)
			}
			return p.err == nil
		})
	}
	if pattern, ok := contents(live); ok {
		p.protectContents(live, pattern)
	}
	p.protectHeld(live, nil)
	switch key.Kind {
	case secretKind:
		p.warn(key, "Its values cannot be restored afterward.")
	case statefulSetKind:
		if text(live, "spec", "persistentVolumeClaimRetentionPolicy", "whenDeleted") == "Delete" {
			p.warn(key, "Its retention policy deletes its volumes.")
		}
	case snapshotKind, contentKind:
		p.warn(key, "The snapshot's data is deleted permanently, unless its deletion policy is Retain.")
	case claimKind, volumeKind:
		p.warn(key, "The volume's data and its standby are deleted, unless its reclaim policy is Retain. Only a local volume can go to the trash.")
	}
	p.Steps = append(p.Steps, Step{Action: Delete, Before: live})
}

// protectContents rejects the deletion of a Namespace or CRD that the user may not mean, or whose contents must stay.
func (p *planner) protectContents(container *Object, pattern Key) {
	key := KeyOf(container)
	if p.Implicit {
		p.reject("its command created %s, and the undo would delete that with all its contents: to do so, run `muster undo %d`. "+
			"To undo only the rest, add --exclude %[1]s", key, p.Change.ID)
	}
	for _, d := range p.Change.Objects {
		if !d.Deletes() && contains(container, d.Key()) && p.Excluded != nil && p.Excluded(d.Key()) {
			p.reject("deleting %s would also delete %s, which you excluded: add --exclude %[1]s", key, d.Key())
		}
	}
	p.later(Query{Key: pattern, People: true}, func(c Change, d Delta) bool {
		if d.Before == nil && contains(container, d.Key()) && p.get(d.Key(), d.After.GroupVersionKind().Version) != nil {
			p.reject("deleting %s would also delete %s, from %s: undo that change first, or delete the object with kubectl", key, d.Key(), c)
		}
		return p.err == nil
	})
	p.warn(key, "Everything in it is deleted too. The values of Secrets and the data of volumes cannot be restored afterward.")
}
