package plan

import (
	"slices"

	"github.com/musterhq/muster/internal/model/metakey"
)

// exchangesVolume reports whether a PVC got another volume, which only an in-place restore can do.
func (d Delta) exchangesVolume() bool {
	if d.Before == nil || d.After == nil || d.Key().Kind != claimKind || d.Before.GetUID() != d.After.GetUID() {
		return false
	}
	former := text(d.Before, "spec", "volumeName")
	return former != "" && former != text(d.After, "spec", "volumeName")
}

// ExchangesVolumes reports whether the change is the step of an in-place restore that replaces the data.
func (c Change) ExchangesVolumes() bool { return slices.ContainsFunc(c.Objects, Delta.exchangesVolume) }

// rejectExchange ignores the user's selection, because reverting a part of an exchange would release both volumes.
func (p *planner) rejectExchange(c Change) {
	if c.ExchangesVolumes() {
		p.reject("an in-place restore has exchanged the volumes of two PVCs: to get the replaced data back, " +
			"choose its restore point from `muster restore pvc/NAME --list`")
	}
}

// rejectRestore rejects a restore in place. Its undo would keep the restored data, and would stop the workloads that the
// restore has started. The undo of a restore into a copy deletes the copy.
func (p *planner) rejectRestore() {
	updates := slices.ContainsFunc(p.Change.Objects, func(d Delta) bool { return d.Before != nil })
	for _, d := range p.Change.Objects {
		isCopy := d.Before == nil && d.Key().Kind == claimKind && d.After.GetAnnotations()[metakey.RestoreCopyOf] != ""
		if isCopy && (updates || p.peek(d.Key()) == nil) {
			p.reject("it is a restore, and an undo would not bring back the replaced data: run `muster restore TARGET --list`, and restore the state before it")
			return
		}
	}
}

// protectBinding rejects an update that hands a volume to a PVC that cannot take it, so that the volume would be reclaimed.
func (p *planner) protectBinding(live, want *Object) {
	ref := func(o *Object, name string) string { return text(o, "spec", "claimRef", name) }
	uid := ref(want, "uid")
	if KeyOf(live).Kind != volumeKind || retained(want) || uid == "" || uid == ref(live, "uid") {
		return
	}
	key := Key{claimKind, ref(want, "namespace"), ref(want, "name")}
	claim := p.peek(key)
	if claim == nil || string(claim.GetUID()) != uid || text(claim, "spec", "volumeName") != live.GetName() {
		p.reject("%s would lose its data, because %s no longer uses it: if you want that, set its claimRef with kubectl", KeyOf(live), key)
	}
}
