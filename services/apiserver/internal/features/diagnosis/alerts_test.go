package diagnosis_test

import (
	"strings"
	"testing"

	"github.com/musterhq/muster/services/apiserver/internal/features/diagnosis"
)

func TestTentativeProblems(t *testing.T) {
	const policy = "networking.k8s.io/v1 NetworkPolicy shop/deny spec: {policyTypes: [Egress]}"
	denied := func(to, count string) list {
		db := strings.ReplaceAll(pod("db-1", "", onNode, running("@1h")), "10.0.0.1", "10.0.0.2")
		return site(policy, db, denialTo(to)+", count: "+count)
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
		"one DNS query":         {objects: denied("10.96.0.10", "1"), tentative: true},
		"DNS is denied":         {objects: denied("10.96.0.10", "2")},
		"denied requests fail":  {objects: denied("10.0.0.2", "1"), measured: traffic("backend", [2]int{9, 9}, [2]int{9, 9})},
	} {
		source := parse(t, c.objects...)
		source.measured = c.measured
		if found := new(diagnosis.Finder).Report(source, nil, now).Problems; len(found) != 1 || found[0].Tentative != c.tentative {
			t.Errorf("%s: got %v", name, found)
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
