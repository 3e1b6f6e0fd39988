package diagnosis_test

import (
	"strings"
	"testing"
	"time"

	"github.com/musterhq/muster/services/apiserver/internal/features/diagnosis"
)

func TestTentativeProblems(t *testing.T) {
	const policy = "networking.k8s.io/v1 NetworkPolicy shop/deny spec: {policyTypes: [Egress]}"
	denied := func(to, count string) list {
		message := "Denied TCP from 10.0.0.1 to " + to + ", port 53: not allowed by any of the pod's egress policies: deny"
		db := strings.ReplaceAll(pod("db-1", "", onNode, running("@1h")), "10.0.0.1", "10.0.0.2")
		return site(policy, db, event("Pod", "web-1", "NetworkPolicy", message)+", count: "+count)
	}
	runsAgain := pod("web-1", "", onNode, restarted("@3s", "exitCode: 1"))
	for name, c := range map[string]struct {
		objects   list
		measured  diagnosis.Measurements
		tentative bool
	}{
		"runs again":            {objects: list{runsAgain}, tentative: true},
		"waits for its restart": {objects: list{pod("web-1", "", onNode, crashed("exitCode: 1"))}},
		"another pod waits":     {objects: list{runsAgain, pod("web-2", "", onNode, crashed("exitCode: 1"))}},
		"was out of memory":     {objects: list{pod("web-1", "", onNode, restarted("@3s", "exitCode: 137, reason: OOMKilled"))}},
		"one denial":            {objects: denied("10.0.0.2", "1"), tentative: true},
		"denials continue":      {objects: denied("10.0.0.2", "2")},
		"one DNS query":         {objects: denied("10.96.0.10 (DNS)", "1"), tentative: true},
		"DNS is denied":         {objects: denied("10.96.0.10 (DNS)", "2")},
		"denied requests fail":  {objects: denied("10.0.0.2", "1"), measured: traffic("backend", [2]int{9, 9}, [2]int{9, 9})},
	} {
		source := parse(t, c.objects...)
		source.measured = c.measured
		if found := new(diagnosis.Finder).Report(source, nil, now).Problems; len(found) != 1 || found[0].Tentative != c.tentative {
			t.Errorf("%s: got %v", name, found)
		}
	}
}

func TestAnOutageOfAQuietSiteIsDormantUntilARepair(t *testing.T) {
	request := func(faults map[string]int) []diagnosis.Interval {
		return []diagnosis.Interval{{Start: now.Add(time.Minute), End: now.Add(75 * time.Second), Requests: 1, Faults: faults}}
	}
	replaced := pod("web-1", "", onNode, `phase: Running, conditions: [{type: Ready, status: "True", lastTransitionTime: @-1m}]`)
	for name, c := range map[string]struct {
		objects   list
		intervals []diagnosis.Interval
		after     time.Duration
		dormant   int
	}{
		"no request":          {site(), nil, 10 * time.Minute, 1},
		"a request fails":     {site(), request(map[string]int{"backend": 1}), time.Hour + time.Minute, 1},
		"a request succeeds":  {site(), request(nil), 2 * time.Minute, 0},
		"an hour has passed":  {site(), nil, time.Hour + time.Minute, 0},
		"the pod is replaced": {append(site()[1:], replaced), nil, 2 * time.Minute, 0},
		"the route is gone":   {site()[:2], nil, 2 * time.Minute, 0},
	} {
		var finder diagnosis.Finder
		source := parse(t, site()...)
		source.measured = traffic("backend", [2]int{2, 2}, [2]int{2, 2})
		id := finder.Report(source, nil, now).Problems[0].GetId()
		source = parse(t, c.objects...)
		source.measured = traffic("backend")
		source.measured.Routes[0].Intervals = c.intervals
		report := finder.Report(source, nil, now.Add(c.after))
		if len(report.Problems) > 0 || len(report.Dormant) != c.dormant || c.dormant > 0 && report.Dormant[0] != id {
			t.Errorf("%s: got %+v", name, report)
		}
		// Another incident with this victim must not resolve either.
		web := diagnosis.Victim{Kind: "Deployment", Namespace: "shop", Name: "web"}
		if down := report.Unrecovered[web].Down; down != (c.dormant > 0) {
			t.Errorf("%s: the workload is down: %t", name, down)
		}
	}
}

func TestCronJobsThatDeleteTheirFailedJobs(t *testing.T) {
	cron := func(spec, status string) string {
		return "batch/v1 CronJob shop/report spec: {" + spec + "}, status: {lastScheduleTime: @5m, " + status + "}"
	}
	const noHistory, noTTL = "failedJobsHistoryLimit: 0", "jobTemplate: {spec: {ttlSecondsAfterFinished: 0}}"
	saw := func(result string) string {
		return event("CronJob", "report", "SawCompletedJob", "Saw completed job: report-1, condition: "+result)
	}
	failed := list{"DEGRADED JobFailed cronjobs.batch/report [] | The last run of report failed"}
	rules{
		"no history":           {list{cron(noHistory, "lastSuccessfulTime: @1h")}, failed},
		"succeeded":            {list{cron(noHistory, "lastSuccessfulTime: @4m")}, nil},
		"a user has deleted":   {list{cron("", "")}, nil},
		"runs":                 {list{cron(noHistory, "active: [{}]"), saw("Complete")}, nil},
		"runs after a failure": {list{cron(noHistory, "active: [{}]"), saw("Failed")}, failed},
		"result is unknown":    {list{cron(noTTL, "")}, nil},
		"failure was seen":     {list{cron(noTTL, ""), saw("Failed")}, failed},
	}.run(t)
}

func TestANewLeaderResumesTheOutageOfAQuietSite(t *testing.T) {
	const id = "RouteErrors/Service/shop/web"
	finder := diagnosis.Finder{Announced: func(other string) bool { return other == id }}
	source := parse(t, site(strings.Replace(ingress("web", 80), "shop/site", "shop/unused", 1))...)
	if dormant := finder.Report(source, nil, now).Dormant; len(dormant) == 0 || dormant[0] != id {
		t.Errorf("without a request: %q", dormant)
	}
	source.measured = traffic("backend")
	source.measured.Routes[0].Intervals = []diagnosis.Interval{{End: now, Requests: 1}}
	if dormant := finder.Report(source, nil, now).Dormant; len(dormant) > 0 {
		t.Errorf("after a success: %q", dormant)
	}
}

// An incident stays open without a limit only for a victim that is down.
func TestAWorkloadIsDownIfMostRequestsFail(t *testing.T) {
	web := diagnosis.Victim{Kind: "Deployment", Namespace: "shop", Name: "web"}
	for failed, want := range map[int]bool{200: false, 1000: true} {
		source := parse(t, site()...)
		source.measured = traffic("backend", samples(8, failed)...)
		got, impaired := new(diagnosis.Finder).Report(source, nil, now).Unrecovered[web]
		if !impaired || got.Down != want {
			t.Errorf("%d of 1000 requests fail: impaired is %t, and down is %t", failed, impaired, got.Down)
		}
	}
}
