package plan

import (
	"slices"

	corev1 "k8s.io/api/core/v1"
)

// resolveReplacements handles the objects that the command deleted and created again, as `kubectl replace --force` does.
// A transaction cannot delete and create one name, so the new object gets the fields of the former object.
func (p *planner) resolveReplacements() {
	deletions := map[Key]int{}
	var resolved []Delta
	for _, d := range p.Change.Objects {
		key := d.Key()
		at, deleted := deletions[key]
		if d.Deletes() {
			deletions[key] = len(resolved)
		}
		if !deleted || d.Before != nil {
			resolved = append(resolved, d)
		} else if was := resolved[at].Before; p.wanted(was) && p.revertsInPlace(was, d.After) {
			resolved[at] = p.asUpdate(was, d.After)
		}
	}
	p.Change.Objects = resolved
}

// revertsInPlace reports whether an update can turn a replacement into the former object. If not, the undo treats
// the former object as deleted.
func (p *planner) revertsInPlace(was, created *Object) bool {
	key := KeyOf(was)
	live := p.get(key, created.GroupVersionKind().Version)
	if _, container := contents(was); live == nil || container {
		return false
	}
	if key.Kind == claimKind || key.Kind == volumeKind {
		p.missing(key, "It was replaced, and an undo does not change the volume of an existing object. "+
			"Look for the former data with `muster volume list` and `muster backup list`.")
		return false
	}
	return live.GetUID() == created.GetUID()
}

// asUpdate returns a replacement as if it had been an update.
func (p *planner) asUpdate(was, created *Object) Delta {
	key := KeyOf(was)
	before, after := manifest(was), manifest(created)
	before.SetManagedFields(Step{Was: was}.Managers())
	if live := p.get(key, created.GroupVersionKind().Version); live != nil {
		after.SetManagedFields(Step{Was: live}.Managers()) // A creation is recorded without them.
	}
	if key.Kind == serviceKind && !slices.Contains([]string{text(was, "spec", "clusterIP"), text(created, "spec", "clusterIP")}, corev1.ClusterIPNone) {
		if text(was, "spec", "clusterIP") != text(created, "spec", "clusterIP") {
			p.warn(key, "It keeps its new cluster IP.")
		}
		for _, name := range []string{"clusterIP", "clusterIPs", "healthCheckNodePort"} {
			if field(before, "spec", name) != nil && field(after, "spec", name) != nil {
				set(before, field(after, "spec", name), "spec", name)
			}
		}
	}
	if key.Kind != secretKind {
		p.warn(key, "It was deleted and created again, and the undo updates the new object. "+
			"If a field is immutable, delete the object with kubectl, and then run `muster undo %d`.", p.Change.ID)
	}
	return Delta{Before: before, After: after, SecretChanged: key.Kind == secretKind}
}
