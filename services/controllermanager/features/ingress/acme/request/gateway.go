package request

import (
	"maps"
	"slices"

	"k8s.io/utils/ptr"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/internal/model/metakey"
)

// OfGateway returns a Gateway's certificate requests regardless of its class, or nil if it has no certificate
// settings.
func OfGateway(g *gatewayv1.Gateway) *Requester {
	return ofListeners(&Requester{Kind: "Gateway", Object: g, Frontend: ingressconfig.GatewayFrontend(g.Namespace, g.Name)}, g.Spec.Listeners)
}

// OfListenerSet is OfGateway for a ListenerSet, whether or not its Gateway has accepted it.
func OfListenerSet(s *gatewayv1.ListenerSet) *Requester {
	var listeners []gatewayv1.Listener
	for _, l := range s.Spec.Listeners {
		listeners = append(listeners, gatewayv1.Listener(l))
	}
	namespace := ptr.Deref(s.Spec.ParentRef.Namespace, gatewayv1.Namespace(s.Namespace))
	return ofListeners(&Requester{Kind: "ListenerSet", Object: s, Frontend: ingressconfig.GatewayFrontend(string(namespace), string(s.Spec.ParentRef.Name))}, listeners)
}

// ofListeners reads the annotation, which applies to all listeners that terminate TLS, and the per-listener option.
func ofListeners(a *Requester, listeners []gatewayv1.Listener) *Requester {
	defaultIssuer, all := a.Object.GetAnnotations()[Key]
	for _, key := range slices.Sorted(maps.Keys(a.Object.GetAnnotations())) {
		if metakey.InDomain(key) && key != Key && key != RetryKey {
			a.reject("unknown annotation %s: a %s supports %s and %s", key, a.Kind, Key, RetryKey)
		}
	}
	for _, l := range listeners {
		if l.TLS == nil {
			continue
		}
		passes := ptr.Deref(l.TLS.Mode, gatewayv1.TLSModeTerminate) == gatewayv1.TLSModePassthrough
		switch issuer, own := l.TLS.Options[Key]; {
		case own && passes:
			a.reject("listener %s uses TLS passthrough and needs no certificate: remove the option %s", l.Name, Key)
		case own:
			a.addListener(l, string(issuer))
		case all && !passes:
			a.addListener(l, defaultIssuer)
		}
	}
	switch {
	case len(a.Entries)+len(a.Rejections) > 0:
	case all:
		a.reject("%s needs a listener that terminates TLS, with a hostname and a Secret in tls.certificateRefs", Key)
	case certManagerKey(a.Object) == "":
		return nil
	}
	return a
}

// addListener requests the first of a listener's Secrets that is in its own namespace. A ReferenceGrant
// allows reading the Secrets of other namespaces, not writing them.
func (a *Requester) addListener(l gatewayv1.Listener, issuer string) {
	where, namespace := "listener "+string(l.Name), gatewayv1.Namespace(a.Object.GetNamespace())
	i := slices.IndexFunc(l.TLS.CertificateRefs, func(r gatewayv1.SecretObjectReference) bool {
		return ptr.Deref(r.Group, "") == "" && ptr.Deref(r.Kind, "Secret") == "Secret" && ptr.Deref(r.Namespace, namespace) == namespace
	})
	if i < 0 {
		a.reject("%s gets no certificate: name a Secret of namespace %s in tls.certificateRefs", where, namespace)
		return
	}
	e := Entry{Secret: string(l.TLS.CertificateRefs[i].Name), Issuer: issuer}
	if l.Hostname != nil {
		e.Hosts = []string{string(*l.Hostname)}
	}
	a.add(where, e)
}
