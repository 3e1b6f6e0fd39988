package translate

import (
	"cmp"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/musterhq/muster/internal/model/ingressconfig"
)

// attachment is a route that is attached to a listener.
type attachment struct {
	listener *listener
	hosts    []string
	rules    *ruleset
	// backends are set for a stream.
	backends []ingressconfig.Backend
	// policies have the Gateway as an ancestor because of this attachment.
	policies []target
}

// take attaches a route once, however many of its parentRefs select the listener.
func (l *listener) take(rules *ruleset, hosts []string) {
	r := rules.route
	for _, host := range hosts {
		rules.claims = append(rules.claims, claim{l, host})
	}
	if slices.ContainsFunc(r.attached, func(a *attachment) bool { return a.listener == l }) {
		return
	}
	a := &attachment{listener: l, hosts: hosts, rules: rules}
	for _, b := range rules.backends {
		// A passthrough stream already has the client's TLS, and gets no second layer.
		if l.tls != nil {
			b = rules.secure(b)
		}
		a.backends = append(a.backends, b)
	}
	a.policies, r.attached = rules.policies, append(r.attached, a)
	for _, host := range hosts {
		l.setAttached(host, slices.Insert(l.attached[host], a.place(host), a))
	}
	a.count(1)
}

// leave undoes take.
func (a *attachment) leave() {
	for _, host := range a.hosts {
		i := a.place(host)
		a.listener.setAttached(host, slices.Delete(a.listener.attached[host], i, i+1))
	}
	a.count(-1)
}

// place returns the attachment's current or future index among those of a host.
func (a *attachment) place(host string) int {
	i, _ := slices.BinarySearchFunc(a.listener.attached[host], a.rules.route, func(o *attachment, r *route) int {
		return cmp.Or(o.rules.route.age.compare(r.age), cmp.Compare(o.rules.route.kind, r.kind))
	})
	return i
}

// count updates the counters that statuses are computed from.
func (a *attachment) count(by int) {
	if a.rules.rejected() == nil {
		a.listener.counted += int32(by)
	}
	g := a.rules.gateway
	for _, p := range a.policies {
		p.ancestors[g] += by
		if p.ancestors[g] == 0 {
			delete(p.ancestors, g)
		}
	}
}

// setAttached stores a host's attachments after one was added or removed.
func (l *listener) setAttached(host string, attached []*attachment) {
	l.attached[host] = attached
	if len(attached) == 0 {
		delete(l.attached, host)
	}
	if touched := l.parent.gateway.touched; touched != nil {
		touched[host] = true
	}
	if !l.hasRequests() {
		// The first route may just have won the connections, and the second lost them.
		for _, a := range attached[:min(len(attached), 2)] {
			a.rules.translation.dirty[a.rules.route] = true
		}
	}
}

// claim is a host that a route requests on a listener.
type claim struct {
	*listener
	name string
}

// lostTo describes what gets the host instead of the route, or returns "".
func (c claim) lostTo(r *route) string {
	switch {
	case !c.owns(c.name):
		return "a listener with a more specific hostname"
	case !c.hasRequests() && c.attached[c.name][0].rules.route != r:
		return "an older route"
	}
	return ""
}

// Shadowed returns the message with which Muster reports that another listener or route gets one of an accepted route's
// hosts, or "". The API defines no reason for this case, so the presence of a message is the signal: Muster
// writes no other message in a true Accepted condition of a route.
func Shadowed(status gatewayv1.RouteParentStatus) string {
	c := meta.FindStatusCondition(status.Conditions, accepted)
	if status.ControllerName != ControllerName || c == nil || c.Status != metav1.ConditionTrue {
		return ""
	}
	return c.Message
}

// shadowedMessage describes the first host that the route gets on none of its listeners on a port. The API
// requires such a route to be accepted anyway.
func (s *ruleset) shadowedMessage() string {
	for _, c := range s.claims {
		won := func(o claim) bool { return o.Port == c.Port && o.name == c.name && o.lostTo(s.route) == "" }
		if to := c.lostTo(s.route); to != "" && !slices.ContainsFunc(s.claims, won) {
			return fmt.Sprintf("but traffic for %s on port %d goes to %s", cmp.Or(c.name, "all"), c.Port, to)
		}
	}
	return ""
}
