package ingress

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/musterhq/muster/services/controllermanager/features/ingress/acme/request"
)

func (q *explainer) listener(ctx context.Context, g *gatewayv1.Gateway, l gatewayv1.Listener) {
	status := statusOf(g, l)
	q.Listeners = append(q.Listeners, Listener{
		Name: string(l.Name), Protocol: string(l.Protocol), Port: l.Port, Host: hostOf(l),
		Routes: status.AttachedRoutes, Programmed: meta.IsStatusConditionTrue(status.Conditions, "Programmed"),
	})
	q.listenerTLS(ctx, g, l, strings.Fields(hostOf(l)))
}

// listenerTLS adds a listener's certificates, which must cover the hosts.
func (q *explainer) listenerTLS(ctx context.Context, g *gatewayv1.Gateway, l gatewayv1.Listener, hosts []string) {
	if l.TLS == nil || ptr.Deref(l.TLS.Mode, "") == gatewayv1.TLSModePassthrough {
		return
	}
	if len(l.TLS.CertificateRefs) > 1 { // One match is enough, and the controller warns if there is none.
		hosts = nil
	}
	for _, ref := range l.TLS.CertificateRefs {
		if ptr.Deref(ref.Group, "") == "" && ptr.Deref(ref.Kind, "Secret") == "Secret" {
			namespace := ptr.Deref(ref.Namespace, gatewayv1.Namespace(g.Namespace))
			q.certificate(ctx, g.Kind, string(namespace), string(ref.Name), hosts, g.Annotations[request.Key] != "" || l.TLS.Options[request.Key] != "")
		}
	}
}

// parent adds the state of a route's Gateway or ListenerSet, for the listeners that ref selects.
func (q *explainer) parent(ctx context.Context, k key, r *gatewayv1.HTTPRoute, ref gatewayv1.ParentReference) {
	g := &gatewayv1.Gateway{} // A ListenerSet has its listeners in the same fields.
	u, err := k.into(ctx, q.client, g)
	if !q.read(k.String(), err) {
		return
	}
	for _, l := range g.Spec.Listeners {
		switch hosts, c := hostsAt(g, l, r, ref), meta.FindStatusCondition(statusOf(g, l).Conditions, "Programmed"); {
		case len(hosts) == 0:
		case c != nil && c.Status == metav1.ConditionFalse:
			q.problemf("%s, listener %s: %s", k, l.Name, cmp.Or(c.Message, c.Reason))
		default:
			q.listenerTLS(ctx, g, l, strings.Fields(strings.Join(hosts, " ")))
		}
	}
	if k.kind == "Gateway" {
		q.gateway(ctx, g)
		return
	}
	for _, of := range dependenciesOf(u) {
		gateway := &gatewayv1.Gateway{}
		if _, err := of.into(ctx, q.client, gateway); q.read(of.String(), err) {
			q.gateway(ctx, gateway)
		}
	}
}

// hostsAt returns the hostnames that a route gets on a listener through one reference. "" matches all names.
func hostsAt(g *gatewayv1.Gateway, l gatewayv1.Listener, r *gatewayv1.HTTPRoute, ref gatewayv1.ParentReference) (out []string) {
	allowed := ptr.Deref(ptr.Deref(l.AllowedRoutes, gatewayv1.AllowedRoutes{}).Namespaces, gatewayv1.RouteNamespaces{})
	shut := ptr.Deref(allowed.From, gatewayv1.NamespacesFromSame) == gatewayv1.NamespacesFromSame && r.Namespace != g.Namespace
	if shut || ptr.Deref(ref.SectionName, l.Name) != l.Name || ptr.Deref(ref.Port, l.Port) != l.Port || !strings.HasPrefix(string(l.Protocol), "HTTP") {
		return nil
	}
	for _, name := range hostnames(r) {
		host := string(name)
		if covers(host, hostOf(l)) {
			host = hostOf(l)
		}
		better := func(o gatewayv1.Listener) bool {
			return o.Port == l.Port && covers(hostOf(o), host) && !covers(hostOf(o), hostOf(l))
		}
		if covers(hostOf(l), host) && !slices.ContainsFunc(g.Spec.Listeners, better) {
			out = appendNew(out, host)
		}
	}
	return out
}

func hostOf(l gatewayv1.Listener) string { return string(ptr.Deref(l.Hostname, "")) }

// covers reports whether wide matches every name that narrow matches. "" matches all names.
func covers(wide, narrow string) bool {
	suffix, wildcard := strings.CutPrefix(wide, "*")
	return wide == "" || wide == narrow || (wildcard && strings.HasSuffix(narrow, suffix))
}

func statusOf(g *gatewayv1.Gateway, l gatewayv1.Listener) gatewayv1.ListenerStatus {
	if i := slices.IndexFunc(g.Status.Listeners, func(s gatewayv1.ListenerStatus) bool { return s.Name == l.Name }); i >= 0 {
		return g.Status.Listeners[i]
	}
	return gatewayv1.ListenerStatus{}
}
