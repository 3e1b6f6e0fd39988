// Package resourceclaim manages the life cycle of ResourceClaims for dynamic resource allocation. One controller
// creates and reserves the claims of pods, and another releases the claims of finished pods. The scheduler
// allocates them.
package resourceclaim

import (
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	resourcev1 "k8s.io/api/resource/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	dra "k8s.io/dynamic-resource-allocation/resourceclaim"

	"github.com/musterhq/muster/internal/model/podstate"
)

// maxPrefix leaves space for a hyphen and five random characters in a name of 63.
const maxPrefix = 57

// FromTemplate returns the claim for the entry of a pod's spec.resourceClaims with that name. suffix makes the
// claim's name unique.
func FromTemplate(pod *corev1.Pod, entry string, template *resourcev1.ResourceClaimTemplate, suffix string) *resourcev1.ResourceClaim {
	prefix := pod.Name + "-" + entry + "-"
	if n := len(prefix); n > maxPrefix { // Shorten both parts, so that each stays recognizable.
		prefix = strings.TrimRight(pod.Name[:max(1, len(pod.Name)*maxPrefix/n)], ".") + "-" + entry[:len(entry)*maxPrefix/n]
	}
	claim := &resourcev1.ResourceClaim{
		Namespace: pod.Namespace, Name: prefix + suffix, GenerateName: prefix,
		Labels: maps.Clone(template.Spec.Labels), Annotations: maps.Clone(template.Spec.Annotations),
		OwnerReferences: []metav1.OwnerReference{{APIVersion: "v1", Kind: "Pod", Name: pod.Name, UID: pod.UID, Controller: new(true)}},
		Spec:            *template.Spec.Spec.DeepCopy(),
	}
	metav1.SetMetaDataAnnotation(&claim.ObjectMeta, resourcev1.PodResourceClaimAnnotation, entry)
	return claim
}

// Reserve returns a copy of the claim that is reserved for a pod that was bound without the scheduler, or nil if
// the claim needs or permits no reservation.
func Reserve(claim *resourcev1.ResourceClaim, pod *corev1.Pod) *resourcev1.ResourceClaim {
	if pod.Spec.NodeName == "" || claim.Status.Allocation == nil || claim.DeletionTimestamp != nil ||
		dra.IsReservedForPod(pod, claim, false) || len(claim.Status.ReservedFor) >= resourcev1.ResourceClaimReservedForMaxSize {
		return nil
	}
	claim = claim.DeepCopy()
	claim.Status.ReservedFor = append(claim.Status.ReservedFor, resourcev1.ResourceClaimConsumerReference{Resource: "pods", Name: pod.Name, UID: pod.UID})
	return claim
}

// finished reports whether a pod will not use its devices again.
func finished(pod *corev1.Pod) bool {
	return podstate.Terminal(pod) || (pod.DeletionTimestamp != nil && pod.Spec.NodeName == "")
}

// podsOf returns the names, by UID, of the pods that reserve or own the claim.
func podsOf(claim *resourcev1.ResourceClaim) map[types.UID]string {
	pods := map[types.UID]string{}
	for _, r := range claim.Status.ReservedFor {
		if r.APIGroup == "" && r.Resource == "pods" {
			pods[r.UID] = r.Name
		}
	}
	if owner := metav1.GetControllerOfNoCopy(claim); owner != nil && owner.APIVersion == "v1" && owner.Kind == "Pod" {
		pods[owner.UID] = owner.Name
	}
	return pods
}

// Release returns a copy of the claim without the reservations of the done pods, and whether to delete the
// claim.
func Release(claim *resourcev1.ResourceClaim, done sets.Set[types.UID]) (released *resourcev1.ResourceClaim, remove bool) {
	released = claim.DeepCopy()
	status := &released.Status
	status.ReservedFor = slices.DeleteFunc(status.ReservedFor, func(r resourcev1.ResourceClaimConsumerReference) bool { return done.Has(r.UID) })
	if len(status.ReservedFor) > 0 {
		return released, false
	}
	// A claim that was allocated in advance stays allocated until it has been used. Without the finalizer, the
	// allocation is not the scheduler's.
	if i := slices.Index(claim.Finalizers, resourcev1.Finalizer); i >= 0 && (len(claim.Status.ReservedFor) > 0 || claim.DeletionTimestamp != nil) {
		status.Allocation, status.Devices = nil, nil
		released.Finalizers = slices.Delete(released.Finalizers, i, i+1)
	}
	owner := metav1.GetControllerOfNoCopy(claim)
	return released, claim.DeletionTimestamp == nil && owner != nil && done.Has(owner.UID)
}
