package translate

import (
	"cmp"
	"fmt"
	"strings"

	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/utils/ptr"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"
)

// parent is a Gateway or one of its ListenerSets. Routes attach to its listeners.
type parent struct {
	reference
	gateway   *gateway
	listeners []*listener
	set       *gatewayv1.ListenerSet
	// rejected is why the parent accepts no routes. A rejected ListenerSet has no listeners.
	rejected *fault
}

func (t *Translation) addListenerSet(set *gatewayv1.ListenerSet) {
	ref := set.Spec.ParentRef
	of := t.parents[referenceTo("Gateway", set).with(ref.Group, ref.Kind, ref.Namespace, ref.Name)]
	if of == nil || of.set != nil {
		t.others[referenceTo("ListenerSet", set)] = set
		return
	}
	g := of.gateway
	p := &parent{reference: referenceTo("ListenerSet", set), gateway: g, set: set}
	g.sets, t.parents[p.reference] = append(g.sets, p), p
	allowed := ptr.Deref(ptr.Deref(g.Spec.AllowedListeners, gatewayv1.AllowedListeners{}).Namespaces, gatewayv1.ListenerNamespaces{})
	switch {
	case !t.admits(ptr.Deref(allowed.From, gatewayv1.NamespacesFromNone), allowed.Selector, g.Namespace, p.reference):
		p.rejected = faultf(gatewayv1.ListenerSetReasonNotAllowed, "spec.allowedListeners of %s does not allow namespace %s", of, set.Namespace)
	case g.rejected != nil:
		p.rejected = faultf(gatewayv1.ListenerSetReasonParentNotAccepted, "%s is not accepted", of)
	default:
		var specs []gatewayv1.Listener
		for _, entry := range set.Spec.Listeners {
			specs = append(specs, gatewayv1.Listener(entry))
		}
		t.addListeners(p, specs)
	}
}

// admits reports whether an object in the namespace own allows the other object to attach.
func (t *Translation) admits(from gatewayv1.FromNamespaces, selector *metav1.LabelSelector, own string, other reference) bool {
	if from != gatewayv1.NamespacesFromSelector {
		return from == gatewayv1.NamespacesFromAll || (from == gatewayv1.NamespacesFromSame && own == other.namespace)
	}
	selected, err := metav1.LabelSelectorAsSelector(selector)
	namespace := t.namespace(other)
	return err == nil && namespace != nil && selected.Matches(labels.Set(namespace.Labels))
}

// object is the Gateway or the ListenerSet.
func (p *parent) object() Object {
	if p.set != nil {
		return p.set
	}
	return p.gateway.Gateway
}

// visibleListeners names the listeners that a route's status may reveal to the route's author: all listeners
// in the parent's own namespace, and otherwise those that allow the route's namespace.
func (t *Translation) visibleListeners(p *parent, r *route) string {
	var names []string
	for _, l := range p.listeners {
		if p.namespace == r.namespace || t.allowsRoute(l, r) {
			names = append(names, fmt.Sprintf("%s (port %d)", l.Name, l.Port))
		}
	}
	return strings.Join(names, ", ")
}

// allowsRoute reports whether a listener allows the namespace of a route.
func (t *Translation) allowsRoute(l *listener, r *route) bool {
	return t.admits(ptr.Deref(l.allowed.From, gatewayv1.NamespacesFromSame), l.allowed.Selector, l.parent.namespace, r.reference)
}

// acceptance derives the Accepted condition from the listeners, and reports whether any listener is served.
func (p *parent) acceptance() (metav1.Condition, bool) {
	var faults []string
	for _, l := range p.listeners {
		if f := l.fault(); f != nil {
			faults = append(faults, "listener "+string(l.Name)+": "+f.message)
		}
	}
	if len(faults) == 0 {
		return unless(accepted, nil), true
	}
	f := faultf(gatewayv1.GatewayReasonListenersNotValid, "%s", strings.Join(faults, "; "))
	if len(faults) == len(p.listeners) {
		return unless(accepted, f), false
	}
	return because(accepted, f)[0], true
}

// listenerSet updates the status of a ListenerSet, and reports whether it counts as attached.
func (u *updates) listenerSet(p *parent, frontend Frontend) bool {
	acceptance, attached := p.acceptance()
	if p.rejected != nil {
		acceptance, attached = unless(accepted, p.rejected), false
	}
	var notProgrammed *fault
	for _, l := range p.listeners {
		if l.fault() == nil {
			notProgrammed = cmp.Or(notProgrammed, l.unreachable(frontend))
		}
	}
	if !attached {
		notProgrammed = &fault{acceptance.Reason, acceptance.Message}
	}
	var before []gatewayv1.ListenerStatus
	for _, l := range p.set.Status.Listeners {
		before = append(before, gatewayv1.ListenerStatus(l))
	}
	out := p.set.DeepCopy()
	out.Status = gatewayv1.ListenerSetStatus{Conditions: u.conditions(p.set, p.set.Status.Conditions, signed(acceptance, unless(programmed, notProgrammed))...)}
	for _, l := range u.listeners(p.set, p, before, frontend) {
		out.Status.Listeners = append(out.Status.Listeners, gatewayv1.ListenerEntryStatus(l))
	}
	if !equality.Semantic.DeepEqual(out.Status, p.set.Status) {
		u.objects = append(u.objects, out)
	}
	return attached
}

func (u *updates) listeners(of Object, p *parent, before []gatewayv1.ListenerStatus, frontend Frontend) (out []gatewayv1.ListenerStatus) {
	had := map[gatewayv1.SectionName][]metav1.Condition{}
	for _, l := range before {
		had[l.Name] = l.Conditions
	}
	for _, l := range p.listeners {
		notProgrammed := l.unreachable(frontend)
		if f := l.fault(); f != nil {
			notProgrammed = cmp.Or(l.conflict, faultf(gatewayv1.ListenerReasonInvalid, "%s", f.message))
		}
		conflict := unless(conflicted, faultf(gatewayv1.ListenerReasonNoConflicts, ""))
		if l.conflict != nil {
			conflict = because(conflicted, l.conflict)[0]
		}
		wanted := []metav1.Condition{unless(accepted, cmp.Or(l.conflict, l.rejected)), unless(programmed, notProgrammed), unless(resolvedRefs, l.unresolved), conflict}
		status := gatewayv1.ListenerStatus{
			Name: l.Name, AttachedRoutes: l.counted, SupportedKinds: []gatewayv1.RouteGroupKind{},
			Conditions: u.conditions(of, had[l.Name], append(wanted, because(overlapping, l.overlap())...)...),
		}
		for _, kind := range l.kinds {
			status.SupportedKinds = append(status.SupportedKinds, gatewayv1.RouteGroupKind{Group: new(gatewayv1.Group(gatewayv1.GroupName)), Kind: gatewayv1.Kind(kind)})
		}
		out = append(out, status)
	}
	return out
}
