package diagnosis_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
	"github.com/musterhq/muster/services/apiserver/internal/features/diagnosis"
)

func find(c *cluster) *viewv1.WatchProblemsResponse { return new(diagnosis.Finder).Find(c, nil, now) }

// running is the status of a ready pod whose container started some time ago.
func running(started string) string {
	return ready + `, podIP: 10.0.0.1, podIPs: [{ip: 10.0.0.1}], containerStatuses: [{name: app, ready: true, state: {running: {startedAt: ` + started + `}}}]`
}

func site(more ...string) list {
	return append(list{pod("web-1", "", onNode, running("@1h")), service("web", "app: web"), ingress("web", 80)}, more...)
}

func TestListeners(t *testing.T) {
	started := func(ago string) list { return append(site()[1:], pod("web-1", "", onNode, running(ago))) }
	const twoPorts = "v1 Service shop/web spec: {selector: {app: web}, ports: [{port: 80, targetPort: 8080}, {port: 90, targetPort: 9090}]}"
	const allPorts = `v1 Service shop/web meta: {annotations: {muster.io/all-ports: "true"}},
		spec: {selector: {app: web}, ports: [{name: all, port: 1, targetPort: 1}]}`
	for name, c := range map[string]struct{ objects, listeners, want list }{
		"listens":              {site(), list{"0.0.0.0:8080"}, nil},
		"localhost":            {site(), list{"127.0.0.1:8080"}, list{"FAILING NotListening deployments.apps/web [Ingress/site Service/web] … only on 127.0.0.1:8080"}},
		"other port":           {site()[:2], list{"0.0.0.0:3000"}, list{"DEGRADED WrongPort services/web … listens on port 3000, but not on port 8080."}},
		"other port, routed":   {site(), list{"0.0.0.0:3000"}, list{"FAILING WrongPort services/web [Ingress/site"}},
		"no port":              {site(), list{}, list{"FAILING NotListening … no process in the pod listens"}},
		"no port, unexposed":   {site()[:2], list{}, nil},
		"starts slowly":        {started("@80s"), list{}, nil},
		"opens its ports":      {started("@40s"), list{"0.0.0.0:3000"}, nil},
		"one port is not used": {list{site()[0], twoPorts}, list{"0.0.0.0:8080"}, nil},
		"all ports":            {list{site()[0], allPorts}, list{"0.0.0.0:8080"}, nil},
		"that port is routed":  {list{site()[0], twoPorts, ingress("web", 90)}, list{"0.0.0.0:8080"}, list{"FAILING WrongPort"}},
	} {
		t.Run(name, func(t *testing.T) {
			source := parse(t, c.objects...)
			source.listeners = map[string][]string{"web-1": c.listeners}
			expect(t, find(source), c.want...)
		})
	}
}

// traffic has one interval for each pair of requests and failures. The last has just ended.
func traffic(fault string, counts ...[2]int) diagnosis.Measurements {
	route := diagnosis.RouteTraffic{Kind: "Ingress", Namespace: "shop", Name: "site", Service: "web"}
	for i, n := range counts {
		end := now.Add(time.Duration(i+1-len(counts)) * 15 * time.Second)
		interval := diagnosis.Interval{Start: end.Add(-15 * time.Second), End: end, Requests: n[0]}
		if n[1] > 0 {
			interval.Faults = map[string]int{fault: n[1]}
		}
		route.Intervals = append(route.Intervals, interval)
	}
	return diagnosis.Measurements{Routes: []diagnosis.RouteTraffic{route}}
}

// withoutBackend returns the measurements of requests for which the proxy has chosen no Service.
func withoutBackend(m diagnosis.Measurements) diagnosis.Measurements {
	m.Routes[0].Service = ""
	return m
}

func TestRequestErrors(t *testing.T) {
	const servesUnready = "v1 Service shop/web spec: {publishNotReadyAddresses: true, selector: {app: web}, ports: [{port: 80, targetPort: 8080}]}"
	bad, good, idle := [2]int{10, 10}, [2]int{10, 0}, [2]int{}
	const zero = "apps/v1 Deployment shop/web spec: {replicas: 0, template: {metadata: {labels: {app: web}}}}"
	withPod := func(status string) list { return append(site()[1:], pod("web-1", "", onNode, status)) }
	for name, c := range map[string]struct {
		objects  list
		measured diagnosis.Measurements
		want     list
	}{
		"the application fails": {site(), traffic("backend", bad, bad), list{"FAILING RouteErrors … [Deployment/web] … 20 of 20 recent requests … 5xx … | muster logs"}},
		"a third fails":         {site(), traffic("timeout", [2]int{9, 3}, [2]int{9, 3}, [2]int{2, 0}), list{"DEGRADED RouteErrors … timed out"}},
		"few fail":              {site(), traffic("backend", [2]int{100, 3}, [2]int{100, 3}), nil},
		"one burst":             {site(), traffic("backend", bad), nil},
		"has recovered":         {site(), traffic("backend", bad, bad, good), nil},
		"no request since":      {site(), traffic("backend", bad, bad, idle, idle, idle, idle, idle, idle, idle), list{"FAILING RouteErrors"}},
		"pods start":            {withPod(unready("@30s")), traffic("no_endpoint", bad, bad), nil},
		"pods have started":     {withPod(`phase: Running, conditions: [{type: Ready, status: "True", lastTransitionTime: @5s}]`), traffic("no_endpoint", bad, bad), nil},
		"scaled to zero":        {append(site()[1:], zero), traffic("no_endpoint", bad, bad), nil},
		"pods crash":            {withPod(crashed("exitCode: 1")), traffic("no_endpoint", bad, bad), list{"FAILING CrashLoop … 20 of 20 recent requests"}},
		"Service is missing":    {site()[2:], traffic("no_endpoint", bad, bad), list{"FAILING MissingService"}},
		"route was deleted":     {site()[:2], traffic("backend", bad, bad), nil},
		"port is missing":       {append(site()[:2], ingress("web", 81)), withoutBackend(traffic("no_endpoint", bad, bad)), list{"FAILING WrongPort … 20 of 20 recent requests"}},
		"unready pods serve": {list{withPod(unready("@1h"))[2], servesUnready, ingress("web", 80)}, traffic("backend", good, good),
			list{"FAILING NotReady … fails its readiness probe. | muster"}},
	} {
		t.Run(name, func(t *testing.T) {
			source := parse(t, c.objects...)
			source.measured = c.measured
			expect(t, find(source), c.want...)
			source.denied = list{"series.metrics.muster.io"}
			if text := fmt.Sprint(find(source)); strings.Contains(text, "recent requests") {
				t.Errorf("without permission: %s", text)
			}
		})
	}
}

func TestKilledProcesses(t *testing.T) {
	source := parse(t, site()...)
	source.measured.Kills = []diagnosis.Kill{{Namespace: "shop", Pod: "web-1", Container: "app", At: now.Add(-time.Minute)}}
	expect(t, find(source), "DEGRADED OutOfMemory deployments.apps/web [Pod/web-1] … keeps running, … limit of 64Mi.")
	source.measured.Kills[0].Undated = true
	expect(t, find(source))
	source.measured.Kills[0].At = now.Add(-time.Hour + 15*time.Second) // The container has just started.
	expect(t, find(source), "DEGRADED OutOfMemory deployments.apps/web")
	source.measured.Kills[0].At = now.Add(-2 * time.Hour) // in an earlier pod with that name
	expect(t, find(source))
}

func TestFullVolumes(t *testing.T) {
	const gib = 1 << 30
	claim := func(name string) string { return "v1 PersistentVolumeClaim shop/" + name + " status: {phase: Bound}" }
	for name, c := range map[string]struct {
		usage         diagnosis.VolumeUsage
		objects, want list
	}{
		"has space":   {diagnosis.VolumeUsage{Capacity: gib, Available: gib / 4}, nil, nil},
		"almost full": {diagnosis.VolumeUsage{Capacity: gib, Used: gib, Available: gib / 16}, nil, list{"DEGRADED VolumeFull … 64 MiB of 1 GiB free", "DEGRADED"}},
		"no inodes":   {diagnosis.VolumeUsage{Capacity: gib, Available: gib, Inodes: 100}, nil, list{"FAILING VolumeFull … 0 of 100 inodes", "FAILING"}},
		"shared disk": {diagnosis.VolumeUsage{Capacity: 100 * gib, Used: 1}, nil, list{"FAILING VolumeFull … [PersistentVolumeClaim/logs] | A disk with volumes on node n1"}},
		"large disk":  {diagnosis.VolumeUsage{Capacity: 1000 * gib, Available: 50 * gib}, nil, nil},
		"pod crashes": {diagnosis.VolumeUsage{Capacity: gib, Used: gib}, list{pod("web-1", "", onNode+claims, crashed("exitCode: 1"))},
			list{"FAILING VolumeFull … [Deployment/web Pod/web-1] | data is full … web keeps crashing.", "FAILING VolumeFull"}},
	} {
		t.Run(name, func(t *testing.T) {
			source := parse(t, append(c.objects, claim("data"), claim("logs"))...)
			for _, name := range []string{"data", "logs"} {
				c.usage.Node, c.usage.Namespace, c.usage.Claim, c.usage.At = "n1", "shop", name, now
				source.measured.Volumes = append(source.measured.Volumes, c.usage)
			}
			expect(t, find(source), c.want...)
		})
	}
}

func TestDeniedConnections(t *testing.T) {
	const policy = "networking.k8s.io/v1 NetworkPolicy shop/deny spec: {policyTypes: [Ingress, Egress]}"
	web, db := site()[0], strings.ReplaceAll(pod("db-1", "", onNode, running("@1h")), "10.0.0.1", "10.0.0.2")
	unreadyWeb := pod("web-1", "", onNode, unready("@5m")+", podIPs: [{ip: 10.0.0.1}]")
	rules{
		"DNS":               {list{policy, web, denialTo("10.96.0.10")}, list{"DEGRADED NetworkPolicyDenies … [Deployment/web] … the cluster DNS"}},
		"neighbour":         {list{policy, web, db, denialTo("10.0.0.2")}, list{"DEGRADED NetworkPolicyDenies … of pod db-1"}},
		"internet":          {list{policy, web, denialTo("192.0.2.1")}, nil},
		"with a symptom":    {list{policy, unreadyWeb, denialTo("192.0.2.1")}, list{"FAILING NotReady … of 192.0.2.1 was denied"}},
		"policy is deleted": {list{web, denialTo("10.96.0.10")}, nil},
		"policy is added": {list{policy, web, denialTo("10.96.0.10"), "networking.k8s.io/v1 NetworkPolicy shop/dns meta: {creationTimestamp: @1s}"},
			nil},
	}.run(t)
}

func TestOneCauseIsOneProblem(t *testing.T) {
	const full = "0/2 nodes are available: 2 Insufficient cpu."
	for name, c := range map[string]struct{ spec, status, want string }{
		"selector": {"nodeSelector: {a: b},", unschedulable("0/2 nodes are available: 2 node(s) didn't match Pod's node affinity/selector."), "be scheduled"},
		"capacity": {"", unschedulable(full), "be scheduled"},
		"registry": {onNode + "containers: [{name: app, image: a.io/NAME}],", waiting("ErrImagePull", "dial tcp 10.0.0.1:443: i/o timeout"), "pull images"},
	} {
		t.Run(name, func(t *testing.T) {
			var objects list
			for i := range 150 {
				object := pod(fmt.Sprintf("app%03d-1", i), "", strings.Replace(c.spec, "NAME", fmt.Sprint(i), 1), c.status)
				objects = append(objects, strings.Replace(object, "shop/", fmt.Sprintf("ns%d/", i%2), 1))
			}
			expect(t, find(parse(t, objects...)), "FAILING … | app000 and 149 other workloads cannot "+c.want)
			all, one := new(diagnosis.Finder).Report(parse(t, objects...), nil, now).Problems[0], find(parse(t, objects[7])).GetProblems()[0]
			if !slices.Equal(all.Namespaces, list{"ns0", "ns1"}) || all.GetId() != one.GetId() {
				t.Errorf("%s in %v, and %s", all.GetId(), all.Namespaces, one.GetId())
			}
		})
	}
	huge := pod("huge-1", "", `containers: [{resources: {requests: {cpu: "99"}}}],`, unschedulable(full))
	expect(t, find(parse(t, node("n1", nodeUp), huge, pod("web-1", "", "", unschedulable(full)))), "FAILING Unschedulable", "FAILING Unschedulable")
}

func TestAdviceAndLogsFollowPermissions(t *testing.T) {
	source := parse(t, pod("web-1", "", onNode, crashed("exitCode: 137, reason: OOMKilled")))
	source.logs = map[string][]string{"web-1": {"allocating"}}
	if p := find(source).GetProblems()[0]; !slices.Equal(p.GetLogLines(), list{"allocating"}) || p.GetLogSource() != "container app of pod web-1" {
		t.Errorf("administrator: %v", p)
	}
	if p := new(diagnosis.Finder).Report(source, nil, now).Problems[0]; p.GetLogLines() != nil {
		t.Errorf("alerts need no logs: %v", p)
	}
	source.reader, source.denied = true, list{"pods/log"}
	p := find(source).GetProblems()[0]
	if p.GetLogLines() != nil || p.GetCommand() != "kubectl describe deployment/web -n shop" || !strings.HasSuffix(p.GetNextStep(), "ask an administrator.") {
		t.Errorf("reader: %v", p)
	}
	source.denied = append(source.denied, "deployments.apps")
	if command := find(source).GetProblems()[0].GetCommand(); command != "" {
		t.Errorf("reader of pods: %s", command)
	}
}

func TestInitContainerThatWaits(t *testing.T) {
	source := parse(t, pod("web-1", "", onNode, `phase: Pending, initContainerStatuses: [{name: wait, state: {running: {startedAt: @100s}}}]`))
	source.logs = map[string][]string{"web-1": {"step 1", "step 2", "step 3"}}
	expect(t, find(source))
	source.logs["web-1"] = list{"step 1", "OK", "step 2", "OK", "step 3", "OK"}
	expect(t, find(source))
	source.logs["web-1"] = list{"waiting for db", "waiting for db", "waiting for db"}
	expect(t, find(source), "FAILING InitStuck … keeps logging the same line")
}

func TestIncompleteSearchSaysSo(t *testing.T) {
	source := parse(t, site()...)
	source.silent = list{"n1"}
	if report := new(diagnosis.Finder).Report(source, nil, now); len(report.Incomplete) != 2 || report.Unsure("VolumeFull") {
		t.Errorf("with a node that has never responded: %+v", report)
	}
	source.measured.Lost = true
	report := new(diagnosis.Finder).Report(source, nil, now)
	if len(report.Incomplete) != 2 || !report.Unsure("VolumeFull") || !report.Unsure("NotListening") || report.Unsure("CrashLoop") {
		t.Errorf("%+v", report)
	}
	source.only = "shop"
	if text := fmt.Sprint(find(source).GetIncomplete()); strings.Contains(text, "n1") {
		t.Errorf("a user who cannot list nodes sees %s", text)
	}
}

func TestProblemsOfOtherFeatures(t *testing.T) {
	source := parse(t)
	source.others = []*viewv1.Problem{
		{Id: "a", Cause: "A", Explanation: "x", NextStep: "y"},
		{Id: "b", Cause: "B", Explanation: "x", NextStep: "y", Subject: &viewv1.Reference{Resource: "configmaps", Namespace: "shop", Name: "rules"}},
	}
	expect(t, find(source), "DEGRADED A", "DEGRADED B configmaps/rules")
	source.only = "shop"
	expect(t, find(source), "DEGRADED B")
	source.only = "bank"
	expect(t, find(source))
}

func TestHealthyOddities(t *testing.T) {
	source := parse(t, site()[0], "v1 PersistentVolumeClaim shop/data spec: {accessModes: [ReadOnlyMany]}, status: {phase: Bound}",
		"v1 PersistentVolumeClaim shop/shared status: {phase: Bound}",
		"v1 PersistentVolumeClaim shop/raw spec: {volumeMode: Block}, status: {phase: Bound}",
		"v1 Service shop/web spec: {ipFamilies: [IPv6], selector: {app: web}, ports: [{port: 80, targetPort: 8080}]}")
	source.listeners = map[string][]string{"web-1": {"[::]:8080"}}
	source.measured.Volumes = []diagnosis.VolumeUsage{
		{Namespace: "shop", Claim: "data", At: now, Capacity: 100, Used: 100},
		{Namespace: "shop", Claim: "shared", At: now, Capacity: 100, Available: 100, Inodes: 7, InodesFree: -1},
		{Namespace: "shop", Claim: "raw", At: now, Capacity: 100},
	}
	expect(t, find(source))
}

func TestFailuresWithoutAServiceBlameNoApplication(t *testing.T) {
	for fault, want := range map[string]string{"broken": "cannot admit", "unreachable": "no endpoint", "invalid": "without a backend"} {
		source := parse(t, site()...)
		source.measured = traffic(fault, [2]int{10, 10}, [2]int{10, 10})
		source.measured.Routes[0].Service = ""
		expect(t, find(source), "FAILING RouteErrors … "+want)
	}
}
