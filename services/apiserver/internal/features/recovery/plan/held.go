package plan

import (
	"reflect"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/volumebinding"
)

// held describes a PVC that is deleted but still has its volume, or returns "".
func (p *planner) held(claim *Object) string {
	if claim == nil || KeyOf(claim).Kind != claimKind || claim.GetDeletionTimestamp() == nil || text(claim, "spec", "volumeName") == "" {
		return ""
	}
	h := volumebinding.Held{Claim: typed[corev1.PersistentVolumeClaim](claim)}
	if volume := p.peek(Key{Kind: volumeKind, Name: h.Claim.Spec.VolumeName}); volume != nil {
		h.Volume = typed[corev1.PersistentVolume](volume)
	}
	return h.String()
}

// protectHeld rejects a step that removes pods whose PVC is deleted, because only these pods keep the PVC. want is nil
// for a deletion.
func (p *planner) protectHeld(live, want *Object) {
	claims := claimsOf(live)
	if want != nil && reflect.DeepEqual(field(live, "spec", "template"), field(want, "spec", "template")) {
		kept := claimsOf(want)
		claims = slices.DeleteFunc(claims, func(c Key) bool { return slices.Contains(kept, c) })
	}
	for _, key := range claims {
		if held := p.held(p.peek(key)); held != "" {
			p.reject("replacing the pods of %s would complete the deletion of %s: %s", KeyOf(live), key, held)
		}
	}
}

// rejectTerminating rejects the creation of an object whose name is still in use.
func (p *planner) rejectTerminating(live *Object) {
	key, operation, hint := KeyOf(live), "undo", ""
	if p.backup != nil {
		operation = "restore"
	}
	if held := p.held(live); held != "" {
		p.reject("%s is still terminating, and a deletion cannot be canceled. %s. Run the %s again when the PVC is gone", key, held, operation)
	} else if key.Kind == claimKind || key.Kind == namespaceKind {
		hint = ". To keep the data of a PersistentVolumeClaim that still exists, set the reclaim policy of its PersistentVolume to Retain now"
	}
	p.reject("%s is still terminating, and a deletion cannot be canceled: run the %s again after `kubectl wait --for=delete %s`%s",
		key, operation, key.argument(), hint)
}
