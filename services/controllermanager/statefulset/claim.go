package statefulset

import (
	"fmt"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/utils/ptr"
)

var podKind = corev1.SchemeGroupVersion.WithKind("Pod")

func claimName(set *appsv1.StatefulSet, template string, ordinal int) string {
	return fmt.Sprintf("%s-%s", template, podName(set, ordinal))
}

// newClaim builds an ordinal's PVC from a template, with the labels of the set's selector.
func newClaim(set *appsv1.StatefulSet, template *corev1.PersistentVolumeClaim, ordinal int) *corev1.PersistentVolumeClaim {
	claim := template.DeepCopy()
	claim.Namespace, claim.Name = set.Namespace, claimName(set, template.Name, ordinal)
	claim.Status = corev1.PersistentVolumeClaimStatus{}
	for k, v := range set.Spec.Selector.MatchLabels {
		metav1.SetMetaDataLabel(&claim.ObjectMeta, k, v)
	}
	if policyOf(set).WhenDeleted == appsv1.DeletePersistentVolumeClaimRetentionPolicyType {
		claim.OwnerReferences = append(claim.OwnerReferences, *metav1.NewControllerRef(set, kind))
	}
	return claim
}

func policyOf(set *appsv1.StatefulSet) appsv1.StatefulSetPersistentVolumeClaimRetentionPolicy {
	return ptr.Deref(set.Spec.PersistentVolumeClaimRetentionPolicy, appsv1.StatefulSetPersistentVolumeClaimRetentionPolicy{})
}

// claims plans an ordinal's missing PVCs, and returns the terminating ones, which must be gone first.
// complete is false if the plan has no space for all of them.
func (d *decision) claims(ordinal int) (leaving []string, complete bool) {
	for i := range d.Set.Spec.VolumeClaimTemplates {
		template := &d.Set.Spec.VolumeClaimTemplates[i]
		switch claim := d.Claim(claimName(d.Set, template.Name, ordinal)); {
		case claim == nil && d.full():
			return leaving, false
		case claim == nil:
			claim = newClaim(d.Set, template, ordinal)
			d.plan.Claims = append(d.plan.Claims, claim)
			d.bytes += claim.Size()
		case claim.DeletionTimestamp != nil:
			leaving = append(leaving, claim.Name)
		}
	}
	return leaving, true
}

// inherited returns an ordinal's PVCs that are owned by its deleted pod, or by a deleted set of the same
// name. The garbage collector is about to delete them, so a new pod's writes would be lost.
func (d *decision) inherited(ordinal int) (claims []string) {
	for _, t := range d.Set.Spec.VolumeClaimTemplates {
		claim := d.Claim(claimName(d.Set, t.Name, ordinal))
		if claim != nil && slices.ContainsFunc(claim.OwnerReferences, func(r metav1.OwnerReference) bool {
			ofPredecessor := names(r, kind, d.Set.Name) && r.UID != d.Set.UID
			return ofPredecessor || names(r, podKind, podName(d.Set, ordinal))
		}) {
			claims = append(claims, claim.Name)
		}
	}
	return claims
}

func names(ref metav1.OwnerReference, kind schema.GroupVersionKind, name string) bool {
	return ref.APIVersion == kind.GroupVersion().String() && ref.Kind == kind.Kind && ref.Name == name
}

// syncClaimOwners applies the retention policy to a pod's PVCs, by making the set or an excess pod their owner.
func (d *decision) syncClaimOwners(ordinal int, pod *corev1.Pod) {
	if pod.UID == "" { // The cache does not show it yet.
		return
	}
	for _, t := range d.Set.Spec.VolumeClaimTemplates {
		claim := d.Claim(claimName(d.Set, t.Name, ordinal))
		if claim == nil {
			continue
		}
		refs, conflict := d.owners(claim, pod, ordinal)
		changed := !slices.EqualFunc(refs, claim.OwnerReferences, same)
		if conflict && (changed || !d.member(ordinal)) {
			d.event(corev1.EventTypeWarning, "ConflictingController",
				"PersistentVolumeClaim %s has a conflicting OwnerReference that acts as a manging controller, the retention policy is ignored for this claim", claim.Name)
		}
		if changed {
			updated := *claim
			updated.OwnerReferences = refs
			d.plan.Owners = append(d.plan.Owners, &updated)
		}
	}
}

func same(a, b metav1.OwnerReference) bool {
	return a.UID == b.UID && ptr.Deref(a.Controller, false) == ptr.Deref(b.Controller, false)
}

// owners returns the PVC's desired owner references. If the PVC has another controller, the retention policy
// is ignored and conflict is true.
func (d *decision) owners(claim *corev1.PersistentVolumeClaim, pod *corev1.Pod, ordinal int) (refs []metav1.OwnerReference, conflict bool) {
	policy := policyOf(d.Set)
	const remove = appsv1.DeletePersistentVolumeClaimRetentionPolicyType
	others := false
	for _, r := range claim.OwnerReferences {
		switch {
		case r.UID == d.Set.UID || r.UID == pod.UID:
			continue
		case names(r, kind, d.Set.Name) || names(r, podKind, pod.Name):
			// An earlier set or pod of this name owns the PVC; leave it to the garbage collector.
			return claim.OwnerReferences, false
		}
		others = others || ptr.Deref(r.Controller, false)
		refs = append(refs, r)
	}
	switch {
	case others:
		return refs, policy.WhenDeleted == remove || policy.WhenScaled == remove
	case policy.WhenScaled == remove && !d.member(ordinal):
		refs = append(refs, *metav1.NewControllerRef(pod, podKind))
	case policy.WhenDeleted == remove:
		refs = append(refs, *metav1.NewControllerRef(d.Set, kind))
	}
	return refs, false
}

// podOf returns the name of the set's pod that a PVC belongs to, or "".
func podOf(set *appsv1.StatefulSet, claim string) string {
	at := strings.LastIndex(claim, "-"+set.Name+"-")
	if at < 0 {
		return ""
	}
	template, pod := claim[:at], claim[at+1:]
	if _, ok := ordinalOf(set, pod); !ok {
		return ""
	}
	for i := range set.Spec.VolumeClaimTemplates {
		if set.Spec.VolumeClaimTemplates[i].Name == template {
			return pod
		}
	}
	return ""
}
