package ingress

import (
	"cmp"
	"context"
	"reflect"
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/utils/ptr"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/musterhq/muster/sdk"
)

// conflictingRoutes reports rules whose requests go to an older route. The API accepts both routes, and has
// no condition for the conflict.
func (q *explainer) conflictingRoutes(ctx context.Context, r *gatewayv1.HTTPRoute) {
	routes := sdk.DynamicOf(q.client, schema.GroupVersion(gatewayv1.GroupVersion).WithKind("HTTPRoute"))
	all, err := routes.List(ctx, sdk.ListOptions{})
	if !q.read("HTTPRoutes in other namespaces", err) {
		if all, err = routes.List(ctx, sdk.ListOptions{Namespace: r.Namespace}); err != nil {
			return
		}
	}
	for _, u := range all.Items {
		other := &gatewayv1.HTTPRoute{}
		if runtime.DefaultUnstructuredConverter.FromUnstructured(u.Object, other) != nil {
			continue
		}
		if rule, host, lost := lostTo(other, r); lost {
			q.problemf("requests for %s that match spec.rules[%d] go to the older HTTPRoute %s/%s, which has the same match: remove the match from one of the routes",
				cmp.Or(host, "any host"), rule, other.Namespace, other.Name)
		}
	}
}

// lostTo finds a rule of r with a match that winner has too, for the same host and listeners.
func lostTo(winner, r *gatewayv1.HTTPRoute) (rule int, host gatewayv1.Hostname, lost bool) {
	order := cmp.Or(winner.CreationTimestamp.Compare(r.CreationTimestamp.Time), cmp.Compare(winner.Namespace+"/"+winner.Name, r.Namespace+"/"+r.Name))
	i := slices.IndexFunc(hostnames(r), func(h gatewayv1.Hostname) bool { return slices.Contains(hostnames(winner), h) })
	if order >= 0 || i < 0 || !sharesListeners(winner, r) {
		return 0, "", false
	}
	rule = slices.IndexFunc(r.Spec.Rules, func(mine gatewayv1.HTTPRouteRule) bool {
		return slices.ContainsFunc(winner.Spec.Rules, func(existing gatewayv1.HTTPRouteRule) bool {
			return slices.ContainsFunc(mine.Matches, func(m gatewayv1.HTTPRouteMatch) bool {
				return slices.ContainsFunc(existing.Matches, func(o gatewayv1.HTTPRouteMatch) bool { return reflect.DeepEqual(m, o) })
			})
		})
	})
	return rule, hostnames(r)[i], rule >= 0
}

// hostnames returns the hostnames of a route. "" matches all names.
func hostnames(r *gatewayv1.HTTPRoute) []gatewayv1.Hostname {
	if len(r.Spec.Hostnames) == 0 {
		return []gatewayv1.Hostname{""}
	}
	return r.Spec.Hostnames
}

// sharesListeners reports whether winner is accepted on all listeners that one of r's references selects. A
// partial overlap is usually intended, for example to redirect plain HTTP.
func sharesListeners(winner, r *gatewayv1.HTTPRoute) bool {
	for _, existing := range winner.Status.Parents {
		k, _ := parentOf(winner.Namespace, existing.ParentRef)
		section, port := existing.ParentRef.SectionName, existing.ParentRef.Port
		if meta.IsStatusConditionTrue(existing.Conditions, "Accepted") && slices.ContainsFunc(r.Spec.ParentRefs, func(mine gatewayv1.ParentReference) bool {
			o, _ := parentOf(r.Namespace, mine)
			// Without a sectionName, a route gets the listeners that allow its namespace, which may differ for r.
			named := (section != nil && ptr.Equal(section, mine.SectionName)) || (section == nil && winner.Namespace == r.Namespace)
			return o == k && named && (port == nil || ptr.Equal(port, mine.Port))
		}) {
			return true
		}
	}
	return false
}
