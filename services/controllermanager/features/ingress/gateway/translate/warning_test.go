package translate_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/musterhq/muster/services/controllermanager/features/ingress/gateway/translate"
)

func warnings(t *translate.Translation) (out []string) {
	for _, w := range t.Warnings() {
		out = append(out, nameOf(w.Object)+": "+w.Message)
	}
	slices.Sort(out)
	return out
}

func TestWarnings(t *testing.T) {
	https := func(host string) string {
		return "listeners: [{name: l, hostname: '" + host + "', port: 443, protocol: HTTPS, tls: {certificateRefs: [{name: tls}]}}]}"
	}
	const asks = "metadata: {annotations: {muster.io/certificate: letsencrypt}}, "
	for _, c := range [][3]string{
		{"HTTPRoute b/r", "spec: {parentRefs: [{name: door}]}", "there is no Gateway b/door: create it, or correct the reference, which needs a namespace"},
		{"TCPRoute a/r", "spec: {parentRefs: [{name: door}, {kind: ListenerSet, name: door}]}", "there is no ListenerSet a/door"},
		{"HTTPRoute a/r", "spec: {parentRefs: [{name: theirs}, {group: '', kind: Service, name: none}]}", ""},
		{"HTTPRoute a/r", "spec: {parentRefs: [{name: far}]}, status: {parents: [{parentRef: {name: far}, controllerName: example.com/other}]}", ""},
		{"HTTPRoute a/r", asks + "spec: {parentRefs: [{name: door}]}", "has no effect on a route"},
		{"HTTPRoute a/r", asks + "spec: {parentRefs: [{name: theirs}]}", ""},
		{"ListenerSet a/s", "spec: {parentRef: {name: dor}}", "there is no Gateway a/dor"},
		{"ListenerSet a/s", "spec: {parentRef: {name: theirs}}", ""},
		{"ListenerSet a/s", "spec: {parentRef: {name: door}, " + https("*.example.com"), "not valid for *.example.com"},
		{"Gateway a/g", "spec: {gatewayClassName: mustre}", "there is no GatewayClass mustre"},
		{"Gateway a/g", "spec: {gatewayClassName: gone}, status: {conditions: [{type: Programmed, status: 'True'}]}", ""},
		{"Gateway a/g", "spec: {gatewayClassName: muster, " + https("shop.example"), "listener l: clients will reject the certificate, which is not valid for shop.example"},
		{"Gateway a/g", "spec: {gatewayClassName: muster, " + https("example.com"), ""},
		{"Gateway a/g", "spec: {gatewayClassName: muster, " + https("*.com"), ""},
	} {
		w := newWorld(t)
		w.gateway("listeners: [" + secure + "], allowedListeners: {namespaces: {from: All}}")
		w.add("GatewayClass /other", "spec: {controllerName: example.com/other}")
		w.add("Gateway a/theirs", "spec: {gatewayClassName: other}")
		w.add(c[0], c[1])
		got := warnings(w.translate())
		if len(got) != min(len(c[2]), 1) || (c[2] != "" && (!strings.HasPrefix(got[0], c[0]) || !strings.Contains(got[0], c[2]))) {
			t.Errorf("%s %s: %q; want %q", c[0], c[1], got, c[2])
		}
		w.disabled = true
		if len(warnings(w.translate())) > 0 {
			t.Errorf("%s %s: it warns while it is turned off", c[0], c[1])
		}
	}
}

func TestPolicyAppliesToMoreGatewaysThanItsStatusLists(t *testing.T) {
	w := newWorld(t)
	w.add("BackendTLSPolicy a/p", "spec: {targetRefs: [{group: '', kind: Service, name: web}], validation: {hostname: web, wellKnownCACertificates: System}}")
	for i := range 16 {
		w.add(fmt.Sprint("Gateway a/g", i), "spec: {gatewayClassName: muster, listeners: ["+web+"]}")
		w.add(fmt.Sprint("HTTPRoute a/r", i), fmt.Sprintf("spec: {parentRefs: [{name: g%d}], rules: [{%s}]}", i, toWeb))
	}
	if b := w.route("HTTPRoute", "{"+toWeb+"}")[0].Backends[0]; b.TLS == nil {
		t.Errorf("the backend is %+v", b)
	}
	translation := w.translate()
	translation.Updates(nil, time.Time{})
	const why = ": BackendTLSPolicy a/p also applies to Gateway a/door, but its status can list only 16 Gateways"
	if got := warnings(translation); !slices.Equal(got, []string{"BackendTLSPolicy a/p" + why, "Gateway a/door" + why}) {
		t.Errorf("%q", got)
	}
	if n := len(w.objects["BackendTLSPolicy a/p"].(*gatewayv1.BackendTLSPolicy).Status.Ancestors); n != 16 {
		t.Errorf("%d ancestors", n)
	}
}
