package plan

import (
	"maps"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

// collectionTime is how long after a deletion the garbage collector is expected to have deleted the dependents.
const collectionTime = 10 * time.Minute

// collectDeleted finds the objects that the change deleted, and those that controllers deleted as a result.
func (p *planner) collectDeleted() {
	p.deleted.end = p.Change.End
	dependentsIn := map[string]bool{}
	for _, d := range p.Change.Objects {
		if !d.Deletes() {
			continue
		}
		p.deleted.add(d.Before)
		key := d.Key()
		if pattern, ok := contents(d.Before); ok {
			p.collectContents(d, pattern)
		}
		// The dependents of StatefulSets and of custom resources may have volumes, and a checked rollout has its state in them.
		if key.Kind == statefulSetKind || key.Kind == crdKind || custom(d.Before) || checked(d.Before) {
			dependentsIn[key.Namespace] = true
		}
	}
	for _, namespace := range slices.Sorted(maps.Keys(dependentsIn)) {
		p.collectLater(Query{Namespace: namespace, Until: p.Change.Time.Add(collectionTime)}, p.deleted.hasOwnerOf)
	}
}

// collectLater adds the matching objects that later changes deleted, oldest first.
func (p *planner) collectLater(q Query, matches func(*Object) bool) {
	var found []*Object
	times := map[*Object]time.Time{}
	q.Deletions = true
	p.later(q, func(c Change, d Delta) bool {
		if !d.Terminating() {
			found = append(found, d.Before)
			times[d.Before] = c.Time
		}
		return true
	})
	for _, o := range slices.Backward(found) {
		if !matches(o) {
			continue
		}
		p.deleted.add(o)
		if times[o].After(p.deleted.end) {
			p.deleted.end = times[o]
		}
	}
}

// requireDeletedContainers rejects the undo of a Namespace or CRD that is still terminating.
func (p *planner) requireDeletedContainers() {
	for _, d := range p.Change.Objects {
		if _, isContainer := contents(d.object()); !isContainer || !d.Deletes() {
			continue
		}
		key := d.Key()
		if d.Terminating() {
			p.reject("this change only completed the deletion of %s: run `muster undo %[1]s`", key)
		}
		if live := p.get(key, "v1"); live != nil && live.GetUID() == d.Before.GetUID() {
			p.rejectTerminating(live)
		}
	}
}

// collectContents adds what was deleted while a Namespace or CRD was terminating.
func (p *planner) collectContents(container Delta, pattern Key) {
	key, uid := container.Key(), container.Before.GetUID()
	if container.After == nil {
		return // It was removed immediately, so it was empty.
	}
	// The period ends with the removal, and in any case before the name is used again.
	period, complete := Query{Key: pattern}, false
	p.later(Query{Key: key}, func(c Change, d Delta) bool {
		complete = d.After == nil && d.Before.GetUID() == uid
		if complete || d.Before == nil {
			period.BeforeID = c.ID
		}
		return !complete
	})
	if !complete {
		p.missing(key, "The history does not contain the end of this deletion, so some of the contents may not be restored.")
	}
	p.collectLater(period, func(o *Object) bool { return contains(container.Before, KeyOf(o)) })
}

// deletedSet holds what a change deleted, directly or not, or what the backups have. It answers questions about
// those objects without reading the cluster.
type deletedSet struct {
	all   []*Object
	byUID map[types.UID]*Object
	byKey map[Key]*Object
	end   time.Time // of the last deletion

	claimsBelow map[*Object][]Key // by top owner; computed on first use
}

func (d *deletedSet) add(o *Object) {
	if d.byUID[o.GetUID()] == nil {
		d.all, d.byUID[o.GetUID()], d.byKey[KeyOf(o)] = append(d.all, o), o, o
	}
}

func (d *deletedSet) hasOwnerOf(o *Object) bool {
	return slices.ContainsFunc(o.GetOwnerReferences(), func(r metav1.OwnerReference) bool { return d.byUID[r.UID] != nil })
}

// topOwner returns the topmost deleted object that controls o, or o itself.
func (d *deletedSet) topOwner(o *Object) *Object {
	for range 16 { // Owner references can form a cycle.
		ref := metav1.GetControllerOf(o)
		if ref == nil || d.byUID[ref.UID] == nil {
			break
		}
		o = d.byUID[ref.UID]
	}
	return o
}

// custom reports whether an object belongs to an API group outside Kubernetes, and so probably to an operator.
func custom(o *Object) bool {
	group := o.GroupVersionKind().Group
	return strings.Contains(group, ".") && !strings.HasSuffix(group, ".k8s.io")
}

// derived reports whether the cluster creates an object from other objects or from its own state.
func derived(o *Object) bool {
	switch KeyOf(o).Kind {
	case "Event", "Event.events.k8s.io", "Lease.coordination.k8s.io", "IPAddress.networking.k8s.io", "VolumeAttachment.storage.k8s.io":
		return true
	case "Endpoints":
		return o.GetLabels()["endpoints.kubernetes.io/managed-by"] != ""
	case "ConfigMap":
		return o.GetName() == "kube-root-ca.crt"
	}
	return false
}
