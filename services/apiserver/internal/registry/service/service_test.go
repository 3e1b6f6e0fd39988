package service_test

import (
	"errors"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/registry/catalog"
	"github.com/musterhq/muster/services/apiserver/internal/registry/kindtest"
	"github.com/musterhq/muster/services/apiserver/internal/registry/service"
)

func last(n int) int { return n - 1 }

func newService(t *testing.T, spec string) *corev1.Service {
	t.Helper()
	k := kindtest.Kind(t, "services")
	return kindtest.Prepare(k, kindtest.Decode(t, k, `{metadata: {name: web, namespace: default}, spec: `+spec+`}`)).(*corev1.Service)
}

func TestServiceDefaults(t *testing.T) {
	k := kindtest.Kind(t, "services")
	obj := newService(t, `{type: NodePort, sessionAffinity: ClientIP, selector: {app: w}, ports: [{port: 8080, targetPort: 8000, nodePort: 30000}, {name: b, port: 53, protocol: UDP}]}`)
	want := `externalTrafficPolicy: Cluster
internalTrafficPolicy: Cluster
ipFamilies:
- IPv4
ipFamilyPolicy: SingleStack
ports:
- nodePort: 30000
  port: 8080
  protocol: TCP
  targetPort: 8000
- name: b
  port: 53
  protocol: UDP
  targetPort: 53
selector:
  app: w
sessionAffinity: ClientIP
sessionAffinityConfig:
  clientIP:
    timeoutSeconds: 10800
type: NodePort
`
	if got := kindtest.YAML(t, obj.Spec); got != want {
		t.Errorf("spec:\n%s\nwant:\n%s", got, want)
	}
	obj = newService(t, `{type: ExternalName, externalName: a.example}`)
	if got, want := kindtest.YAML(t, obj.Spec), "externalName: a.example\nsessionAffinity: None\ntype: ExternalName\n"; got != want {
		t.Errorf("spec:\n%s\nwant:\n%s", got, want)
	}
	kindtest.WantErrors(t, kindtest.Validate(k, obj))
}

func TestServiceValidation(t *testing.T) {
	const forbidden = ": Forbidden: not supported by this version of Muster"
	tests := []struct{ name, spec, want string }{
		{"cluster IP", `{ports: [{port: 80}]}`, ``},
		{"headless without ports", `{clusterIP: None}`, ``},
		{"no ports", `{}`, `spec.ports: Required value`},
		{"port out of range", `{ports: [{port: 70000, targetPort: 80}]}`, `spec.ports[0].port: Invalid value: 70000: must be between 1 and 65535, inclusive`},
		{"target out of range", `{ports: [{port: 80, targetPort: 70000}]}`, `spec.ports[0].targetPort: Invalid value: 70000: must be between 1 and 65535, inclusive`},
		{"two ports without names", `{ports: [{port: 80}, {port: 81}]}`, "spec.ports[0].name: Required value\nspec.ports[1].name: Required value"},
		{"node port of a cluster IP", `{ports: [{port: 80, nodePort: 30000}]}`, "spec.ports[0].nodePort: Forbidden: may not be used when `type` is 'ClusterIP'"},
		{"headless node port", `{type: NodePort, clusterIP: None, ports: [{port: 80}]}`, `spec.clusterIPs[0]: Invalid value: "None": may not be set to 'None' for NodePort services`},
		{"type", `{type: Other, ports: [{port: 80}]}`, "spec.type: Unsupported value: \"Other\": supported values: \"ClusterIP\", \"ExternalName\", \"LoadBalancer\", \"NodePort\""},
		{"external name missing", `{type: ExternalName}`, `spec.externalName: Required value`},
		{"external name with IP", `{type: ExternalName, externalName: a, clusterIP: 10.96.0.5}`, `spec.clusterIPs: Forbidden: may not be set for ExternalName services`},
		{"affinity", `{sessionAffinity: Cookie, ports: [{port: 80}]}`, `spec.sessionAffinity: Unsupported value: "Cookie": supported values: "ClientIP", "None"`},
		{"affinity time", `{sessionAffinity: ClientIP, sessionAffinityConfig: {clientIP: {timeoutSeconds: 100000}}, ports: [{port: 80}]}`, `spec.sessionAffinityConfig.clientIP.timeoutSeconds: Invalid value: 100000: must be greater than 0 and less than 86400`},
		{"external policy of a cluster IP", `{externalTrafficPolicy: Cluster, ports: [{port: 80}]}`, `spec.externalTrafficPolicy: Invalid value: "Cluster": may only be set for externally-accessible services`},
		{"two addresses", `{clusterIP: 10.96.0.5, clusterIPs: [10.96.0.6], ports: [{port: 80}]}`, "spec.clusterIPs: Invalid value: [\"10.96.0.6\"]: first value must match `clusterIP`"},
		{"no address", `{clusterIP: abc, ports: [{port: 80}]}`, `spec.clusterIPs[0]: Invalid value: "abc": must be a valid IP address, (e.g. 10.9.8.7 or 2001:db8::ffff)`},

		{"load balancer", `{type: LoadBalancer, loadBalancerClass: a.example/b, ports: [{port: 80}]}`, ``},
		{"headless load balancer", `{type: LoadBalancer, clusterIP: None, ports: [{port: 80}]}`, `spec.clusterIPs[0]: Invalid value: "None": may not be set to 'None' for LoadBalancer services`},
		{"class of another type", `{loadBalancerClass: a.example/b, allocateLoadBalancerNodePorts: true, ports: [{port: 80}]}`,
			"spec.allocateLoadBalancerNodePorts: Forbidden: may only be used when `type` is 'LoadBalancer'\nspec.loadBalancerClass: Forbidden: may only be used when `type` is 'LoadBalancer'"},
		{"clients of a load balancer", `{type: LoadBalancer, loadBalancerSourceRanges: [192.0.2.0/24, " 2001:db8::/32 "], ports: [{port: 80}]}`, ""},
		{"clients of a node port", `{type: NodePort, loadBalancerSourceRanges: [192.0.2.0/24], ports: [{port: 80}]}`,
			"spec.LoadBalancerSourceRanges: Forbidden: may only be used when `type` is 'LoadBalancer'"},
		{"clients that are no range", `{type: LoadBalancer, loadBalancerSourceRanges: [192.0.2.1], ports: [{port: 80}]}`,
			`spec.LoadBalancerSourceRanges[0]: Invalid value: "192.0.2.1": must be a valid CIDR value, (e.g. 10.9.8.0/24 or 2001:db8::/64)`},
		{"external IPs", `{externalIPs: [192.0.2.1], externalTrafficPolicy: Local, ports: [{port: 80}]}`, ""},
		{"external IPs that are none", `{externalIPs: [a.example, 127.0.0.1], ports: [{port: 80}]}`,
			`spec.externalIPs[0]: Invalid value: "a.example": must be a valid IP address, (e.g. 10.9.8.7 or 2001:db8::ffff)` + "\n" +
				`spec.externalIPs[1]: Invalid value: "127.0.0.1": may not be in the loopback range (127.0.0.0/8, ::1/128)`},
		{"endpoints of the node that is asked", `{type: NodePort, externalTrafficPolicy: Local, ports: [{port: 80}]}`, ""},
		{"endpoints of the client's node", `{internalTrafficPolicy: Local, ports: [{port: 80}]}`, ""},
		{"endpoints of no node", `{internalTrafficPolicy: None, ports: [{port: 80}]}`,
			`spec.internalTrafficPolicy: Unsupported value: "None": supported values: "Cluster", "Local"`},
		{"health check port", `{type: LoadBalancer, externalTrafficPolicy: Local, healthCheckNodePort: 30001, ports: [{port: 80}]}`, ""},
		{"health check port out of range", `{type: LoadBalancer, externalTrafficPolicy: Local, healthCheckNodePort: 70000, ports: [{port: 80}]}`,
			`spec.healthCheckNodePort: Invalid value: 70000: must be between 1 and 65535, inclusive`},
		{"no health check port", `{type: LoadBalancer, externalTrafficPolicy: Local, ports: [{port: 80}]}`, `spec.healthCheckNodePort: Required value`},
		{"health check port of a node port", `{type: NodePort, externalTrafficPolicy: Local, healthCheckNodePort: 30001, ports: [{port: 80}]}`,
			"spec.healthCheckNodePort: Invalid value: 30001: may only be set when `type` is 'LoadBalancer' and `externalTrafficPolicy` is 'Local'"},
		{"both families, if there are", `{ipFamilyPolicy: PreferDualStack, ports: [{port: 80}]}`, ""},
		{"both families", `{ipFamilyPolicy: RequireDualStack, ports: [{port: 80}]}`,
			`spec.ipFamilyPolicy: Invalid value: "RequireDualStack": this cluster is not configured for dual-stack services`},
		{"both families of somebody else's endpoints", `{clusterIP: None, ipFamilyPolicy: RequireDualStack, ipFamilies: [IPv4, IPv6]}`, ""},
		{"two families of somebody else's endpoints", `{clusterIP: None, ipFamilies: [IPv4, IPv6]}`, ""},
		{"two families and one stack", `{clusterIP: None, ipFamilyPolicy: SingleStack, ipFamilies: [IPv4, IPv6]}`,
			`spec.ipFamilyPolicy: Invalid value: "SingleStack": must be 'RequireDualStack' or 'PreferDualStack' when multiple IP families are specified`},
		{"IPv6", `{ipFamilies: [IPv6], ports: [{port: 80}]}`, `spec.ipFamilies[0]: Invalid value: "IPv6": not configured on this cluster`},
		{"close endpoints", `{trafficDistribution: PreferClose, ports: [{port: 80}]}`, ""},
		{"endpoints nowhere", `{trafficDistribution: PreferFar, ports: [{port: 80}]}`,
			`spec.trafficDistribution: Unsupported value: "PreferFar": supported values: "PreferClose", "PreferSameNode", "PreferSameZone"`},
		{"SCTP", `{ports: [{port: 80, protocol: SCTP}]}`, "spec.ports[0].protocol" + forbidden},
	}
	k := kindtest.Kind(t, "services")
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			var want []string
			if tt.want != "" {
				want = strings.Split(tt.want, "\n")
			}
			kindtest.WantErrors(t, kindtest.Validate(k, newService(t, tt.spec)), want...)
		})
	}
}

// local begins the spec of a load balancer whose nodes are asked for their health.
const local = `{type: LoadBalancer, externalTrafficPolicy: Local, clusterIP: 10.96.0.77`

func TestServiceAllocation(t *testing.T) {
	k := kindtest.Kind(t, "services")
	tests := []struct {
		name, spec string
		held       kindtest.Claimed
		pick       func(int) int
		claims     string
		err        string
	}{
		{name: "first of the dynamic band", spec: `{ports: [{port: 80}]}`, pick: kindtest.First, claims: "10.96.1.0"},
		{name: "last of the range", spec: `{ports: [{port: 80}]}`, pick: last, claims: "10.111.255.254"},
		{name: "next when taken", spec: `{ports: [{port: 80}]}`, pick: kindtest.First, held: kindtest.Claimed{"_clusterips 10.96.1.0": true}, claims: "10.96.1.1"},
		{name: "around the end", spec: `{ports: [{port: 80}]}`, pick: last, held: kindtest.Claimed{"_clusterips 10.111.255.254": true}, claims: "10.96.1.0"},
		{name: "named", spec: `{clusterIP: 10.96.0.77, ports: [{port: 80}]}`, claims: "10.96.0.77"},
		{name: "headless", spec: `{clusterIP: None}`, claims: ""},
		{name: "external name", spec: `{type: ExternalName, externalName: a}`, claims: ""},
		{name: "taken", spec: `{clusterIP: 10.96.0.77, ports: [{port: 80}]}`, held: kindtest.Claimed{"_clusterips 10.96.0.77": true},
			err: `spec.clusterIPs: Invalid value: ["10.96.0.77"]: failed to allocate IP 10.96.0.77: provided IP is already allocated`},
		{name: "the DNS server's", spec: `{clusterIP: 10.96.0.10, ports: [{port: 80}]}`,
			err: `spec.clusterIPs: Invalid value: ["10.96.0.10"]: failed to allocate IP 10.96.0.10: provided IP is already allocated`},
		{name: "out of range", spec: `{clusterIP: 10.1.0.1, ports: [{port: 80}]}`,
			err: `spec.clusterIPs: Invalid value: ["10.1.0.1"]: failed to allocate IP 10.1.0.1: the provided IP (10.1.0.1) is not in the valid range. The range of valid IPs is 10.96.0.0/12`},

		{name: "node port", spec: `{type: NodePort, clusterIP: 10.96.0.77, ports: [{port: 80}]}`, pick: kindtest.First, claims: "10.96.0.77 TCP/30086"},
		{name: "last node port", spec: `{type: NodePort, clusterIP: 10.96.0.77, ports: [{port: 80}]}`, pick: last, claims: "10.96.0.77 TCP/32767"},
		{name: "both protocols", spec: `{type: NodePort, clusterIP: 10.96.0.77, ports: [{name: a, port: 53}, {name: b, port: 53, protocol: UDP}, {name: c, port: 54}]}`, pick: kindtest.First, claims: "10.96.0.77 TCP/30086 UDP/30086 TCP/30087"},
		{name: "node port named", spec: `{type: NodePort, clusterIP: 10.96.0.77, ports: [{port: 80, nodePort: 30000}]}`, claims: "10.96.0.77 TCP/30000"},
		{name: "node port taken", spec: `{type: NodePort, clusterIP: 10.96.0.77, ports: [{port: 80, nodePort: 30000}]}`, held: kindtest.Claimed{"_nodeports TCP/30000": true},
			err: `spec.ports[0].nodePort: Invalid value: 30000: provided port is already allocated`},
		{name: "node port out of range", spec: `{type: NodePort, clusterIP: 10.96.0.77, ports: [{port: 80, nodePort: 80}]}`,
			err: `spec.ports[0].nodePort: Invalid value: 80: provided port is not in the valid range. The range of valid ports is 30000-32767`},

		{name: "health check port", spec: local + `, ports: [{port: 80}]}`, pick: kindtest.First, claims: "10.96.0.77 TCP/30086 TCP/30087"},
		{name: "health check port named", spec: local + `, healthCheckNodePort: 30086, ports: [{port: 80}]}`, pick: kindtest.First, claims: "10.96.0.77 TCP/30087 TCP/30086"},
		{name: "health check port taken", spec: local + `, healthCheckNodePort: 30001, ports: [{port: 80, nodePort: 30000}]}`, held: kindtest.Claimed{"_nodeports UDP/30001": true},
			err: `spec.healthCheckNodePort: Invalid value: 30001: failed to allocate requested HealthCheck NodePort 30001: provided port is already allocated`},
		{name: "health check port of its own", spec: local + `, healthCheckNodePort: 30000, ports: [{port: 80, nodePort: 30000}]}`,
			err: `spec.healthCheckNodePort: Invalid value: 30000: failed to allocate requested HealthCheck NodePort 30000: provided port is already allocated`},
		{name: "health check port out of range", spec: local + `, healthCheckNodePort: 80, ports: [{port: 80, nodePort: 30000}]}`,
			err: `spec.healthCheckNodePort: Invalid value: 80: failed to allocate requested HealthCheck NodePort 80: provided port is not in the valid range. The range of valid ports is 30000-32767`},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			pick := tt.pick
			if pick == nil {
				pick = func(int) int { t.Error("picked a number though none is needed"); return 0 }
			}
			obj := newService(t, tt.spec)
			err := k.Allocate(obj, nil, kindtest.AllocationSource(tt.held, pick))
			switch {
			case err != nil && err.Error() != tt.err:
				t.Fatalf("got %v\nwant %s", err, tt.err)
			case err == nil && tt.err != "":
				t.Fatalf("no error, want %s", tt.err)
			case err != nil:
				return
			}
			kindtest.WantErrors(t, kindtest.Validate(k, obj))
			if got := claimValues(k, obj); got != tt.claims {
				t.Errorf("claims %q, want %q", got, tt.claims)
			}
		})
	}
}

func claimValues(k *registry.Kind, obj registry.Object) string {
	var values []string
	for _, c := range k.Claims(obj) {
		values = append(values, c.Value)
	}
	return strings.Join(values, " ")
}

func TestFullRangeOfAddresses(t *testing.T) {
	table := catalog.New(registry.Options{NodePorts: registry.PortRange{First: 30000, Last: 30001}})
	k, _ := table.ByStoreResource("services")
	obj := newService(t, `{type: NodePort, clusterIP: 10.96.0.77, ports: [{port: 80}]}`)
	held := kindtest.Claimed{"_nodeports TCP/30000": true, "_nodeports UDP/30001": true}
	err := k.Allocate(obj, nil, kindtest.AllocationSource(held, kindtest.First))
	want := "spec.ports[0].nodePort: Internal error: failed to allocate a nodePort: range is full"
	if err == nil || err.Error() != want {
		t.Errorf("got %v, want %s", err, want)
	}
}

func TestReservedAddressOfTheAPI(t *testing.T) {
	k := kindtest.Kind(t, "services")
	obj := newService(t, `{clusterIP: 10.96.0.1, ports: [{port: 443}]}`)
	obj.Name = "kubernetes"
	if err := k.Allocate(obj, nil, kindtest.AllocationSource(kindtest.Claimed{}, kindtest.First)); err != nil {
		t.Errorf("default/kubernetes may not have its address: %v", err)
	}
	obj.Namespace = "other"
	if err := k.Allocate(obj, nil, kindtest.AllocationSource(kindtest.Claimed{}, kindtest.First)); err == nil {
		t.Error("another service got the address of default/kubernetes")
	}
}

func taken(err error) (out *field.Error) {
	errors.As(err, &out)
	return out
}

func TestClaimTaken(t *testing.T) {
	k := kindtest.Kind(t, "services")
	obj := newService(t, `{type: NodePort, clusterIP: 10.96.0.77, ports: [{name: a, port: 80, nodePort: 30001}, {name: b, port: 81, nodePort: 30002}]}`)
	kindtest.WantErrors(t, field.ErrorList{
		taken(k.ClaimTaken(obj, registry.Claim{Table: service.ClusterIPTable, Value: "10.96.0.77"}, "default/b")),
		taken(k.ClaimTaken(obj, registry.Claim{Table: service.NodePortTable, Value: "TCP/30002"}, "default/b")),
	},
		`spec.clusterIPs: Invalid value: ["10.96.0.77"]: failed to allocate IP 10.96.0.77: provided IP is already allocated`,
		`spec.ports[1].nodePort: Invalid value: 30002: provided port is already allocated`)
}

func TestServiceUpdates(t *testing.T) {
	k := kindtest.Kind(t, "services")
	nodePort := newService(t, `{type: NodePort, clusterIP: 10.96.0.77, ports: [{port: 80, nodePort: 30001}]}`)
	externalName := newService(t, `{type: ExternalName, externalName: a.example}`)
	both := newService(t, `{clusterIP: 10.96.0.77, ipFamilyPolicy: PreferDualStack, ports: [{port: 80}]}`)
	external := newService(t, `{clusterIP: 10.96.0.77, externalIPs: [192.0.2.1], ports: [{port: 80}]}`)
	checked := newService(t, local+`, healthCheckNodePort: 30002, ports: [{port: 80, nodePort: 30001}]}`)
	tests := []struct {
		name   string
		old    *corev1.Service
		spec   string // what a client sends that knows nothing of the old one
		claims string
		want   []string
	}{
		{"replaced", nodePort, `{type: NodePort, ports: [{port: 80}]}`, "10.96.0.77 TCP/30001", nil},
		{"replaced without its families", both, `{ports: [{port: 81}]}`, "10.96.0.77", nil},
		{"another port", nodePort, `{type: NodePort, ports: [{port: 81}]}`, "10.96.0.77 TCP/30086", nil},
		{"to cluster IP", nodePort, `{type: ClusterIP, clusterIP: 10.96.0.77, clusterIPs: [10.96.0.77], externalTrafficPolicy: Cluster, ports: [{port: 80, nodePort: 30001}]}`, "10.96.0.77", nil},
		{"replaced without its health check port", checked, `{type: LoadBalancer, externalTrafficPolicy: Local, ports: [{port: 80}]}`, "10.96.0.77 TCP/30001 TCP/30002", nil},
		{"to all endpoints", checked, `{type: LoadBalancer, externalTrafficPolicy: Cluster, healthCheckNodePort: 30002, ports: [{port: 80}]}`, "10.96.0.77 TCP/30001", nil},
		{"to the endpoints of each node", nodePort, `{type: LoadBalancer, externalTrafficPolicy: Local, ports: [{port: 80}]}`, "10.96.0.77 TCP/30001 TCP/30086", nil},
		{"another health check port", checked, `{type: LoadBalancer, externalTrafficPolicy: Local, healthCheckNodePort: 30003, ports: [{port: 80}]}`, "10.96.0.77 TCP/30001 TCP/30003",
			[]string{`spec.healthCheckNodePort: Forbidden: field is immutable`}},
		{"to external name", nodePort, `{type: ExternalName, externalName: b.example}`, "", nil},
		{"without its external IPs", external, `{externalTrafficPolicy: Cluster, ports: [{port: 80}]}`, "10.96.0.77", nil},
		{"from external name", externalName, `{type: ClusterIP, externalName: a.example, ports: [{port: 80}]}`, "10.96.1.0", nil},
		{"another address", nodePort, `{type: NodePort, clusterIP: 10.96.0.78, ports: [{port: 80}]}`, "10.96.0.78 TCP/30001",
			[]string{`spec.clusterIPs[0]: Invalid value: ["10.96.0.78"]: may not change once set`}},
		{"made headless", nodePort, `{type: ClusterIP, clusterIP: None, ports: [{port: 80}]}`, "",
			[]string{`spec.clusterIPs[0]: Invalid value: ["None"]: may not change once set`}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			obj := kindtest.Decode(t, k, `{metadata: {name: web, namespace: default}, spec: `+tt.spec+`}`).(*corev1.Service)
			kindtest.PrepareChange(k, obj, tt.old)
			if err := k.Allocate(obj, tt.old, kindtest.AllocationSource(kindtest.Claimed{}, kindtest.First)); err != nil {
				t.Fatal(err)
			}
			if got := claimValues(k, obj); got != tt.claims {
				t.Errorf("claims %q, want %q", got, tt.claims)
			}
			kindtest.WantErrors(t, kindtest.ValidateChange(k, obj, tt.old), tt.want...)
			if tt.old == both && *obj.Spec.IPFamilyPolicy != corev1.IPFamilyPolicyPreferDualStack {
				t.Errorf("the policy became %s", *obj.Spec.IPFamilyPolicy)
			}
		})
	}
}

func TestServiceNames(t *testing.T) {
	k := kindtest.Kind(t, "services")
	for name, valid := range map[string]bool{"web": true, "2nd": true, "Web": false, "web.eu": false} {
		if wrong := k.ValidateName(name, false); (len(wrong) == 0) != valid {
			t.Errorf("%s: %v", name, wrong)
		}
	}
}

func TestInvalidSourceRangesAnnotation(t *testing.T) {
	service := newService(t, `{type: LoadBalancer, ports: [{port: 80}]}`)
	service.Annotations = map[string]string{corev1.AnnotationLoadBalancerSourceRangesKey: "10.0.0.0/8, office"}
	kindtest.WantErrors(t, kindtest.Validate(kindtest.Kind(t, "services"), service),
		`metadata.annotations[service.beta.kubernetes.io/load-balancer-source-ranges]: Invalid value: "office": must be a valid CIDR value, (e.g. 10.9.8.0/24 or 2001:db8::/64)`)
}
