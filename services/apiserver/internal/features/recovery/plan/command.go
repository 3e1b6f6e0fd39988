package plan

import (
	"cmp"
	"reflect"
	"slices"

	"github.com/musterhq/muster/internal/model/clientinfo"
	"github.com/musterhq/muster/internal/model/composemeta"
	"github.com/musterhq/muster/internal/model/numbering"
	"github.com/musterhq/muster/internal/model/objectdiff"
	"github.com/musterhq/muster/internal/model/rollout"
)

// Combine returns the net effect of the changes of one command, which are ordered oldest first. An object has one
// Delta, or a deletion and then a creation if the command replaced it. The record of an application has only its deletion.
func Combine(changes []Change) Change {
	out := changes[0]
	out.End = changes[len(changes)-1].Time
	if len(changes) == 1 {
		return withoutRecords(out)
	}
	out.Objects = nil
	type instance struct {
		Key
		uid string
	}
	positions := map[instance]int{}
	for _, c := range changes {
		for _, d := range c.Objects {
			if d.onlyKeepsHostnames() {
				continue
			}
			id := instance{d.Key(), string(d.object().GetUID())}
			if at, seen := positions[id]; seen {
				out.Objects[at] = out.Objects[at].then(d)
				continue
			}
			positions[id] = len(out.Objects)
			out.Objects = append(out.Objects, d)
		}
	}
	out.Objects = slices.DeleteFunc(out.Objects, func(d Delta) bool { return d.object() == nil })
	return withoutRecords(out)
}

// onlyKeepsHostnames reports whether a write only records the hostnames that the pods of a Compose service have. The
// former state had those hostnames too, so an undo must leave them.
func (d Delta) onlyKeepsHostnames() bool {
	if d.Before == nil || d.After == nil || d.Deletes() || !composemeta.Managed(d.Before) {
		return false
	}
	if numbering.Of(d.Before, nil) != nil || numbering.Of(d.After, nil) == nil {
		return false
	}
	after := d.After.DeepCopy()
	for _, key := range numbering.Keys() {
		unset(after, "metadata", "annotations", key)
	}
	return reflect.DeepEqual(objectdiff.Visible(d.Before.Object), objectdiff.Visible(after.Object))
}

// then adds a later write of the same object. The result is empty if the object was created and deleted.
func (d Delta) then(next Delta) Delta {
	switch {
	case d.object() == nil, d.Deletes(), next.Before == nil:
		return d
	case d.Before == nil && next.Deletes():
		return Delta{}
	case d.Before == nil:
		return Delta{After: next.After}
	}
	// What another client wrote between the two writes is not part of the command.
	reverted, _ := objectdiff.Revert(d.Before.Object, d.After.Object, next.Before.Object)
	before := (&Object{Object: reverted}).DeepCopy()
	before.SetManagedFields(d.Before.GetManagedFields())
	return Delta{Before: before, After: next.After, SecretChanged: d.SecretChanged || next.SecretChanged}
}

// IsUndo reports whether a change is the transaction of an undo.
func (c Change) IsUndo() bool { return c.Client == clientinfo.UndoName }

// SteersRollout reports whether a change only promotes, aborts or retries a rollout.
func (c Change) SteersRollout() bool {
	if len(c.Objects) != 1 {
		return false
	}
	d := c.Objects[0]
	if d.Before == nil || d.After == nil || d.Deletes() {
		return false
	}
	requested := d.Before.GetAnnotations()[rollout.RequestAnnotation] != d.After.GetAnnotations()[rollout.RequestAnnotation]
	return requested && reflect.DeepEqual(objectdiff.Visible(withoutRequest(d.Before).Object), objectdiff.Visible(withoutRequest(d.After).Object))
}

// withoutRequest returns a copy of an object without the annotation that `muster rollout` writes.
func withoutRequest(o *Object) *Object {
	o = o.DeepCopy()
	unset(o, "metadata", "annotations", rollout.RequestAnnotation)
	return o
}

// checkCommand rejects the commands that an undo would only appear to revert.
func (p *planner) checkCommand() {
	c := p.Change
	if c.SteersRollout() {
		p.reject("it only promotes, aborts or retries a rollout: to revert the release, run `muster undo %s`", c.Objects[0].Key().argument())
	}
	p.rejectGitRequest()
	if c.IsUndo() {
		p.warn(Key{}, "This change is itself an undo. Reverting it repeats the original change.")
	}
	if c.Uninstall || !c.byHelm() {
		return
	}
	// A rollback would create these objects empty.
	d := c.Objects[0]
	if _, container := contents(d.object()); d.Deletes() && (container || d.Key().Kind == claimKind) {
		return
	}
	release := helmRelease(cmp.Or(d.After, d.Before))
	p.reject("it is part of a Helm command, and Helm would not know of the undo: run `helm rollback %s`. "+
		"After a first `helm install`, run `helm uninstall %[1]s`. The Secrets of an uninstalled release are kept only with local volumes: install the chart again", release)
}
