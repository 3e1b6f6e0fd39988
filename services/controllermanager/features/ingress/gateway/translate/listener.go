package translate

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/musterhq/muster/internal/model/ingressconfig"
)

// protocols maps the listener protocols to their route kinds.
var protocols = map[ingressconfig.Protocol][]string{
	ingressconfig.HTTP:  {"HTTPRoute", "GRPCRoute"},
	ingressconfig.HTTPS: {"HTTPRoute", "GRPCRoute"},
	ingressconfig.TLS:   {"TLSRoute"},
	ingressconfig.TCP:   {"TCPRoute"},
	ingressconfig.UDP:   {"UDPRoute"},
}

// certificateOption requests a certificate. Package acme acts on it.
const certificateOption = "muster.io/certificate"

// Port is a TCP or UDP port.
type Port struct {
	Number gatewayv1.PortNumber
	UDP    bool
}

// listener is a listener of a Gateway or a ListenerSet.
type listener struct {
	gatewayv1.Listener
	parent   *parent
	protocol ingressconfig.Protocol
	host     string
	kinds    []string
	allowed  gatewayv1.RouteNamespaces
	tls      *ingressconfig.ServerTLS

	// Each of these faults prevents the listener from being served.
	rejected, conflict, noCertificate *fault
	// unresolved may affect only part of the listener.
	unresolved *fault

	// wrongCertificate is set if none of the certificates covers the listener's hostname.
	wrongCertificate bool

	// attached holds the routes by host, oldest first. counted is the number of accepted routes.
	attached map[string][]*attachment
	counted  int32
}

func (l *listener) fault() *fault { return cmp.Or(l.conflict, l.rejected, l.noCertificate) }

func (l *listener) port() Port { return Port{l.Port, l.protocol == ingressconfig.UDP} }

// samePort returns the listeners on the same port.
func (l *listener) samePort() []*listener { return l.parent.gateway.ports[l.port()] }

func (l *listener) hasRequests() bool {
	return l.protocol == ingressconfig.HTTP || l.protocol == ingressconfig.HTTPS
}

func (l *listener) hasHandshake() bool {
	return l.protocol == ingressconfig.HTTPS || l.protocol == ingressconfig.TLS
}

// addListeners adds a parent's listeners. The listeners of earlier parents win a conflict. If the parent's
// remaining listeners conflict with each other, they all lose.
func (t *Translation) addListeners(p *parent, specs []gatewayv1.Listener) {
	var left []*listener
	for _, spec := range specs {
		l := t.newListener(p, spec)
		p.listeners = append(p.listeners, l)
		if protocols[l.protocol] == nil {
			continue
		}
		l.conflict = l.conflictWith(l.samePort())
		if l.conflict == nil {
			left = append(left, l)
		}
	}
	for _, l := range left {
		l.conflict = l.conflictWith(left)
	}
	for _, l := range left {
		if l.conflict == nil {
			p.gateway.ports[l.port()] = append(l.samePort(), l)
		}
	}
}

func (l *listener) conflictWith(others []*listener) *fault {
	for _, o := range others {
		switch {
		case o == l || o.port() != l.port():
		case o.protocol != l.protocol && (o.host == l.host || !o.hasHandshake() || !l.hasHandshake()):
			return faultf(gatewayv1.ListenerReasonProtocolConflict, "listener %s of %s already uses port %d for %s", o.Name, o.parent, l.Port, o.protocol)
		case o.host == l.host:
			return faultf(gatewayv1.ListenerReasonHostnameConflict, "listener %s of %s has the same port and hostname", o.Name, o.parent)
		}
	}
	return nil
}

// overlap warns that clients may reuse a connection to one listener for the hostname of another.
func (l *listener) overlap() *fault {
	if l.protocol != ingressconfig.HTTPS || l.conflict != nil {
		return nil
	}
	for _, o := range l.samePort() {
		if _, ok := intersect(l.host, o.host); ok && o != l && o.protocol == ingressconfig.HTTPS {
			return faultf(gatewayv1.ListenerReasonOverlappingHostnames, "the hostname overlaps with listener %s of %s: requests on a connection to that listener get a 421", o.Name, o.parent)
		}
	}
	return nil
}

func (t *Translation) newListener(p *parent, spec gatewayv1.Listener) *listener {
	l := &listener{Listener: spec, parent: p, protocol: ingressconfig.Protocol(spec.Protocol), host: text(spec.Hostname, ""), attached: map[string][]*attachment{}}
	if protocols[l.protocol] == nil {
		l.rejected = faultf(gatewayv1.ListenerReasonUnsupportedProtocol, "protocol %s is not supported: use HTTP, HTTPS, TLS, TCP or UDP", spec.Protocol)
		return l
	}
	if l.hasHandshake() {
		t.readTLS(l)
	}
	allowed := ptr.Deref(spec.AllowedRoutes, gatewayv1.AllowedRoutes{})
	l.allowed = ptr.Deref(allowed.Namespaces, l.allowed)
	if _, err := metav1.LabelSelectorAsSelector(l.allowed.Selector); err != nil && ptr.Deref(l.allowed.From, "") == gatewayv1.NamespacesFromSelector {
		l.rejected = faultf(gatewayv1.ListenerReasonUnsupportedValue, "allowedRoutes.namespaces.selector: %v", err)
	}
	l.readKinds(allowed.Kinds)
	return l
}

func (l *listener) readKinds(named []gatewayv1.RouteGroupKind) {
	possible := protocols[l.protocol]
	if len(named) == 0 {
		l.kinds = possible
	}
	for _, k := range named {
		kind := string(k.Kind)
		if text(k.Group, gatewayv1.GroupName) != gatewayv1.GroupName || !slices.Contains(possible, kind) {
			l.unresolved = cmp.Or(l.unresolved, faultf(gatewayv1.ListenerReasonInvalidRouteKinds,
				"allowedRoutes.kinds: a listener for %s accepts %s in group %s, not %s", l.protocol, strings.Join(possible, " and "), gatewayv1.GroupName, kind))
		} else if !slices.Contains(l.kinds, kind) {
			l.kinds = append(l.kinds, kind)
		}
	}
}

func (t *Translation) readTLS(l *listener) {
	config := ptr.Deref(l.TLS, gatewayv1.ListenerTLSConfig{})
	for _, option := range slices.Sorted(maps.Keys(config.Options)) {
		if option != certificateOption {
			l.rejected = faultf(gatewayv1.ListenerReasonUnsupportedValue, "tls.options: %s is not supported; the only option is %s", option, certificateOption)
		}
	}
	if l.protocol == ingressconfig.TLS && ptr.Deref(config.Mode, "") == gatewayv1.TLSModePassthrough {
		return
	}
	invalid := string(gatewayv1.ListenerReasonInvalidCertificateRef)
	l.tls = &ingressconfig.ServerTLS{}
	named := l.host == ""
	for _, ref := range config.CertificateRefs {
		if c, f := t.certificate(l.parent.reference, ref, invalid); f != nil {
			l.unresolved = cmp.Or(l.unresolved, f)
		} else {
			l.tls.Certificates = append(l.tls.Certificates, c.Certificate)
			named = named || c.isFor(l.host)
		}
	}
	l.wrongCertificate = !named && len(l.tls.Certificates) > 0
	if len(l.tls.Certificates) == 0 {
		l.unresolved = cmp.Or(l.unresolved, faultf(invalid, "name a Secret in tls.certificateRefs"))
		l.noCertificate = l.unresolved
	}
	if v := l.parent.gateway.validation(l.Port); v != nil && l.protocol == ingressconfig.HTTPS {
		t.readValidation(l, v)
	}
}

// readValidation makes a listener request client certificates.
func (t *Translation) readValidation(l *listener, v *gatewayv1.FrontendTLSValidation) {
	from := l.parent.gateway.own.reference
	var refs []reference
	for _, ref := range v.CACertificateRefs {
		refs = append(refs, from.with(&ref.Group, &ref.Kind, ref.Namespace, ref.Name))
	}
	cas, f := t.caBundle(from, refs, string(gatewayv1.ListenerReasonInvalidCACertificateKind))
	l.tls.ClientCAs, l.tls.ClientOptional, l.unresolved = cas, optional(v), cmp.Or(l.unresolved, f)
	if cas == "" {
		l.rejected = faultf(gatewayv1.ListenerReasonNoValidCACertificate, "no CA for client certificates could be loaded: %s", ptr.Deref(f, fault{}).message)
	}
}
