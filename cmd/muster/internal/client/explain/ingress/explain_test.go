package ingress_test

import (
	"cmp"
	"fmt"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/client-go/util/cert"
	"sigs.k8s.io/yaml"

	"github.com/musterhq/muster/cmd/muster/internal/client/explain/ingress"
	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/lbpool"
	"github.com/musterhq/muster/internal/testing/randtest"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/sdktest"
)

// create makes an object of its YAML, with its status.
func create[T sdk.Object](t *testing.T, client *sdk.Client, obj T, text string) {
	t.Helper()
	err := yaml.UnmarshalStrict([]byte("{"+text+"}"), obj)
	if err == nil {
		_, err = sdk.Create(t.Context(), client, obj)
	}
	if err == nil && strings.Contains(text, "status:") {
		_, err = sdk.UpdateStatus(t.Context(), client, obj)
	}
	if err != nil {
		t.Fatal(text, err)
	}
}

func TestIngress(t *testing.T) {
	const (
		well = "spec: {ingressClassName: muster, tls: [{hosts: [shop.example], secretName: tls}], defaultBackend: {service: {name: web, port: {name: http}}}}, " +
			"status: {loadBalancer: {ingress: [{ip: 10.0.0.1}]}}"
	)
	randtest.Bubble(t, func(t *testing.T) {
		client := sdktest.New(t).Client(t)
		chain, key, err := cert.GenerateSelfSignedCertKey("shop.example", nil, nil)
		if err != nil {
			t.Fatal(err)
		}
		create(t, client, &corev1.Secret{Data: map[string][]byte{"tls.crt": chain, "tls.key": key}}, "metadata: {namespace: a, name: tls}")
		create(t, client, &networkingv1.IngressClass{}, "metadata: {name: muster}, spec: {controller: muster.io/ingress}")
		create(t, client, &appsv1.DaemonSet{}, "metadata: {namespace: muster-ingress, name: proxy}, status: {numberReady: 1, desiredNumberScheduled: 2}")
		create(t, client, &corev1.Service{}, "metadata: {namespace: a, name: web}, spec: {ports: [{name: http, port: 80}, {name: idle, port: 81}]}")
		create(t, client, &discoveryv1.EndpointSlice{}, "metadata: {namespace: a, name: web, labels: {kubernetes.io/service-name: web}}, ports: [{name: http, port: 8080}], "+
			"endpoints: [{addresses: [10.1.0.1]}, {addresses: [10.1.0.2], conditions: {ready: false}}]")
		explain := func(name string) ingress.Explanation {
			e, err := ingress.Ingress(t.Context(), client, "a", name)
			if err != nil {
				t.Fatal(err)
			}
			return e
		}
		for i, c := range [][3]string{
			{"", "", ""},
			{"name: web", "name: wb", "its backend, Service wb, does not exist"},
			{"name: http", "number: 82", "has no port 82. It has 80 (http) and 81 (idle)."},
			{"name: http", "number: 81", "muster explain service -n a web"},
			{"secretName: tls", "secretName: none", "Secret a/none does not exist"},
			{"[shop.example]", "[other.example]", "not for other.example"},
			{"{ip: 10.0.0.1}", "", "no address yet"},
			{"hosts: [shop.example], secretName: tls}]", "secretName: tls}], rules: [{host: other.example}]", "not for other.example"},
			{well, "spec: {ingressClassName: mustre}", "there is no IngressClass mustre"},
		} {
			create(t, client, &networkingv1.Ingress{}, fmt.Sprintf("metadata: {namespace: a, name: i%d}, %s", i, strings.Replace(well, c[0], c[1], 1)))
			if e := explain(fmt.Sprint("i", i)); e.Works != (c[2] == "") || len(e.Problems) > 1 || !strings.Contains(strings.Join(e.Problems, ""), c[2]) {
				t.Errorf("with %s: %q; want %q", c[1], e.Problems, c[2])
			}
		}
		e := explain("i0")
		if got := fmt.Sprintf("%s; %s; %s; %s", e.Class, e.Addresses, e.Proxies, e.Backends[0].Ready); got != "muster, served by Muster; [10.0.0.1]; 1 of 2 ready; [10.1.0.1:8080]" {
			t.Error(got)
		}

		create(t, client, &corev1.Service{}, "metadata: {namespace: muster-ingress, name: ingress}, status: {conditions: [{type: "+lbpool.Served+", reason: PortInUse, message: port 80 is taken}]}")
		if problems := explain("i0").Problems; len(problems) != 1 || !strings.Contains(problems[0], "port 80 is taken") {
			t.Errorf("%q", problems)
		}
	})
}

// These Ingresses have a valid class, an address and ready endpoints.
func TestReadyEndpointsThatAreUnreachable(t *testing.T) {
	const (
		nginx = "nginx.ingress.kubernetes.io/"
		check = "annotations: {muster.io/health-check-path: /well}"
		shut  = "podSelector: {}, policyTypes: [Ingress]"
		from  = shut + ", ingress: [{from: [{namespaceSelector: {matchLabels: {%s}}}]}]"
	)
	var many string
	for i := range 250 {
		many += fmt.Sprintf("{host: h%d.example, http: {}}, ", i)
	}
	for name, c := range map[string]struct{ annotations, spec, rules, service, policy, event, proxy, problem, hint, note string }{
		"too many hosts":   {rules: many, problem: `move "a.example" and the following hosts`, note: "exceeds the host limit"},
		"checked":          {service: "checked", hint: "has a health check of /well"},
		"checked outside":  {service: "outside", hint: "has a health check of /well"},
		"not checked":      {service: "checked", annotations: nginx + "service-upstream: 'true'"},
		"a failing proxy":  {proxy: "lastState: {terminated: {exitCode: 2}}", problem: "logs proxy`"},
		"a mended proxy":   {proxy: "lastState: {terminated: {exitCode: 2}}, ready: true"},
		"not redirected":   {annotations: nginx + "rewrite-target: 'https://b.example'", spec: "defaultBackend: {service: {name: none}}, ", problem: "Service none is missing"},
		"well":             {},
		"a snippet":        {annotations: nginx + "configuration-snippet: deny all", problem: "configuration-snippet is not supported"},
		"no users":         {annotations: nginx + "auth-type: basic, " + nginx + "auth-secret: users", problem: `"users" does not exist`},
		"a harmless one":   {annotations: nginx + "colour: red", event: "UnknownAnnotation"},
		"a redirect":       {annotations: nginx + "permanent-redirect: 'https://b.example'", service: "dummy"},
		"passed through":   {annotations: nginx + "ssl-passthrough: 'true'", spec: "tls: [{secretName: none}], "},
		"path taken":       {event: "PathTaken", problem: "Told."},
		"other tls host":   {spec: "tls: [{hosts: [b.example]}], ", hint: "does not list a.example"},
		"wrong selector":   {service: "lost", problem: "No pod has the labels app=lost."},
		"wrong targetPort": {service: "astray", hint: "forwards port 80 to port 80, but its pods declare only 8080"},
		"no replicas":      {service: "idle", problem: "because deployment/idle has no pods"},
		"selector typo":    {service: "typo", problem: "Pod web nearly matches: it has app=web."},
		"wrong port name":  {service: "named", problem: "No pod has a port named www. The pods declare 8080."},
		"shut":             {policy: shut, problem: "connections from the ingress proxies are not allowed"},
		"open to nginx":    {policy: fmt.Sprintf(from, "name: ingress-nginx"), problem: "connections from the ingress proxies are not allowed"},
		"open to us":       {policy: fmt.Sprintf(from, "team: edge")},
		"open to all":      {policy: fmt.Sprintf(from, "")},
	} {
		randtest.Bubble(t, func(t *testing.T) {
			client := sdktest.New(t).Client(t)
			create(t, client, &networkingv1.IngressClass{}, "metadata: {name: muster}, spec: {controller: muster.io/ingress}")
			create(t, client, &corev1.Namespace{}, "metadata: {name: muster-ingress, labels: {team: edge}}")
			create(t, client, &appsv1.DaemonSet{}, "metadata: {namespace: muster-ingress, name: proxy}, status: {numberReady: 1}")
			create(t, client, &corev1.Pod{}, "metadata: {namespace: muster-ingress, name: proxy, labels: {app.kubernetes.io/name: muster-ingress}}, "+
				"status: {podIPs: [{ip: 10.1.1.1}], containerStatuses: [{"+c.proxy+"}]}")
			create(t, client, &corev1.Pod{}, "metadata: {namespace: a, name: web, labels: {app: web}}, spec: {containers: [{name: a, ports: [{containerPort: 8080}]}]}, "+
				"status: {conditions: [{type: Ready, status: 'True'}]}")
			create(t, client, &appsv1.Deployment{}, "metadata: {namespace: a, name: idle}, spec: {template: {metadata: {labels: {app: idle}}}}")
			create(t, client, &corev1.Service{}, "metadata: {namespace: a, name: idle}, spec: {selector: {app: idle}, ports: [{port: 80}]}")
			create(t, client, &corev1.Service{}, "metadata: {namespace: a, name: typo}, spec: {selector: {app: webb}, ports: [{port: 80}]}")
			create(t, client, &corev1.Service{}, "metadata: {namespace: a, name: named}, spec: {selector: {app: web}, ports: [{port: 80, targetPort: www}]}")
			create(t, client, &corev1.Service{}, "metadata: {namespace: a, name: lost}, spec: {selector: {app: lost}, ports: [{port: 80}]}")
			create(t, client, &corev1.Service{}, "metadata: {namespace: a, name: outside, "+check+"}, spec: {type: ExternalName, externalName: b.example}")
			for service, port := range map[string]int{"web": 8080, "astray": 80, "checked": 8080} {
				create(t, client, &corev1.Service{}, fmt.Sprintf("metadata: {namespace: a, name: %s, %s}, spec: {clusterIP: 10.2.0.1, selector: {app: web}, ports: [{port: 80, targetPort: %d}]}",
					service, map[string]string{"checked": check}[service], port))
				create(t, client, &discoveryv1.EndpointSlice{}, fmt.Sprintf("metadata: {namespace: a, name: %s, labels: {kubernetes.io/service-name: %[1]s}}, "+
					"ports: [{port: %d}], endpoints: [{addresses: [10.1.0.1], targetRef: {name: web}}]", service, port))
			}
			if c.policy != "" {
				create(t, client, &networkingv1.NetworkPolicy{}, "metadata: {namespace: a, name: p}, spec: {"+c.policy+"}")
			}
			if c.event != "" {
				findings := "[]"
				if c.event == "PathTaken" {
					findings = `[{"code":"RouteRejected","severity":"Failing"}]`
				}
				create(t, client, &corev1.Event{}, fmt.Sprintf("metadata: {namespace: a, name: e, annotations: {%s: %q}}, "+
					"type: Warning, message: told, involvedObject: {kind: Ingress, name: i}, reason: %s", finding.Annotation, findings, c.event))
			}
			create(t, client, &networkingv1.Ingress{}, fmt.Sprintf("metadata: {namespace: a, name: i, annotations: {%s}}, spec: {ingressClassName: muster, %s"+
				"rules: [%s{host: a.example, http: {paths: [{backend: {service: {name: %s, port: {number: 80}}}}]}}]}, status: {loadBalancer: {ingress: [{ip: 10.0.0.1}]}}",
				c.annotations, c.spec, c.rules, cmp.Or(c.service, "web")))
			e, err := ingress.Ingress(t.Context(), client, "a", "i")
			only := func(got []string, want string) bool {
				return (len(got) == 0 && want == "") || (len(got) == 1 && want != "" && strings.Contains(got[0], want))
			}
			if err != nil || !only(e.Problems, c.problem) || !only(e.Hints, c.hint) {
				t.Errorf("%s: %q and %q, %v; want %q and %q", name, e.Problems, e.Hints, err, c.problem, c.hint)
			} else if b := e.Backends[0]; c.note != "" && (!strings.Contains(b.Note, c.note) || len(b.Ready) > 0) {
				t.Errorf("%s: the backend is %+v", name, b)
			}
		})
	}
}
