package diagnosis_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/services/apiserver/internal/features/diagnosis"
	"github.com/musterhq/muster/services/apiserver/internal/features/diagnosis/uptime"
)

// monitor has a request every five minutes, which fails for the letter x and is skipped for a space. The last has just ended.
func monitor(fault, pattern string) diagnosis.Measurements {
	var counts [][2]int
	for _, letter := range pattern {
		counts = append(counts, make([][2]int, 19)...)
		counts = append(counts, map[rune][2]int{'x': {1, 1}, '.': {1, 0}}[letter])
	}
	return traffic(fault, counts...)
}

func TestRequestsCountHoweverSlowlyTheyCome(t *testing.T) {
	const down = "FAILING RouteErrors"
	for pattern, want := range map[string]list{
		"...xx":                  nil,
		"...xxx":                 {down + " … 3 of 3 recent requests"},
		"...xxx                ": {down + " … No request has arrived since."},
		"...xxxxxx.":             nil,
		"x......xxx.":            nil,
		"x..x..x..x..":           {"DEGRADED RouteErrors … 4 of 12 recent requests"},
		"x..x..x..x.....":        nil,
		"x....x....x":            nil,
	} {
		t.Run(pattern, func(t *testing.T) {
			source := parse(t, site()...)
			source.measured = monitor("backend", pattern)
			source.Get("ingresses.networking.k8s.io", "shop", "site").SetCreationTimestamp(metav1.Time{})
			source.Get("services", "shop", "web").SetCreationTimestamp(metav1.Time{})
			expect(t, find(source), want...)
		})
	}
}

func TestAnOutageBeginsWithItsFirstRequest(t *testing.T) {
	for name, measured := range map[string]diagnosis.Measurements{
		"busy":           traffic("backend", append(samples(9, 0), samples(61, 1000)...)...),
		"after a streak": monitor("backend", "x.x.x.xxxx"),
	} {
		source := parse(t, site()...)
		source.measured = measured
		lasted := now.Sub(find(source).GetProblems()[0].GetSince().AsTime())
		if lasted.Truncate(time.Minute) != 15*time.Minute {
			t.Errorf("%s: the outage has lasted for %s", name, lasted)
		}
	}
}

func TestOnlyAChangeOfWhatServesRequestsEndsAFailure(t *testing.T) {
	const spec = `"f:spec": {}`
	annotation := func(key string) string { return `"f:metadata": {"f:annotations": {"f:` + key + `": {}}}` }
	changed := func(object, fields string, generation int) string {
		meta := fmt.Sprintf("meta: {generation: %d, managedFields: [{time: @2m, fieldsV1: {%s}}]}, spec:", generation, fields)
		return strings.Replace(object, "spec:", meta, 1)
	}
	web, svc, ing := site()[0], site()[1], site()[2]
	newPod := pod("web-1", young, onNode, readyAgain)
	for name, c := range map[string]struct {
		objects list
		ends    bool
	}{
		"a note on the route":           {list{web, svc, changed(ing, annotation("example.com/owner"), 2)}, false},
		"a label on the Service":        {list{web, changed(svc, `"f:metadata": {"f:labels": {}}`, 0), ing}, false},
		"a note in the route's file":    {list{web, svc, changed(ing, spec, 1)}, false},
		"a note in the workload's file": {list{web, svc, ing, changed(webDeployment, spec, 2)}, false},
		"the pod is recreated":          {list{newPod, svc, ing, webDeployment}, false},
		"the pod template":              {list{newPod, svc, ing, changed(webDeployment, spec, 2)}, true},
		"the Service's spec":            {list{web, changed(svc, spec, 0), ing}, true},
		"the route's spec":              {list{web, svc, changed(ing, spec, 2)}, true},
		"the route's protocol":          {list{web, svc, changed(ing, annotation("nginx.ingress.kubernetes.io/backend-protocol"), 1)}, true},
	} {
		t.Run(name, func(t *testing.T) {
			source := parse(t, c.objects...)
			source.measured = monitor("backend", "xxx ")
			if got := render(find(source)); (len(got) == 0) != c.ends {
				t.Errorf("got %q", got)
			}
		})
	}
	source := parse(t, web, changed(svc, spec, 0), ing)
	source.measured = monitor("backend", "xxxx")
	expect(t, find(source), "FAILING RouteErrors … 4 of 4 recent requests") // The change has not helped.
}

// kubectl apply and Helm write a note with the field manager that owns the spec.
func TestAWriteIsNoRepairWhileTheSameEndpointFails(t *testing.T) {
	written := func(object string) string {
		return strings.Replace(object, "spec:", `meta: {generation: 2, managedFields: [{time: @2m, fieldsV1: {"f:spec": {}}}]}, spec:`, 1)
	}
	web, svc, ing := site()[0], site()[1], site()[2]
	for name, c := range map[string]struct {
		fault   string
		objects list
		ends    bool
	}{
		"the Service":            {"broken", list{web, written(svc), ing}, false},
		"the route":              {"backend", list{web, written(svc), written(ing)}, false},
		"the route's protocol":   {"broken", list{web, svc, written(ing)}, true},
		"another target port":    {"backend", list{strings.ReplaceAll(web, "8080", "90"), strings.Replace(written(svc), "8080", "90", 1), ing}, true},
		"another pod":            {"backend", list{strings.ReplaceAll(web, "10.0.0.1", "10.0.0.2"), written(svc), ing}, true},
		"another route's target": {"backend", list{web, svc, service("new", "app: web"), written(ingress("new", 80))}, true},
	} {
		t.Run(name, func(t *testing.T) {
			source := parse(t, c.objects...)
			source.measured = monitor(c.fault, "xxx ")
			for i := range source.measured.Routes[0].Intervals {
				source.measured.Routes[0].Intervals[i].Endpoints = map[string]int{"10.0.0.1:8080": 1}
			}
			if got := render(find(source)); (len(got) == 0) != c.ends {
				t.Errorf("got %q", got)
			}
		})
	}
}

func TestARebootIsNoRepair(t *testing.T) {
	const status = readyAgain + ", containerStatuses: [{name: app, ready: true, state: {running: {startedAt: @3s}}, lastState: {terminated: {%s}}}]"
	for exit, want := range map[string]list{"exitCode: 255, reason: Unknown": {"FAILING RouteErrors"}, "exitCode: 0": nil} {
		source := parse(t, append(site()[1:], webDeployment, pod("web-1", "", onNode, fmt.Sprintf(status, exit)))...)
		source.measured = monitor("backend", "xxx ")
		source.uptime.Downtime = map[uptime.Key]uptime.Downtime{{Kind: "Deployment", Namespace: "shop", Name: "web"}: {Excused: now}}
		expect(t, find(source), want...)
	}
}

func TestAPodThatDidNotListenYetIsNoOutage(t *testing.T) {
	started := `phase: Running, conditions: [{type: Ready, status: "True", lastTransitionTime: @1m}]`
	source := parse(t, append(site()[1:], pod("web-1", "", onNode, started))...)
	source.measured = traffic("unreachable", [2]int{3, 3}, [2]int{}, [2]int{})
	expect(t, find(source))
}

func TestTheLogComesFromThePodThatFails(t *testing.T) {
	objects := site()[1:]
	for _, n := range []string{"1", "2", "3"} {
		objects = append(objects, pod("web-"+n, "", onNode, strings.ReplaceAll(running("@1h"), "10.0.0.1", "10.0.0."+n)))
	}
	source := parse(t, objects...)
	source.logs = map[string][]string{"web-1": {"ok"}, "web-2": {"disk error"}, "web-3": {"ok"}}
	source.measured = traffic("backend", samples(4, 333)...)
	for i := range source.measured.Routes[0].Intervals {
		source.measured.Routes[0].Intervals[i].Endpoints = map[string]int{"10.0.0.1:8080": 3, "10.0.0.2:8080": 330}
	}
	got := find(source)
	expect(t, got, "DEGRADED RouteErrors … Most failures come from pod web-2, one of 3 ready pods. | muster logs web-2")
	if lines := got.GetProblems()[0].GetLogLines(); fmt.Sprint(lines) != "[disk error]" {
		t.Errorf("got the log %q", lines)
	}
}

func TestTitlesNameHostnames(t *testing.T) {
	rule := func(host, service string) string {
		return "{host: " + host + ", http: {paths: [{backend: {service: {name: " + service + ", port: {number: 80}}}}]}},"
	}
	source := parse(t, site()[0], site()[1],
		"networking.k8s.io/v1 Ingress shop/site spec: {rules: ["+rule("api.test", "api")+rule("shop.test", "web")+"]}")
	source.measured = traffic("backend", samples(4, 1000)...)
	expect(t, find(source), "FAILING RouteErrors … | Requests to shop.test fail |", "FAILING MissingService … | Service api is missing (api.test) |")

	source = parse(t, site()[0], site()[1], "networking.k8s.io/v1 Ingress shop/site spec: {rules: ["+rule("shop.test", "web")+"]}",
		failedOrder("no DNS record"))
	expect(t, find(source), "DEGRADED CertificateFailed … | The route for shop.test has a certificate problem |")

	source = parse(t, site()[0], site()[1], "gateway.networking.k8s.io/v1 GRPCRoute shop/site spec: {hostnames: [a.test, b.test, c.test]}")
	source.measured = traffic("backend", samples(4, 1000)...)
	source.measured.Routes[0].Kind = "GRPCRoute"
	expect(t, find(source), "FAILING RouteErrors … | Requests to a.test and 2 other hostnames fail |")
}
