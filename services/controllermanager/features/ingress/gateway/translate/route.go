package translate

import (
	"cmp"
	"reflect"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"
)

// route is what the five kinds of routes have in common.
type route struct {
	reference
	object    Object
	parents   []gatewayv1.ParentReference
	hostnames []gatewayv1.Hostname
	status    *gatewayv1.RouteStatus
	// read puts the rules into a ruleset.
	read func(*ruleset)
	// parentStatuses cover the parents that Muster serves.
	parentStatuses []parentStatus
	age            age
	attached       []*attachment
	warnings       []Warning
}

// parentStatus holds the conditions of an object for one parent or ancestor.
type parentStatus struct {
	parentRef  gatewayv1.ParentReference
	conditions []metav1.Condition
	// taken holds the rules of an accepted route.
	taken *ruleset
}

// asRoute returns nil if the object is not a route.
func asRoute(obj Object) *route {
	is := func(kind string, spec gatewayv1.CommonRouteSpec, hostnames []gatewayv1.Hostname, status *gatewayv1.RouteStatus, read func(*ruleset)) *route {
		return &route{reference: referenceTo(kind, obj), object: obj, parents: spec.ParentRefs, hostnames: hostnames, status: status, read: read}
	}
	switch r := obj.(type) {
	case *gatewayv1.HTTPRoute:
		return is("HTTPRoute", r.Spec.CommonRouteSpec, r.Spec.Hostnames, &r.Status.RouteStatus, func(s *ruleset) { s.readHTTP(r.Spec.Rules) })
	case *gatewayv1.GRPCRoute:
		return is("GRPCRoute", r.Spec.CommonRouteSpec, r.Spec.Hostnames, &r.Status.RouteStatus, func(s *ruleset) { s.readGRPC(r.Spec.Rules) })
	case *gatewayv1.TLSRoute:
		return is("TLSRoute", r.Spec.CommonRouteSpec, r.Spec.Hostnames, &r.Status.RouteStatus, func(s *ruleset) { readStream(s, r.Spec.Rules) })
	case *gatewayv1.TCPRoute:
		return is("TCPRoute", r.Spec.CommonRouteSpec, nil, &r.Status.RouteStatus, func(s *ruleset) { readStream(s, r.Spec.Rules) })
	case *gatewayv1.UDPRoute:
		return is("UDPRoute", r.Spec.CommonRouteSpec, nil, &r.Status.RouteStatus, func(s *ruleset) { readStream(s, r.Spec.Rules) })
	}
	return nil
}

func (t *Translation) addRoute(obj Object) {
	r := asRoute(obj)
	if r == nil {
		return
	}
	r.age, t.routes[r.reference], t.dirty[r] = ageOf(obj), r, true
	for _, ref := range r.parents {
		p := t.parents[referenceTo("Gateway", obj).with(ref.Group, ref.Kind, ref.Namespace, ref.Name)]
		if p == nil {
			continue
		}
		rules := &ruleset{translation: t, gateway: p.gateway, route: r}
		r.read(rules)
		rejected := cmp.Or(t.attach(rules, p, ref), rules.rejected())
		v := parentStatus{parentRef: ref, conditions: []metav1.Condition{unless(accepted, rejected), unless(resolvedRefs, rules.unresolved)}}
		if rejected == nil {
			v.taken = rules
		}
		if rejected == nil && len(rules.invalid) > 0 {
			v.conditions = append(v.conditions, because(partiallyInvalid,
				faultf(gatewayv1.RouteReasonUnsupportedValue, "Dropped Rule: %s", strings.Join(rules.invalid, "; ")))...)
		}
		r.parentStatuses = append(r.parentStatuses, v)
	}
	r.warnings = t.routeWarnings(r)
	if len(r.warnings) > 0 {
		t.warned[r] = true
	}
}

// removeRoute undoes addRoute.
func (t *Translation) removeRoute(r *route) {
	for _, a := range r.attached {
		a.leave()
	}
	delete(t.routes, r.reference)
	delete(t.dirty, r)
	delete(t.warned, r)
}

// attach attaches a route to the listeners that ref selects and that allow it, or returns why none does.
func (t *Translation) attach(rules *ruleset, p *parent, ref gatewayv1.ParentReference) *fault {
	r := rules.route
	if p.rejected != nil && p.namespace != r.namespace && t.visibleListeners(p, r) == "" {
		return faultf(gatewayv1.RouteReasonNoMatchingParent, "%s is not accepted: see its status", p)
	} else if p.rejected != nil {
		return faultf(gatewayv1.RouteReasonNoMatchingParent, "%s is not accepted: %s", p, p.rejected.message)
	}
	var named, allowed, taken bool
	for _, l := range p.listeners {
		if ptr.Deref(ref.SectionName, l.Name) != l.Name || ptr.Deref(ref.Port, l.Port) != l.Port {
			continue
		}
		named = true
		if !slices.Contains(l.kinds, r.kind) || !t.allowsRoute(l, r) {
			continue
		}
		allowed = true
		if hosts := l.hosts(r.hostnames); len(hosts) > 0 {
			taken = true
			l.take(rules, hosts)
		}
	}
	switch {
	case !named && t.visibleListeners(p, r) == "":
		return faultf(gatewayv1.RouteReasonNoMatchingParent, "%s has no listener with this sectionName and port, and none whose allowedRoutes allow namespace %s", p, r.namespace)
	case !named:
		return faultf(gatewayv1.RouteReasonNoMatchingParent, "%s has no listener with this sectionName and port: use one of %s", p, t.visibleListeners(p, r))
	case !allowed:
		return faultf(gatewayv1.RouteReasonNotAllowedByListeners, "no listener of %s allows a %s from namespace %s: check their protocol and allowedRoutes", p, r.kind, r.namespace)
	case !taken:
		return faultf(gatewayv1.RouteReasonNoMatchingListenerHostname, "no listener of %s matches any of the route's hostnames", p)
	}
	return nil
}

// maxParents is the limit for a route's status.
const maxParents = 32

// route reports whether the route's status needs an update.
func (u *updates) route(r *route) bool {
	for _, v := range r.parentStatuses {
		if v.taken != nil {
			v.conditions[0].Message = v.taken.shadowedMessage()
		}
	}
	parents := u.entries(r.object, r.status.Parents, r.parentStatuses, maxParents)
	if sameEntries(parents, r.status.Parents) {
		return false
	}
	out := r.object.DeepCopyObject().(Object)
	asRoute(out).status.Parents = parents
	u.objects = append(u.objects, out)
	return true
}

// sameEntries compares the result of entries with its input. Unchanged entries are shallow copies, so == is
// enough, and much cheaper than a deep comparison.
func sameEntries(after, before []gatewayv1.RouteParentStatus) bool {
	return slices.EqualFunc(after, before, func(a, b gatewayv1.RouteParentStatus) bool {
		return a.ParentRef == b.ParentRef && a.ControllerName == b.ControllerName && slices.Equal(a.Conditions, b.Conditions)
	})
}

// entries returns before with Muster's entries replaced. Existing entries keep their position, so that two
// controllers do not keep reordering the list.
func (u *updates) entries(of Object, before []gatewayv1.RouteParentStatus, parentStatuses []parentStatus, limit int) []gatewayv1.RouteParentStatus {
	out, left := []gatewayv1.RouteParentStatus{}, slices.Clone(parentStatuses)
	for _, entry := range before {
		if entry.ControllerName == ControllerName {
			i := slices.IndexFunc(left, func(v parentStatus) bool { return reflect.DeepEqual(v.parentRef, entry.ParentRef) })
			if i < 0 {
				continue
			}
			entry.Conditions = u.conditions(of, entry.Conditions, left[i].conditions...)
			left = slices.Delete(left, i, i+1)
		}
		out = append(out, entry)
	}
	for _, v := range left {
		if len(out) < limit {
			out = append(out, gatewayv1.RouteParentStatus{ParentRef: v.parentRef, ControllerName: ControllerName, Conditions: u.conditions(of, nil, v.conditions...)})
		}
	}
	return out
}
