package service_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/musterhq/muster/services/apiserver/internal/registry/kindtest"
)

func TestWarnings(t *testing.T) {
	const service, deprecated = `{metadata: {name: web}, spec: `, "spec.externalIPs is deprecated and may no longer be implemented in some clusters"
	for _, test := range []struct {
		kind, manifest string
		want           []string
	}{
		{"services", service + `{ports: [{port: 80}], clusterIP: 10.96.0.7}}`, nil},
		{"services", service + `{ports: [{port: 80}], externalIPs: [192.0.2.1, "2001:DB8::1"]}}`,
			[]string{deprecated, `spec.externalIPs[1]: IPv6 address "2001:DB8::1" should be in RFC 5952 canonical format ("2001:db8::1")`,
				"spec.externalIPs[1]: is ignored because spec.ipFamilies does not include IPv6"}},
		{"services", service + `{type: LoadBalancer, ports: [{port: 80}], loadBalancerIP: "fd00:0::1", loadBalancerSourceRanges: [192.0.2.0/24, " FD00::/64 "]}}`, []string{
			`spec.loadBalancerIP: IPv6 address "fd00:0::1" should be in RFC 5952 canonical format ("fd00::1")`,
			`spec.loadBalancerSourceRanges[1]: IPv6 CIDR value "FD00::/64" should be in RFC 5952 canonical format ("fd00::/64")`}},
		{"services", service + `{clusterIP: None, sessionAffinity: ClientIP, externalIPs: [192.0.2.1], externalName: a.example}}`, []string{
			"spec.externalIPs is ignored for headless services", "spec.SessionAffinity is ignored for headless services",
			`spec.externalName is ignored when spec.type is not "ExternalName"`}},
		{"services", service + `{type: LoadBalancer, ports: [{port: 80}], ipFamilies: [IPv4], loadBalancerSourceRanges: ["fd77::/64"]}}`, []string{
			"spec.loadBalancerSourceRanges: has no IPv4 CIDR, so all IPv4 clients may connect"}},
		{"services", `{metadata: {name: web, annotations: {service.beta.kubernetes.io/load-balancer-source-ranges: "fd77::/64"}}, spec: {type: LoadBalancer, ipFamilies: [IPv4], ports: [{port: 80}]}}`, []string{
			"spec.loadBalancerSourceRanges: has no IPv4 CIDR, so all IPv4 clients may connect"}},
		{"endpoints", `{metadata: {name: web}, subsets: [{addresses: [{ip: 192.0.2.1}], notReadyAddresses: [{ip: "FD00::2"}]}]}`,
			[]string{`subsets[0].notReadyAddresses[0].ip: IPv6 address "FD00::2" should be in RFC 5952 canonical format ("fd00::2")`}},
	} {
		k := kindtest.Kind(t, test.kind)
		if got := k.Warnings(kindtest.Prepare(k, kindtest.Decode(t, k, test.manifest))); !slices.Equal(got, test.want) {
			t.Errorf("%s:\n%s\nwant:\n%s", test.manifest, strings.Join(got, "\n"), strings.Join(test.want, "\n"))
		}
	}
}
