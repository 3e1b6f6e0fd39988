package diagnosis_test

import (
	"cmp"
	"strings"
	"testing"
	"time"

	"github.com/musterhq/muster/services/apiserver/internal/features/diagnosis"
	"github.com/musterhq/muster/services/apiserver/internal/features/diagnosis/uptime"
)

const (
	webDeployment = "apps/v1 Deployment shop/web spec: {selector: {matchLabels: {app: web}}}, status: {readyReplicas: 1}"
	readyAgain    = `phase: Running, conditions: [{type: Ready, status: "True", lastTransitionTime: @2s}]`
)

func flapping(excessive bool) uptime.Summary {
	d := uptime.Downtime{Total: 2 * time.Minute, Outages: 8, First: now.Add(-6 * time.Minute), Excessive: excessive, Flapping: true}
	return uptime.Summary{Downtime: map[uptime.Key]uptime.Downtime{{Kind: "Deployment", Namespace: "shop", Name: "web"}: d}}
}

func TestDowntime(t *testing.T) {
	web := func(status string, more ...string) list {
		return append(more, webDeployment, pod("web-1", "", onNode, status))
	}
	const unavailable = "FAILING Unavailable deployments.apps/web [] | web is often unavailable | web had no ready pod for 2m0s … 8 outages."
	for name, c := range map[string]struct {
		objects list
		want    string
	}{
		"probe":         {web(readyAgain, event("Pod", "web-1", "Unhealthy", "Readiness probe failed: status 503")), unavailable + " … status 503."},
		"exit":          {web(restarted("@4m", "exitCode: 3")), unavailable + " Container app exited with code 3"},
		"replaced pods": {list{webDeployment, pod("web-1", young, onNode, ready)}, unavailable + " Its pods were replaced"},
		"known cause":   {web(crashed("exitCode: 1")), "FAILING CrashLoop … web had 8 outages in the last 10 minutes."},
	} {
		t.Run(name, func(t *testing.T) {
			source := parse(t, c.objects...)
			source.uptime = flapping(true)
			expect(t, find(source), c.want)
			source.only = "bank"
			expect(t, find(source))
		})
	}
}

func TestOneOutageHasNoDurationBesideItsAge(t *testing.T) {
	began := now.Add(-5 * time.Minute)
	for _, objects := range []list{{webDeployment}, {webDeployment, pod("web-1", "", onNode, crashed("exitCode: 1"))}} {
		source := parse(t, objects...)
		source.uptime.Downtime = map[uptime.Key]uptime.Downtime{
			{Kind: "Deployment", Namespace: "shop", Name: "web"}: {Total: 5 * time.Minute, Outages: 1, First: began, Current: began, Excessive: true},
		}
		if got := render(find(source)); len(got) != 1 || strings.Contains(got[0], "outage") {
			t.Errorf("got %q", got)
		}
	}
}

func TestANoteDoesNotStabilizeAWorkload(t *testing.T) {
	written := strings.Replace(webDeployment, "spec:", "meta: {managedFields: [{time: @10s}]}, spec:", 1)
	for podMeta, want := range map[string]bool{"": false, young: true} {
		report := new(diagnosis.Finder).Report(parse(t, written, pod("web-1", podMeta, onNode, ready)), nil, now)
		_, changed := report.Past(diagnosis.Victim{Kind: "Deployment", Namespace: "shop", Name: "web"})
		if got := now.Sub(changed) < time.Minute; got != want {
			t.Errorf("with the pod {%s}, the workload has changed at %s", podMeta, changed)
		}
	}
}

func TestFrequentRestarts(t *testing.T) {
	killed := strings.Replace(event("Pod", "web-1", "Killing", "Container app failed liveness probe"), "@5s", "@5m", 1)
	for name, c := range map[string]struct {
		exit         string
		events, want list
	}{
		"crashes":        {"exitCode: 2", nil, list{"DEGRADED CrashLoop deployments.apps/web [Pod/web-1] … code 2 … exited 4 times within an hour."}},
		"by design":      {"exitCode: 0", nil, nil},
		"liveness probe": {"exitCode: 0", list{killed}, list{"DEGRADED ProbeFailed deployments.apps/web"}},
	} {
		t.Run(name, func(t *testing.T) {
			source := parse(t, append(c.events, pod("web-1", "", onNode, restarted("@4m", c.exit)))...)
			restarts := uptime.Restarts{Container: "app", Count: 4, First: now.Add(-50 * time.Minute), Failing: c.exit != "exitCode: 0"}
			source.uptime.Restarts = map[uptime.Key]uptime.Restarts{{Kind: "Pod", Namespace: "shop", Name: "web-1"}: restarts}
			expect(t, find(source), c.want...)
		})
	}
}

func TestIntermittentRequestErrors(t *testing.T) {
	// Each letter is one sample.
	samples := map[rune][2]int{'.': {1000, 0}, 'x': {1000, 1000}, 'm': {1000, 750}, 'f': {1000, 200}, ',': {1000, 1}, 'o': {1, 0}, '1': {1, 1}}
	changed := strings.Replace(webDeployment, "spec:", "meta: {managedFields: [{time: @10s}]}, spec:", 1)
	const reported = "… RouteErrors ingresses.networking.k8s.io/site [Deployment/web]"
	for name, c := range map[string]struct {
		pattern, status, workload, podMeta string
		history                            uptime.Summary
		want                               list
	}{
		"flaps quickly":           {pattern: "mmmm", want: list{reported + " … had no ready pod at times"}},
		"is unready now":          {pattern: "mmmm", status: unready("@30s"), want: list{reported}},
		"after a healthy time":    {pattern: "....................ffff", want: list{reported}},
		"between slow flaps":      {pattern: "xxxx............xxxx............", want: list{reported}},
		"slow traffic":            {pattern: "1o1oo1o1", want: list{reported}},
		"has stopped flapping":    {pattern: "xx..xx..xx....."},
		"one outage":              {pattern: "...mxxxxm"},
		"one outage with noise":   {pattern: ",,,mxxxxm,,"},
		"an outage after a stray": {pattern: "1ooooooo1111ooooooo"},
		"was repaired":            {pattern: "mmmm", workload: changed, podMeta: young},
		"the workload flaps":      {pattern: "xx", history: flapping(false), want: list{"FAILING Unavailable deployments.apps/web [Ingress/site] … 2000 of 2000"}},
	} {
		t.Run(name, func(t *testing.T) {
			var counts [][2]int
			for _, letter := range c.pattern {
				counts = append(counts, samples[letter])
			}
			source := parse(t, append(site()[1:], cmp.Or(c.workload, webDeployment), pod("web-1", c.podMeta, onNode, cmp.Or(c.status, readyAgain)))...)
			source.measured = traffic("no_endpoint", counts...)
			source.uptime = c.history
			expect(t, find(source), c.want...)
		})
	}
}

func TestStoppedServices(t *testing.T) {
	stopped := func(spec, ago string) string {
		return pod("web-1", `annotations: {muster.io/keep-completed: "true"},`, onNode+spec,
			"phase: Succeeded, containerStatuses: [{name: app, state: {terminated: {finishedAt: "+ago+"}}}]")
	}
	internal := service("web", "app: web")
	published := strings.Replace(internal, "spec: {", "spec: {type: NodePort, ", 1)
	const reported = "FAILING Stopped deployments.apps/web "
	rules{
		"published":       {list{stopped("", "@1m"), published}, list{reported + "[Service/web] | web has stopped … | kubectl edit"}},
		"routed":          {list{stopped("", "@1m"), internal, ingress("web", 80)}, list{reported + "[Ingress/site"}},
		"host port":       {list{stopped("containers: [{name: app, ports: [{hostPort: 80}]}],", "@1m")}, list{reported}},
		"a finished task": {list{stopped("", "@1m"), internal}, nil},
		"an ACME client":  {list{stopped(`containers: [{name: app, image: "certbot/certbot:v5"}],`, "@1m"), published}, nil},
		"just now":        {list{stopped("", "@5s"), published}, nil},
		"another runs":    {list{stopped("", "@1m"), published, pod("web-2", "", onNode, ready)}, list{"DEGRADED Stopped"}},
	}.run(t)
}

func TestDowntimeDoesNotTakeTheIDOfASharedCause(t *testing.T) {
	const lacksSecret = `phase: Pending, containerStatuses: [{name: app,
		state: {waiting: {reason: CreateContainerConfigError, message: 'secret "db" not found'}}}]`
	var finder diagnosis.Finder
	report := func(status string) diagnosis.Found {
		source := parse(t, webDeployment, pod("web-1", "", onNode, status))
		source.uptime = flapping(true)
		return finder.Report(source, nil, now).Problems[0]
	}
	cause := report(lacksSecret)
	downtime := report(readyAgain)
	if cause.GetCause() != "MissingSecret" || cause.Symptom || !downtime.Symptom || downtime.GetId() == cause.GetId() {
		t.Errorf("got %v, and then %v", cause, downtime)
	}
}
