package translate_test

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/api/meta"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/musterhq/muster/services/controllermanager/features/ingress/gateway/translate"
)

const (
	web    = "{name: web, port: 80, protocol: HTTP}"
	secure = "{name: secure, port: 443, protocol: HTTPS, tls: {certificateRefs: [{name: tls}]}}"
)

func TestGateways(t *testing.T) {
	for name, c := range map[string]struct{ spec, vhosts, conditions string }{
		"well":               {"listeners: [" + web + ", " + secure + "]", "HTTP,HTTPS", "Accepted=True/Accepted Programmed=True/Programmed 10.0.0.1"},
		"parameters":         {"listeners: [" + web + "], infrastructure: {parametersRef: {name: x}}", "", "Accepted=False/InvalidParameters"},
		"a name as address":  {"listeners: [" + web + "], addresses: [{type: Hostname, value: a.example}]", "", "Accepted=False/UnsupportedAddress"},
		"another address":    {"listeners: [" + web + "], addresses: [{value: 10.0.0.2}]", "HTTP", "Programmed=False/AddressNotUsable"},
		"default scope":      {"listeners: [" + web + "], defaultScope: All", "", "Accepted=False/Invalid"},
		"unknown protocol":   {"listeners: [" + web + ", {name: b, port: 1, protocol: SCTP}]", "HTTP", "Accepted=True/ListenersNotValid Accepted=False/UnsupportedProtocol"},
		"two protocols":      {"listeners: [" + web + ", {name: b, port: 80, protocol: TCP}]", "", "Accepted=False/ListenersNotValid Conflicted=True/ProtocolConflict"},
		"idle selector":      {"listeners: [{name: a, port: 80, protocol: HTTP, allowedRoutes: {namespaces: {from: All, selector: {matchExpressions: [{key: a}]}}}}]", "HTTP", "Programmed=True/Programmed"},
		"UDP beside TCP":     {"listeners: [" + web + ", {name: b, port: 80, protocol: UDP}]", "HTTP,UDP", "Accepted=True/Accepted"},
		"TLS beside HTTPS":   {"listeners: [" + secure + ", {name: b, port: 443, hostname: b.example, protocol: TLS, tls: {mode: Passthrough}}]", "HTTPS,TLS b.example", "Accepted=True/Accepted"},
		"unknown TLS option": {"listeners: [{name: a, port: 443, protocol: TLS, tls: {mode: Passthrough, options: {example.com/x: z}}}]", "TLS", "Accepted=False/UnsupportedValue"},
		"certificate to come": {
			"listeners: [{name: a, port: 443, protocol: HTTPS, tls: {certificateRefs: [{name: later}], options: {muster.io/certificate: letsencrypt}}}]",
			"HTTPS,TLS", "Accepted=True/Accepted ResolvedRefs=False/InvalidCertificateRef Programmed=False/Invalid",
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.gateway(c.spec)
			if vhosts := strings.Join(slices.Sorted(maps.Keys(w.settle())), ","); vhosts != c.vhosts {
				t.Errorf("the sites are %q; want %q", vhosts, c.vhosts)
			}
			w.says("Gateway a/door", strings.Fields(c.conditions)...)
		})
	}
}

func TestFrontendProblemsAppearOnTheGateway(t *testing.T) {
	for condition, frontend := range map[string]translate.Frontend{
		"Programmed=False/AddressNotAssigned": {Waiting: "why"},
		"Programmed=False/AddressNotUsable":   {Waiting: "why", PortTaken: true},
		"Programmed=False/Pending":            {Waiting: "why", Addresses: []string{"lb.example"}},
	} {
		w := newWorld(t)
		w.gateway("listeners: [" + web + "]")
		w.frontend = frontend
		w.settle()
		w.says("Gateway a/door", condition, "message: why")
	}
}

func TestListenerWithAFreePortDoesNotWaitForTheOthers(t *testing.T) {
	w := newWorld(t)
	w.gateway("listeners: [" + web + ", " + secure + "], allowedListeners: {namespaces: {from: All}}")
	w.add("ListenerSet a/free", "spec: {parentRef: {name: door}, listeners: [{name: a, hostname: b.example, port: 81, protocol: HTTP}]}")
	w.add("ListenerSet a/taken", "spec: {parentRef: {name: door}, listeners: [{name: a, hostname: a.example, port: 80, protocol: HTTP}]}")
	w.frontend.Waiting, w.frontend.PortTaken, w.frontend.Open = "why", true, []translate.Port{{Number: 443}, {Number: 81}}
	w.settle()
	w.says("Gateway a/door", "Programmed=False/AddressNotUsable")
	for _, l := range w.objects["Gateway a/door"].(*gatewayv1.Gateway).Status.Listeners {
		if meta.IsStatusConditionTrue(l.Conditions, "Programmed") != (l.Name == "secure") {
			t.Errorf("%+v", l)
		}
	}
	for name, want := range map[string]bool{"free": true, "taken": false} {
		if status := w.objects["ListenerSet a/"+name].(*gatewayv1.ListenerSet).Status; meta.IsStatusConditionTrue(status.Conditions, "Programmed") != want {
			t.Errorf("%s: %+v", name, status)
		}
	}
}

func TestClassReportsCRDVersions(t *testing.T) {
	w := newWorld(t)
	w.settle()
	w.says("GatewayClass /muster", "Accepted=True/Accepted", "SupportedVersion=True/SupportedVersion", "name: TLSRoute")
	w.releases["HTTPRoute"] = ""
	w.settle()
	w.says("GatewayClass /muster", "SupportedVersion=False/UnsupportedVersion", "no bundle version: HTTPRoute")
	w.releases["HTTPRoute"] = "v1.10.0"
	w.settle()
	w.says("GatewayClass /muster", "SupportedVersion=False/UnsupportedVersion", "upgrade Muster")
	delete(w.releases, "TLSRoute")
	w.settle()
	w.says("GatewayClass /muster", "are ignored: TLSRoute", "muster ingress gateway-api")
	if slices.Contains(w.objects["GatewayClass /muster"].(*gatewayv1.GatewayClass).Status.SupportedFeatures, gatewayv1.SupportedFeature{Name: "TLSRoute"}) {
		t.Error("a kind that is not defined is among the features")
	}
}

func TestSecretOfAnotherNamespaceIsReadOnlyWithAGrant(t *testing.T) {
	const from, to = "{group: gateway.networking.k8s.io, kind: Gateway, namespace: a}", "{group: '', kind: Secret, name: tls}"
	for grant, granted := range map[[3]string]bool{
		{"b", from, to}:                                               true,
		{"b", from, "{group: '', kind: Secret}"}:                      true,
		{"a", from, to}:                                               false,
		{"b", from, "{group: '', kind: Service}"}:                     false,
		{"b", from, strings.Replace(to, "tls", "other", 1)}:           false,
		{"b", strings.Replace(from, "Gateway", "ListenerSet", 1), to}: false,
		{"b", strings.Replace(from, ": a", ": c", 1), to}:             false,
	} {
		w := newWorld(t)
		w.gateway("listeners: [{name: a, port: 443, protocol: HTTPS, tls: {certificateRefs: [{name: tls, namespace: b}]}}]")
		w.add("ReferenceGrant "+grant[0]+"/grant", "spec: {from: ["+grant[1]+"], to: ["+grant[2]+"]}")
		if served := w.settle()["HTTPS"].TLS != nil; served != granted || slices.Contains(w.read, "b/tls") != granted {
			t.Errorf("%v: served %v, read %v", grant, served, w.read)
		}
	}
}

func TestClientCertificates(t *testing.T) {
	w := newWorld(t)
	const spec = "listeners: [" + secure + "], tls: {frontend: {default: {validation: {caCertificateRefs: [{group: '', kind: Secret, name: tls}]}}}}"
	w.gateway(spec)
	if tls := w.settle()["HTTPS"].TLS; !strings.Contains(tls.ClientCAs, "CERTIFICATE") || strings.Contains(tls.ClientCAs, "PRIVATE KEY") || tls.ClientOptional {
		t.Errorf("clients are asked for %q, optional %v", tls.ClientCAs, tls.ClientOptional)
	}
	w.gateway(strings.Replace(spec, "Secret", "ConfigMap", 1))
	if vhosts := w.settle(); vhosts["HTTPS"].TLS != nil || vhosts["TLS"].Port != 443 || vhosts["TLS"].Stream != nil {
		t.Errorf("without an authority the listener is not closed: %+v", vhosts)
	}
	w.says("Gateway a/door", "Accepted=False/NoValidCACertificate", "ResolvedRefs=False/InvalidCACertificateRef")
}

func TestListenerSets(t *testing.T) {
	w := newWorld(t)
	w.gateway("listeners: [" + web + "], allowedListeners: {namespaces: {from: Selector, selector: {matchLabels: {team: b}}}}")
	for _, name := range []string{"a/unasked", "b/older", "b/newer"} {
		w.add("ListenerSet "+name, "spec: {parentRef: {name: door, namespace: a}, listeners: [{name: shop, hostname: shop.example, port: 80, protocol: HTTP}, "+
			"{name: lost, port: 80, protocol: TCP}]}")
	}
	w.add("HTTPRoute b/shop", "spec: {parentRefs: [{kind: ListenerSet, name: older}], rules: [{backendRefs: [{name: web, port: 80}]}]}")
	if vhosts := w.settle(); len(vhosts["HTTP shop.example"].Routes) != 1 || len(vhosts["HTTP"].Routes) != 0 {
		t.Errorf("the sites are %+v", vhosts)
	}
	w.says("Gateway a/door", "attachedListenerSets: 1", "Accepted=True/Accepted")
	w.says("ListenerSet a/unasked", "Accepted=False/NotAllowed")
	w.says("ListenerSet b/older", "Programmed=True/Programmed", "attachedRoutes: 1", "Conflicted=True/ProtocolConflict")
	w.says("ListenerSet b/newer", "Accepted=False/ListenersNotValid", "Conflicted=True/HostnameConflict")
	w.add("Gateway a/theirs", "spec: {gatewayClassName: other, listeners: ["+web+"]}")
	if gateways, sets := w.translate().Listening(); len(gateways) != 1 || len(sets) != 2 {
		t.Errorf("%d Gateways and %d sets may ask for certificates, want 1 and 2", len(gateways), len(sets))
	}
}

func TestWhatIsNoLongerServedSaysSo(t *testing.T) {
	served := func() *world {
		w := newWorld(t)
		w.gateway("listeners: [" + web + "], allowedListeners: {namespaces: {from: All}}")
		w.add("ListenerSet b/set", "spec: {parentRef: {name: door, namespace: a}, listeners: ["+secure+"]}")
		w.add("HTTPRoute a/r", "spec: {parentRefs: [{name: door}], rules: [{"+toWeb+"}]}")
		w.add("Gateway a/refused", "spec: {gatewayClassName: muster, addresses: [{value: "+strings.Repeat("x", 2000)+"}]}")
		w.add("Gateway a/theirs", "spec: {gatewayClassName: other}, status: {conditions: [{type: Programmed, status: 'True', reason: Programmed}]}")
		w.settle()
		return w
	}
	w := served()
	delete(w.objects, "GatewayClass /muster")
	w.settle()
	w.says("Gateway a/door", "Accepted=Unknown/Pending", "Programmed=Unknown/Pending")
	w.says("ListenerSet b/set", "Accepted=Unknown/Pending", "Programmed=Unknown/Pending")
	w.says("Gateway a/refused", "Accepted=Unknown/Pending", "Programmed=Unknown/Pending")
	w.says("Gateway a/theirs", "Programmed=True/Programmed")
	if status := w.objects["Gateway a/door"].(*gatewayv1.Gateway).Status; len(status.Addresses)+len(status.Listeners) > 0 {
		t.Errorf("it keeps %+v", status)
	}

	w = served()
	w.disabled = true
	if vhosts := w.settle(); len(vhosts) > 0 {
		t.Errorf("the sites are %+v", vhosts)
	}
	w.says("GatewayClass /muster", "Accepted=False/Pending", "is disabled")
	w.says("Gateway a/door", "Accepted=False/Pending", "Programmed=False/Invalid")
	w.says("ListenerSet b/set", "Accepted=False/ParentNotAccepted")
	w.says("HTTPRoute a/r", "Accepted=False/NoMatchingParent", "is disabled")
}

func TestChangedSecretIsReadAgain(t *testing.T) {
	w := newWorld(t)
	w.gateway("listeners: [" + secure + "]")
	w.settle()
	w.add("Secret a/tls", "")
	w.settle()
	w.says("Gateway a/door", "ResolvedRefs=False/InvalidCertificateRef")
}
