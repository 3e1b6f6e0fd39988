package auth

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	resourcev1 "k8s.io/api/resource/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/apiserver/pkg/authentication/serviceaccount"

	"github.com/musterhq/muster/internal/security/access"
)

// authorizeClaimStatus checks the permission for each changed part of a ResourceClaim's status, so that a
// driver can neither allocate devices nor report on those of other drivers. As in Kubernetes, a denial is a
// validation error.
func (a *Authorizer) authorizeClaimStatus(r Request, old, claim *resourcev1.ResourceClaim) error {
	var errs field.ErrorList
	was, now := &old.Status, &claim.Status
	if !equality.Semantic.DeepEqual(was.Allocation, now.Allocation) || !slices.Equal(was.ReservedFor, now.ReservedFor) {
		// Devices belong to no namespace, so the permission must be cluster-wide.
		if err := a.Authorize(Request{User: r.User, Verb: r.Verb, Resource: r.Resource, Subresource: resourcev1.SubresourceBinding}); err != nil {
			errs = append(errs, field.Forbidden(field.NewPath("status", "allocation"), fmt.Sprintf(
				`changing status.allocation or status.reservedFor requires resource="resourceclaims/binding", verb=%q permission: %v`, r.Verb, err)))
		}
	}
	if n := len(now.Devices); n > resourcev1.AllocationResultsMaxSize { // This bounds the work below.
		errs = append(errs, field.TooMany(field.NewPath("status", "devices"), n, resourcev1.AllocationResultsMaxSize))
	} else if now.Allocation != nil { // A deallocation removes the status of all devices.
		verbs := []string{resourcev1.VerbPrefixArbitraryNode + r.Verb}
		if runsOnAllocatedNode(r.User, now.Allocation.NodeSelector) {
			verbs = slices.Insert(verbs, 0, resourcev1.VerbPrefixAssociatedNode+r.Verb)
		}
		for _, driver := range changedDrivers(was.Devices, now.Devices) {
			if err := a.authorizeDriver(r, driver, verbs); err != nil {
				errs = append(errs, field.Forbidden(field.NewPath("status", "devices"), fmt.Sprintf(
					`changing status.devices requires resource="resourceclaims/driver", verb="%s" permission: %v`, verbs, err)))
			}
		}
	}
	if len(errs) == 0 {
		return nil
	}
	return apierrors.NewInvalid(schema.GroupKind{Group: resourcev1.GroupName, Kind: "ResourceClaim"}, r.Name, errs)
}

// authorizeDriver returns nil if the user has one of the verbs for the driver, and otherwise the first denial.
func (a *Authorizer) authorizeDriver(r Request, driver string, verbs []string) (denial error) {
	r.Subresource, r.Name = resourcev1.SubresourceDriver, driver
	for _, r.Verb = range verbs {
		err := a.Authorize(r)
		if err == nil {
			return nil
		}
		denial = cmp.Or(denial, err)
	}
	return denial
}

// changedDrivers returns the drivers whose device statuses differ, other than in their order.
func changedDrivers(was, now []resourcev1.AllocatedDeviceStatus) []string {
	drivers := map[string]bool{}
	for _, lists := range [][2][]resourcev1.AllocatedDeviceStatus{{was, now}, {now, was}} {
		for _, d := range lists[0] {
			if !slices.ContainsFunc(lists[1], func(other resourcev1.AllocatedDeviceStatus) bool {
				return d.Device == other.Device && equality.Semantic.DeepEqual(d, other)
			}) {
				drivers[d.Driver] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(drivers))
}

// runsOnAllocatedNode reports whether the user is a service account whose token is bound to the only node
// that the selector, which may be nil, selects.
func runsOnAllocatedNode(user access.User, selector *corev1.NodeSelector) bool {
	nodes := user.Extra[serviceaccount.NodeNameKey]
	return len(nodes) == 1 && strings.HasPrefix(user.Name, access.ServiceAccountPrefix) &&
		equality.Semantic.DeepEqual(selector, &corev1.NodeSelector{NodeSelectorTerms: []corev1.NodeSelectorTerm{{
			MatchFields: []corev1.NodeSelectorRequirement{{Key: metav1.ObjectNameField, Operator: corev1.NodeSelectorOpIn, Values: nodes}},
		}}})
}
