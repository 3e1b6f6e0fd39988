package backendgrant_test

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	"github.com/musterhq/muster/internal/model/backendgrant"
)

const network = `muster.io/networks: '[{"name": "proxy", "label": "com.docker.compose.network/proxy", "shared": true}]'`

// objects has a line "KIND NAMESPACE/NAME METADATA | FIELDS" for each object.
const objects = `
Namespace /bank annotations: {muster.io/share-backends-with: "audit, x;y"} |
Namespace /open annotations: {muster.io/share-backends-with: "*"} |
Service bank/admin annotations: {muster.io/dns-aliases: "vault,my_db"} | spec: {selector: {a: b}, clusterIPs: [10.96.0.20, "fd00::20"]}
Service bank/api annotations: {muster.io/share-backends-with: "blog,shop"} | spec: {selector: {a: b}, clusterIP: 10.96.0.21}
Service bank/db | spec: {selector: {a: b}, clusterIP: None}
Slice bank/db-1 labels: {kubernetes.io/service-name: db} | endpoints: [{addresses: [10.244.0.5], hostname: db-0}]
Pod bank/db-0 | status: {podIPs: [{ip: 10.244.0.5}]}
Pod bank/done | status: {phase: Succeeded, podIPs: [{ip: 10.244.0.6}]}
Pod bank/agent | spec: {hostNetwork: true}, status: {podIPs: [{ip: 192.0.2.1}]}
Service open/web | spec: {selector: {a: b}, clusterIP: 10.96.0.22}
Service open/hop | spec: {type: ExternalName, externalName: admin.bank.svc.cluster.local}
Service sso/login annotations: {` + network + `} | spec: {selector: {a: b}, clusterIP: 10.96.0.23}
Service com/example | spec: {selector: {a: b}, clusterIP: 10.96.0.24}
Service muster-ingress/ingress labels: {muster.io/front: ingress} | spec: {selector: {a: b}, clusterIP: 10.96.0.80}
Pod muster-ingress/proxy | status: {podIPs: [{ip: 10.244.0.80}]}
Service shop/web annotations: {` + network + `} | spec: {selector: {a: b}, clusterIP: 10.96.0.30}
Pod shop/web | status: {podIPs: [{ip: 10.244.0.6}]}
Service shop/first | spec: {type: ExternalName, externalName: second.shop.svc.cluster.local.}
Service shop/second | spec: {type: ExternalName, externalName: admin.bank.svc.cluster.local}
Service shop/loop | spec: {type: ExternalName, externalName: loop.shop.svc.cluster.local}
Service shop/manual | spec: {clusterIP: 10.96.0.31}
Slice shop/manual-1 labels: {kubernetes.io/service-name: manual} | endpoints: [{addresses: [10.244.0.6]}, {addresses: [10.244.0.5]}]
Service shop/frozen | spec: {clusterIP: 10.96.0.32}
Slice shop/frozen-1 labels: {kubernetes.io/service-name: frozen, endpointslice.kubernetes.io/managed-by: endpointslice-controller.k8s.io} | endpoints: [{addresses: [10.244.0.5]}]
Service shop/nested | spec: {clusterIP: 10.96.0.33}
Slice shop/nested-1 labels: {kubernetes.io/service-name: nested} | endpoints: [{addresses: [10.96.0.31]}]
Service shop/outside | spec: {clusterIP: 10.96.0.34}
Slice shop/outside-1 labels: {kubernetes.io/service-name: outside} | endpoints: [{addresses: [192.0.2.1]}, {addresses: [10.244.0.6]}]`

func newRule(t *testing.T) (*backendgrant.Rule, map[string]*corev1.Service) {
	index := backendgrant.Index{}
	services := map[string]*corev1.Service{}
	for line := range strings.Lines(strings.TrimSpace(objects)) {
		head, fields, _ := strings.Cut(line, "|")
		words := strings.SplitN(head, " ", 3)
		obj := map[string]metav1.Object{
			"Namespace": &corev1.Namespace{}, "Service": &corev1.Service{}, "Slice": &discoveryv1.EndpointSlice{}, "Pod": &corev1.Pod{},
		}[words[0]]
		if err := yaml.UnmarshalStrict([]byte("{metadata: {"+words[2]+"}, "+fields+"}"), obj); err != nil {
			t.Fatalf("%s: %v", line, err)
		}
		namespace, name, _ := strings.Cut(words[1], "/")
		obj.SetNamespace(namespace)
		obj.SetName(name)
		index.Add(obj)
		if service, ok := obj.(*corev1.Service); ok {
			services[name] = service
		}
	}
	cidrs := []netip.Prefix{netip.MustParsePrefix("10.96.0.0/12"), netip.MustParsePrefix("10.244.0.0/16")}
	return &backendgrant.Rule{Objects: index, Domain: "cluster.local", CIDRs: cidrs}, services
}

func TestEverySpellingOfANeighboursBackendIsDenied(t *testing.T) {
	rule, _ := newRule(t)
	for want, hosts := range map[string]string{
		"[Service bank/admin]": `admin.bank admin.bank.svc admin.bank.svc.cluster.local ADMIN.Bank.svc.cluster.local. vault.bank my_db.bank.svc
			10.96.0.20 ::ffff:10.96.0.20 fd00:0::20 10-96-0-20.shop.pod first.shop hop.open.svc`,
		"[Service bank/db]":                   `db.bank db-0.db.bank db-0.db.bank.svc.cluster.local 10-244-0-5.db.bank`,
		"[Service bank/later]":                `later.bank.svc`,
		"[Service sso/login]":                 `login.sso`,
		"[a pod in namespace bank]":           `10.244.0.5 10-244-0-5.shop.pod.cluster.local manual.shop 10.96.0.31 frozen.shop.svc`,
		"[a pod in namespace muster-ingress]": `10.244.0.80`,
	} {
		for host := range strings.FieldsSeq(hosts) {
			if _, denials := rule.Host(host, backendgrant.Use{Namespace: "shop"}); fmt.Sprint(denials) != want {
				t.Errorf("%s: denied %v, want %s", host, denials, want)
			}
		}
	}
}

func TestAllowedHostsReachOnlyTheirOwnClusterAddresses(t *testing.T) {
	rule, _ := newRule(t)
	const external = "[10.96.0.80]"
	for _, c := range []struct{ from, host, want string }{
		{"shop", "web.shop", "[10.96.0.30]"},
		{"shop", "10.244.0.6", "[10.244.0.6]"},
		{"shop", "api.bank.svc", "[10.96.0.21]"},
		{"shop", "web.open", "[10.96.0.22]"},
		{"audit", "admin.bank", "[10.96.0.20 fd00::20]"},
		{"audit", "db-0.db.bank.svc", "[10.244.0.5]"},
		{"shop", "ingress.muster-ingress.svc", "[10.96.0.80]"},
		{"shop", "www.example.com", external},
		{"shop", "later.bank", external},
		{"shop", "loop.shop", external},
		{"shop", "192.0.2.1", external},
		{"shop", "", external},
	} {
		reach, denials := rule.Host(c.host, backendgrant.Use{Namespace: c.from})
		if len(denials) > 0 || fmt.Sprint(reach.Except) != c.want {
			t.Errorf("%s from %s: reaches %v, denied %v, want %s", c.host, c.from, reach.Except, denials, c.want)
		}
		if reach.Includes(netip.MustParseAddr("::ffff:10.244.9.9")) || !reach.Includes(netip.MustParseAddr("192.0.2.1")) {
			t.Errorf("%s from %s: the reach is %v", c.host, c.from, reach)
		}
	}
}

func TestSharedNetworkGrantsOnlyAuthentication(t *testing.T) {
	rule, _ := newRule(t)
	for use, want := range map[backendgrant.Use]int{{Namespace: "shop", ForAuth: true}: 0, {Namespace: "shop"}: 1, {Namespace: "blog", ForAuth: true}: 1} {
		if _, denials := rule.Host("login.sso.svc", use); len(denials) != want {
			t.Errorf("%+v: denied %v", use, denials)
		}
	}
}

func TestEndpointsWithoutASelector(t *testing.T) {
	rule, services := newRule(t)
	for name, want := range map[string]int{"manual": 1, "frozen": 1, "nested": 1, "outside": 0, "db": 0} {
		if denials := rule.Endpoints(services[name], backendgrant.Use{Namespace: "shop"}); len(denials) != want {
			t.Errorf("%s: denied %v", name, denials)
		}
	}
}

func TestCommandKeepsOtherGrants(t *testing.T) {
	rule, _ := newRule(t)
	for host, want := range map[string]string{
		"api.bank":       "-n bank service api muster.io/share-backends-with=blog,new,shop",
		"admin.bank":     "-n bank service admin muster.io/share-backends-with=new",
		"10.244.0.5":     "namespace bank muster.io/share-backends-with=audit,new",
		"later.bank.svc": "namespace bank muster.io/share-backends-with=audit,new",
	} {
		_, denials := rule.Host(host, backendgrant.Use{Namespace: "new"})
		if got := denials[0].Command(); got != "kubectl annotate --overwrite "+want {
			t.Errorf("%s: %s", host, got)
		}
	}
}
