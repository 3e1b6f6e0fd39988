// Package quota computes ResourceQuota usage. It is pure: the API server uses it to charge each change within
// the change's transaction, and the resourcequota controller uses it to recalculate usage.
package quota

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	resourcev1 "k8s.io/api/resource/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/podstate"
)

// Resource is the resource name of ResourceQuotas.
const Resource = "resourcequotas"

// Current reports whether the status matches the spec and has usage for every limit. If not, usage must be
// recalculated before changes can be charged.
func Current(q *corev1.ResourceQuota) bool {
	if !equality.Semantic.DeepEqual(q.Spec.Hard, q.Status.Hard) {
		return false
	}
	for name := range q.Spec.Hard {
		if _, ok := q.Status.Used[name]; !ok {
			return false
		}
	}
	return true
}

// Change is one object before and after; either may be nil.
type Change struct {
	// Resource is the store's name for it, such as "pods" or "deployments.apps".
	Resource string
	Old, New runtime.Object
	// Enforced is true if the change is rejected when it exceeds a quota, and not merely counted.
	Enforced bool
	// Get finds the objects that a ResourceClaim refers to.
	Get Lookup
}

// Countable reports whether updating an object of the resource can change its usage. For most resources, only
// the object count matters.
func Countable(resource string) bool { return evaluators[resource] != nil }

// MayChange reports whether an update through a subresource, which results in obj, can change usage. Most pod
// status updates cannot. old is the previous object, or nil if it was not decoded.
func MayChange(resource, subresource string, old, obj runtime.Object) bool {
	pod, ok := obj.(*corev1.Pod)
	if !ok || subresource != "status" {
		return Countable(resource) && (resource != resourceClaims || subresource == "")
	}
	before, ok := old.(*corev1.Pod)
	return !ok || podstate.Terminal(pod) || abandoned(pod) != abandoned(before) || resizing(before) || resizing(pod) ||
		!equality.Semantic.DeepEqual(pod.Status.ExtendedResourceClaimStatus, before.Status.ExtendedResourceClaimStatus)
}

// Enforced reports whether an update through a subresource is rejected when it exceeds a quota. Status
// updates, and pod updates other than a resize, are only counted.
func Enforced(resource, subresource string) bool {
	if resource == "pods" {
		return subresource == "resize"
	}
	return subresource == ""
}

// Charge returns the quota's usage after the change; its status must be current. If nothing changes, it
// returns the same list. An error rejects the change, in Kubernetes' wording and with a finding.
func Charge(q *corev1.ResourceQuota, c Change) (corev1.ResourceList, error) {
	subject := finding.Subject{Kind: "ResourceQuota", Name: q.Name}
	if c.Enforced && c.New != nil {
		if err := constraints(q, c); err != nil {
			err = fmt.Errorf("failed quota: %s: %w", q.Name, err)
			return nil, finding.RejectedBy(finding.QuotaNeedsRequests, subject, err).Wrap(err)
		}
	}
	delta := subtract(usage(q, c.Resource, c.New, c.Get), usage(q, c.Resource, c.Old, c.Get))
	if len(delta) == 0 {
		return q.Status.Used, nil
	}
	used, allowance := maps.Clone(q.Status.Used), replaced(q, c)
	var exceeded []corev1.ResourceName
	for name, by := range delta {
		now := used[name].DeepCopy()
		now.Add(by)
		hard := q.Status.Hard[name].DeepCopy()
		hard.Add(allowance[name])
		if c.Enforced && by.Sign() > 0 && now.Cmp(hard) > 0 {
			exceeded = append(exceeded, name)
		}
		if now.Sign() < 0 {
			now.Sub(now)
		}
		used[name] = now
	}
	if len(exceeded) > 0 {
		slices.Sort(exceeded)
		u := &finding.Usage{Requested: list(exceeded, delta), Used: list(exceeded, q.Status.Used), Limit: list(exceeded, q.Status.Hard)}
		why := finding.Finding{Code: finding.QuotaExceeded, Subject: subject, Args: finding.Args{Usage: u}}
		return nil, why.Errorf("exceeded quota: %s, requested: %s, used: %s, limited: %s", q.Name, u.Requested, u.Used, u.Limit)
	}
	return used, nil
}

// usage returns the object's usage of the quota, which may be empty.
func usage(q *corev1.ResourceQuota, resource string, obj runtime.Object, get Lookup) corev1.ResourceList {
	if obj == nil || !inScope(q, obj) {
		return nil
	}
	of := Usage(resource, obj)
	if claim, ok := obj.(*resourcev1.ResourceClaim); ok {
		maps.Copy(of, extendedUsage(claim, get))
	}
	maps.DeleteFunc(of, func(name corev1.ResourceName, _ resourceQuantity) bool {
		_, limited := q.Spec.Hard[name]
		return !limited
	})
	return of
}

func add(to corev1.ResourceList, name corev1.ResourceName, value resourceQuantity) {
	sum := to[name]
	sum.Add(value)
	to[name] = sum
}

// subtract returns the non-zero differences of a minus b.
func subtract(a, b corev1.ResourceList) corev1.ResourceList {
	delta := corev1.ResourceList{}
	for name, value := range a {
		delta[name] = value.DeepCopy()
	}
	for name, value := range b {
		left := delta[name]
		left.Sub(value)
		delta[name] = left
	}
	maps.DeleteFunc(delta, func(_ corev1.ResourceName, left resourceQuantity) bool { return left.IsZero() })
	return delta
}

// list formats the named values, as in "cpu=1,pods=2".
func list(names []corev1.ResourceName, values corev1.ResourceList) string {
	parts := make([]string, len(names))
	for i, name := range names {
		value := values[name]
		parts[i] = string(name) + "=" + value.String()
	}
	return strings.Join(parts, ",")
}

// Objects gives access to a namespace's objects.
type Objects interface {
	// Count returns the number of objects of a resource.
	Count(resource string) (int64, error)
	// Each calls each for every object of a resource, which may be cluster-scoped.
	Each(resource string, each func(runtime.Object)) error
}

// Measure calculates the quota's usage from scratch.
func Measure(q *corev1.ResourceQuota, in Objects) (corev1.ResourceList, error) {
	used := corev1.ResourceList{}
	for name := range q.Spec.Hard {
		used[name] = resourceQuantity{Format: "DecimalSI"}
	}
	classes, err := classesOf(q, in)
	if err != nil {
		return nil, fmt.Errorf("list DeviceClasses for quota %s/%s: %w", q.Namespace, q.Name, err)
	}
	for _, resource := range counted(q.Spec.Hard) {
		if Countable(resource) {
			err := in.Each(resource, func(obj runtime.Object) {
				for name, value := range usage(q, resource, obj, classes) {
					add(used, name, value)
				}
			})
			if err != nil {
				return nil, fmt.Errorf("count %s for quota %s/%s: %w", resource, q.Namespace, q.Name, err)
			}
			continue
		}
		if scoped(q) {
			continue // These objects match no scope.
		}
		n, err := in.Count(resource)
		if err != nil {
			return nil, fmt.Errorf("count %s for quota %s/%s: %w", resource, q.Namespace, q.Name, err)
		}
		for name, value := range numbers(resource, n) {
			if _, limited := q.Spec.Hard[name]; limited {
				used[name] = value
			}
		}
	}
	return used, nil
}
