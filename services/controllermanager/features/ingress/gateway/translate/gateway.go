package translate

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/utils/ptr"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/musterhq/muster/internal/model/ingressconfig"
)

// gateway is a Gateway that Muster serves.
type gateway struct {
	*gatewayv1.Gateway
	frontend string
	// rejected is why the whole Gateway is not served.
	rejected *fault
	// addresses are the requested addresses.
	addresses []string
	own       *parent
	sets      []*parent
	// countsSets is false if the CRDs are too old for status.attachedListenerSets.
	countsSets bool
	// ports holds the conflict-free listeners of the Gateway and its ListenerSets.
	ports map[Port][]*listener
	// touched holds the hosts whose routes changed since the shards were last built; nil means all.
	touched map[string]bool
	// client is the client certificate for backends, unless there is a clientFault.
	client      *ingressconfig.Certificate
	clientFault *fault
}

func (t *Translation) addGateway(obj *gatewayv1.Gateway) {
	class := t.classes[string(obj.Spec.GatewayClassName)]
	if class == nil {
		t.others[referenceTo("Gateway", obj)] = obj
		return
	}
	g := &gateway{Gateway: obj, frontend: ingressconfig.GatewayFrontend(obj.Namespace, obj.Name), ports: map[Port][]*listener{}}
	_, g.countsSets = t.cluster.Releases["ListenerSet"]
	g.rejected = cmp.Or(t.classFault(class), g.unsupported(), g.readAddresses())
	g.own = &parent{reference: referenceTo("Gateway", obj), gateway: g, rejected: g.rejected}
	if tls := obj.Spec.TLS; tls != nil && tls.Backend != nil && tls.Backend.ClientCertificateRef != nil {
		c, f := t.certificate(g.own.reference, *tls.Backend.ClientCertificateRef, string(gatewayv1.GatewayReasonInvalidClientCertificateRef))
		g.client, g.clientFault = &c.Certificate, f
	}
	t.addListeners(g.own, obj.Spec.Listeners)
	t.gateways, t.parents[g.own.reference] = append(t.gateways, g), g.own
}

func (g *gateway) unsupported() *fault {
	if i := g.Spec.Infrastructure; i != nil && i.ParametersRef != nil {
		return faultf(gatewayv1.GatewayReasonInvalidParameters, "Muster supports no parameters: remove spec.infrastructure.parametersRef")
	}
	if scope := g.Spec.DefaultScope; scope != "" && scope != gatewayv1.GatewayDefaultScopeNone {
		return faultf(gatewayv1.GatewayReasonInvalid, "spec.defaultScope is not supported: name the Gateway in the routes' parentRefs")
	}
	return nil
}

func (g *gateway) readAddresses() *fault {
	for _, a := range g.Spec.Addresses {
		ip, err := netip.ParseAddr(a.Value)
		if ptr.Deref(a.Type, gatewayv1.IPAddressType) != gatewayv1.IPAddressType || (err != nil && a.Value != "") {
			return faultf(gatewayv1.GatewayReasonUnsupportedAddress, "spec.addresses: %q is not supported: use an IP address with the type IPAddress", a.Value)
		}
		if err == nil {
			g.addresses = append(g.addresses, ip.String())
		}
	}
	return nil
}

// missing returns the requested addresses that have not been assigned.
func (g *gateway) missing(frontend Frontend) []string {
	return slices.DeleteFunc(slices.Clone(g.addresses), func(a string) bool { return slices.Contains(frontend.Addresses, a) })
}

// unreachable returns why clients cannot reach a listener, regardless of the listener's own validity.
func (l *listener) unreachable(frontend Frontend) *fault {
	g := l.parent.gateway
	unserved := g.unserved(frontend)
	if unserved == nil || (g.rejected == nil && len(g.missing(frontend)) == 0 && slices.Contains(frontend.Open, l.port())) {
		return nil
	}
	return faultf(gatewayv1.ListenerReasonPending, "%s", unserved.message)
}

// unserved returns why clients cannot reach all of the Gateway's ports.
func (g *gateway) unserved(frontend Frontend) *fault {
	if g.rejected != nil {
		return faultf(gatewayv1.GatewayReasonInvalid, "%s", g.rejected.message)
	}
	switch missing := g.missing(frontend); {
	case len(missing) > 0:
		return faultf(gatewayv1.GatewayReasonAddressNotUsable, "the load balancer has not assigned %s: %s", strings.Join(missing, ", "),
			cmp.Or(frontend.Waiting, "request one free address per IP family from the servers' load-balancer-pool"))
	case frontend.PortTaken:
		return faultf(gatewayv1.GatewayReasonAddressNotUsable, "%s", frontend.Waiting)
	case len(frontend.Addresses) == 0:
		return faultf(gatewayv1.GatewayReasonAddressNotAssigned, "%s", frontend.Waiting)
	case frontend.Waiting != "":
		return faultf(gatewayv1.GatewayReasonPending, "%s", frontend.Waiting)
	}
	return nil
}

func (u *updates) gateway(g *gateway, frontend Frontend) {
	acceptance, some := g.own.acceptance()
	if g.rejected != nil {
		acceptance = unless(accepted, g.rejected)
	}
	notProgrammed := g.unserved(frontend)
	if !some && g.rejected == nil {
		notProgrammed = faultf(gatewayv1.GatewayReasonInvalid, "%s", acceptance.Message)
	}
	wanted := append(signed(acceptance, unless(programmed, notProgrammed)), unless(resolvedRefs, g.unresolved()))
	out := g.DeepCopy()
	out.Status = gatewayv1.GatewayStatus{
		Addresses:  statusAddresses(frontend.Addresses),
		Conditions: u.conditions(g, g.Status.Conditions, append(wanted, because(insecure, g.insecure())...)...),
		Listeners:  u.listeners(g, g.own, g.Status.Listeners, frontend),
	}
	var attached int32
	for _, set := range g.sets {
		if u.listenerSet(set, frontend) {
			attached++
		}
	}
	if g.countsSets {
		out.Status.AttachedListenerSets = &attached
	}
	if !equality.Semantic.DeepEqual(out.Status, g.Status) {
		u.objects = append(u.objects, out)
	}
}

// maxAddresses is the limit for a Gateway's status.
const maxAddresses = 16

func statusAddresses(addresses []string) (out []gatewayv1.GatewayStatusAddress) {
	for _, a := range addresses[:min(len(addresses), maxAddresses)] {
		kind := gatewayv1.IPAddressType
		if _, err := netip.ParseAddr(a); err != nil {
			kind = gatewayv1.HostnameAddressType
		}
		out = append(out, gatewayv1.GatewayStatusAddress{Type: &kind, Value: a})
	}
	return out
}

func (g *gateway) unresolved() *fault {
	if g.clientFault != nil {
		return g.clientFault
	}
	for _, l := range g.own.listeners {
		if l.unresolved != nil {
			return faultf(gatewayv1.GatewayReasonListenersNotResolved, "listener %s: %s", l.Name, l.unresolved.message)
		}
	}
	return nil
}

func (g *gateway) insecure() *fault {
	if g.Spec.TLS == nil || g.Spec.TLS.Frontend == nil {
		return nil
	}
	frontend := g.Spec.TLS.Frontend
	if optional(frontend.Default.Validation) || slices.ContainsFunc(frontend.PerPort, func(p gatewayv1.TLSPortConfig) bool { return optional(p.TLS.Validation) }) {
		return faultf(gatewayv1.GatewayReasonConfigurationChanged, "clients without a valid certificate are accepted")
	}
	return nil
}

func optional(v *gatewayv1.FrontendTLSValidation) bool {
	return v != nil && v.Mode == gatewayv1.AllowInsecureFallback
}

// validation returns the client certificate validation of a port, or nil.
func (g *gateway) validation(number gatewayv1.PortNumber) *gatewayv1.FrontendTLSValidation {
	if g.Spec.TLS == nil || g.Spec.TLS.Frontend == nil {
		return nil
	}
	for _, p := range g.Spec.TLS.Frontend.PerPort {
		if p.Port == number {
			return p.TLS.Validation
		}
	}
	return g.Spec.TLS.Frontend.Default.Validation
}
