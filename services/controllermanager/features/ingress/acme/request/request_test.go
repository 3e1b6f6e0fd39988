package request_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"
	"sigs.k8s.io/yaml"

	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/acme/request"
)

const asks = "muster.io/certificate: ca"

func object[T any](t *testing.T, annotations, spec string) *T {
	t.Helper()
	o := new(T)
	if err := yaml.UnmarshalStrict(fmt.Appendf(nil, "{metadata: {namespace: shop, name: web, annotations: {%s}}, spec: {%s}}", annotations, spec), o); err != nil {
		t.Fatal(err)
	}
	return o
}

// check compares the entries, and the one refusal by a part of it.
func check(t *testing.T, a *request.Requester, entries, refusal string) {
	t.Helper()
	if a == nil {
		a = &request.Requester{}
	}
	if got := strings.Trim(fmt.Sprint(a.Entries), "[]"); got != entries {
		t.Errorf("entries %s, want %s", got, entries)
	}
	if len(a.Rejections) != min(len(refusal), 1) || !strings.Contains(strings.Join(a.Rejections, ""), refusal) {
		t.Errorf("refusals %q, want %q", a.Rejections, refusal)
	}
}

func TestIngress(t *testing.T) {
	const tls = "tls: [{hosts: [a.test], secretName: s}]"
	for _, c := range []struct {
		annotations, spec string
		certManager       bool
		entries, refusal  string
	}{
		{"", tls, false, "", ""},
		{asks, tls, true, "{s ca [a.test]}", ""},
		{asks, "", false, "", "needs an entry in spec.tls"},
		{asks, "tls: [{hosts: [a.test]}]", false, "", "specify the name of a Secret"},
		{asks, "tls: [{secretName: s}]", false, "", "specify a hostname"},
		{asks, "tls: [{hosts: ['*.a.test', a.test], secretName: s}]", false, "{s ca [*.a.test a.test]}", ""},
		{asks, "tls: [{hosts: ['*.*.a.test'], secretName: s}]", false, "", "use a lowercase DNS name"},
		{asks, "tls: [{hosts: [10.0.0.1], secretName: s}]", false, "", "use a lowercase DNS name"},
		{"muster.io/certificate: 'https://ca.test/'", tls, false, "", "must be the name of an issuer"},
		{"kubernetes.io/tls-acme: 'true'", tls, false, "", "the annotation kubernetes.io/tls-acme has no effect"},
		{"kubernetes.io/tls-acme: 'false'", tls, false, "", ""},
		{"cert-manager.io/issuer: x", tls, true, "", ""},
		{asks + ", cert-manager.io/cluster-issuer: x", tls, true, "", "remove one of the two"},
		{asks + ", cert-manager.io/cluster-issuer: x", tls, false, "{s ca [a.test]}", ""},
	} {
		t.Run(c.annotations+" "+c.spec, func(t *testing.T) {
			a := request.OfIngress(object[networkingv1.Ingress](t, c.annotations, c.spec))
			if a != nil {
				a = a.WithCertManager(c.certManager)
			}
			check(t, a, c.entries, c.refusal)
		})
	}
}

func TestGateway(t *testing.T) {
	const option = "options: {muster.io/certificate: own}"
	for _, c := range []struct{ annotations, listener, entries, refusal string }{
		{"", "hostname: a.test, tls: {certificateRefs: [{name: s}]}", "", ""},
		{asks, "hostname: a.test, tls: {certificateRefs: [{name: s}]}", "{s ca [a.test]}", ""},
		{asks, "hostname: a.test, tls: {certificateRefs: [{name: s}], " + option + "}", "{s own [a.test]}", ""},
		{"", "hostname: a.test, tls: {certificateRefs: [{name: x, namespace: bank}, {name: s, namespace: shop}], " + option + "}", "{s own [a.test]}", ""},
		{asks, "hostname: a.test, tls: {certificateRefs: [{name: s, namespace: bank}]}", "", "name a Secret of namespace shop"},
		{asks, "hostname: a.test, tls: {certificateRefs: [{name: s, kind: ConfigMap}]}", "", "name a Secret of namespace shop"},
		{asks, "tls: {certificateRefs: [{name: s}]}", "", "specify a hostname"},
		{asks, "hostname: '*.a.test', tls: {certificateRefs: [{name: s}]}", "{s ca [*.a.test]}", ""},
		{asks, "hostname: a.test, tls: {mode: Passthrough}", "", "needs a listener that terminates TLS"},
		{"", "hostname: a.test, tls: {mode: Passthrough, " + option + "}", "", "uses TLS passthrough"},
	} {
		t.Run(c.annotations+" "+c.listener, func(t *testing.T) {
			listeners := "listeners: [{name: plain}, {name: l, " + c.listener + "}]"
			check(t, request.OfGateway(object[gatewayv1.Gateway](t, c.annotations, listeners)), c.entries, c.refusal)
			set := request.OfListenerSet(object[gatewayv1.ListenerSet](t, c.annotations, "parentRef: {namespace: infra, name: g}, "+listeners))
			check(t, set, c.entries, c.refusal)
			if set != nil && set.Frontend != ingressconfig.GatewayFrontend("infra", "g") {
				t.Errorf("the set's front is %s", set.Frontend)
			}
		})
	}
}

func requester(age time.Duration, frontend string, entries ...request.Entry) *request.Requester {
	made := metav1.NewTime(time.Unix(1e9, 0).Add(-age))
	return &request.Requester{Object: &networkingv1.Ingress{CreationTimestamp: made}, Frontend: frontend, Entries: entries}
}

func TestObjectsShareASecret(t *testing.T) {
	young := requester(1, "f", request.Entry{Secret: "s", Issuer: "other", Hosts: []string{"c.test"}})
	c := request.Merge("s", []*request.Requester{
		young,
		requester(2, "g", request.Entry{Secret: "s", Issuer: "ca", Hosts: []string{"a.test", "b.test"}}),
		requester(3, "f", request.Entry{Secret: "s", Issuer: "ca", Hosts: []string{"a.test", "a.test"}}, request.Entry{Secret: "t", Issuer: "ca", Hosts: []string{"d.test"}}),
	})
	if got := fmt.Sprint(c.Issuer, c.Frontends, len(c.Objects)); got != "camap[a.test:[f g] b.test:[g]] 2" {
		t.Errorf("got %s", got)
	}
	if len(c.Rejections) != 1 || !strings.Contains(c.Rejections[young.Object], "already requested from issuer ca") {
		t.Errorf("refusals: %v", c.Rejections)
	}
}

func TestHostsThatAWildcardCoversAreNotOrdered(t *testing.T) {
	e := request.Entry{Secret: "s", Issuer: "ca", Hosts: []string{"a.test", "www.a.test", "*.a.test", "x.y.a.test", "*.b.a.test"}}
	if got := fmt.Sprint(request.Merge("s", []*request.Requester{requester(0, "f", e)}).Hosts()); got != "[*.a.test *.b.a.test a.test x.y.a.test]" {
		t.Errorf("got %s", got)
	}
}

func TestHostsAreBounded(t *testing.T) {
	e := request.Entry{Secret: "s", Issuer: "ca"}
	for i := range 101 {
		e.Hosts = append(e.Hosts, fmt.Sprintf("h%d.test", i))
	}
	if c := request.Merge("s", []*request.Requester{requester(0, "f", e)}); len(c.Frontends) != 100 || len(c.Rejections) != 1 {
		t.Errorf("%d hosts, refusals %v", len(c.Frontends), c.Rejections)
	}
}
