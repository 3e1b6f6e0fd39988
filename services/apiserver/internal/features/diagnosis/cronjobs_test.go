package diagnosis_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/musterhq/muster/services/apiserver/internal/features/diagnosis"
)

func cronJob(schedule, spec, status string) string {
	return fmt.Sprintf(`batch/v1 CronJob shop/backup meta: {uid: c, creationTimestamp: @200h}, spec: {schedule: %q, timeZone: UTC, %s}, status: {%s}`,
		schedule, spec, status)
}

func cronRun(number int, created, status string) string {
	return fmt.Sprintf(`batch/v1 Job shop/backup-%d meta: {creationTimestamp: @%s,
		ownerReferences: [{kind: CronJob, name: backup, uid: c, controller: true}]}, status: {%s}`, number, created, status)
}

// cronEvents returns one event for each message, a minute apart. The last is 10 seconds old.
func cronEvents(reason string, messages ...string) (events list) {
	for i, message := range messages {
		age := 10 + 60*(len(messages)-1-i)
		events = append(events, fmt.Sprintf(`v1 Event shop/backup.%s%d involvedObject: {kind: CronJob, name: backup}, reason: %[1]s,
			message: %[3]q, firstTimestamp: @%[4]ds, lastTimestamp: @%[4]ds`, reason, i, message, age))
	}
	return events
}

func TestCronJobsThatDoNotSucceed(t *testing.T) {
	const (
		minutely, daily = "* * * * *", "0 9 * * *"
		forbid, replace = "concurrencyPolicy: Forbid", "concurrencyPolicy: Replace"
		active          = "active: [{name: backup-2}], "
	)
	hung := list{"DEGRADED CronJobNotRunning cronjobs.batch/backup [Job/backup-2] | A run of backup does not finish"}
	replaced := list{"DEGRADED CronJobNotRunning cronjobs.batch/backup [] | The runs of backup do not finish"}
	runsFor := func(schedule, spec, age string, more ...string) list {
		return append(more, cronJob(schedule, spec, active+"lastScheduleTime: @"+age), cronRun(2, age, "active: 1"))
	}
	results := func(pattern string) list {
		var messages list
		for _, result := range pattern {
			messages = append(messages, map[rune]string{'F': "condition: Failed", 'S': "condition: Complete"}[result])
		}
		return append(cronEvents("SawCompletedJob", messages...), cronJob(minutely, "", "lastScheduleTime: @1m, lastSuccessfulTime: @10s"))
	}
	rebooted := strings.Replace(jobPod("backup-2", running("@20s")), "meta: {", "meta: {creationTimestamp: @20s, ", 1)
	crowded := list{cronRun(1, "15m", "completionTime: @8m")}
	for i := range 100 {
		crowded = append(crowded, fmt.Sprintf("batch/v1 Job shop/backup-users-%d status: {completionTime: @1m}", i))
	}
	rules{
		"a longer name exists":  {runsFor(minutely, forbid, "8m", crowded...), nil},
		"first run hangs":       {runsFor("@every 10s", forbid, "65s"), hung},
		"first run is slow":     {runsFor(minutely, forbid, "4m"), nil},
		"daily run hangs":       {runsFor(daily, forbid, "27h"), hung},
		"runs pile up":          {runsFor(minutely, "", "5m", cronRun(1, "10m", "completionTime: @590s")), hung},
		"two runs are skipped":  {runsFor("*/5 * * * *", forbid, "11m", cronRun(1, "16m", "completionTime: @950s")), hung},
		"runs are always slow":  {runsFor(minutely, forbid, "8m", cronRun(1, "15m", "completionTime: @8m")), nil},
		"suspended":             {runsFor(minutely, "suspend: true", "1h"), nil},
		"resumed after reboot":  {runsFor(minutely, forbid, "1h", rebooted), nil},
		"always replaced":       {runsFor(minutely, replace, "10s", cronEvents("SuccessfulCreate", "1", "2", "3", "4")...), replaced},
		"first after downtime":  {runsFor(minutely, replace, "10s", cronEvents("SuccessfulCreate", "1")...), nil},
		"daily run is replaced": {runsFor(daily, replace, "3h"), replaced},
		"daily run catches up":  {list{cronJob(daily, replace, active+"lastScheduleTime: @3h"), cronRun(2, "10s", "active: 1")}, nil},
		"fails by turns":        {results("SFSFS"), list{"DEGRADED JobFailing cronjobs.batch/backup … 2 of the last 5 runs have failed."}},
		"failed for a while":    {results("SFFFS"), nil},
		"is steady again":       {results("FSFSSSSS"), nil},
	}.run(t)
}

func TestReplacedRunsHaveALog(t *testing.T) {
	backup := cronJob("* * * * *", "concurrencyPolicy: Replace", "active: [{name: backup-2}], lastScheduleTime: @10s")
	source := parse(t, append(cronEvents("SuccessfulCreate", "1", "2", "3", "4"), backup, cronRun(2, "10s", "active: 1"))...)
	source.logs = map[string][]string{"backup": {"waiting for the lock"}}
	found := new(diagnosis.Finder).Find(source, nil, now).GetProblems()
	if len(found) != 1 || len(found[0].GetLogLines()) != 1 {
		t.Errorf("got %v", found)
	}
	alerts := new(diagnosis.Finder).Report(source, nil, now).Problems
	if len(alerts) != 1 || alerts[0].Log != nil {
		t.Errorf("want one alert without the log, which cannot be redacted; got %+v", alerts)
	}
}

func TestReplacedRunsHaveFailed(t *testing.T) {
	// Each letter is a run that has succeeded, was replaced, or was replaced late.
	history := func(minutes int, pattern string) list {
		objects := list{cronJob(fmt.Sprintf("*/%d * * * *", minutes), "concurrencyPolicy: Replace", "lastSuccessfulTime: @1s")}
		period := time.Duration(minutes) * time.Minute
		add := func(reason string, at time.Time) {
			objects = append(objects, fmt.Sprintf(`v1 Event shop/backup.%02d involvedObject: {kind: CronJob, name: backup}, reason: %s,
				message: "condition: Complete", firstTimestamp: @%[3]ds, lastTimestamp: @%[3]ds`, len(objects), reason, int(now.Sub(at).Seconds())))
		}
		start := now.Truncate(period).Add(-time.Duration(len(pattern)+1) * period)
		add("SuccessfulCreate", start)
		for _, result := range pattern {
			end := start.Add(period)
			switch result {
			case 'S':
				add("SawCompletedJob", start.Add(10*time.Second))
			case 'L':
				end = end.Add(time.Minute)
			}
			add("SuccessfulDelete", end)
			add("SuccessfulCreate", end)
			start = start.Add(period)
		}
		return objects
	}
	replaced := list{"DEGRADED CronJobNotRunning cronjobs.batch/backup [] | Some runs of backup do not finish"}
	rules{
		"one frequent run": {history(1, "SRS"), nil},
		"one rare run":     {history(5, "SRS"), replaced},
		"after a downtime": {history(5, "SLS"), nil},
		"is steady again":  {history(5, "RSSS"), nil},
		"one run in four":  {history(1, "RSSRSSS"), list{"DEGRADED JobFailing cronjobs.batch/backup … has deleted 2 runs"}},
		"far apart":        {history(1, "RRSSSSSSRR"), list{"DEGRADED JobFailing cronjobs.batch/backup … has deleted 4 runs"}},
		"frequent, steady": {history(1, "RSRSSSSS"), nil},
		"by turns":         {history(1, "RSRS"), list{"DEGRADED JobFailing cronjobs.batch/backup … has deleted 2 runs"}},
	}.run(t)
}

func TestOneMissedDeadlineIsTentative(t *testing.T) {
	const deadline = "startingDeadlineSeconds: 10"
	often := cronJob("* * * * *", deadline, "lastScheduleTime: @10m, lastSuccessfulTime: @590s")
	for name, c := range map[string]struct {
		objects   list
		tentative bool
	}{
		"after a downtime": {append(cronEvents("MissSchedule", "1"), often), true},
		"always missed":    {append(cronEvents("MissSchedule", "1", "2", "3"), often), false},
		"daily":            {list{cronJob("0 9 * * *", deadline, "lastScheduleTime: @27h, lastSuccessfulTime: @26h")}, false},
	} {
		found := new(diagnosis.Finder).Report(parse(t, c.objects...), nil, now).Problems
		if len(found) != 1 || found[0].GetCause() != "CronJobNotRunning" || found[0].Tentative != c.tentative {
			t.Errorf("%s: got %v", name, found)
		}
	}
}

func TestFailedJobsWithoutPods(t *testing.T) {
	const (
		namespace = "v1 Namespace /shop status: {phase: Active}"
		expired   = `v1 Event shop/failed-job.migrate.a involvedObject: {kind: Job, name: migrate, uid: a}, reason: FailedJobExpired,
			message: Job has reached the specified backoff limit, firstTimestamp: @5m`
		failed    = `batch/v1 Job shop/migrate status: {conditions: [{type: Failed, status: "True"}]}`
		completed = `v1 Event shop/migrate.1 involvedObject: {kind: Job, name: migrate, uid: b}, reason: Completed, lastTimestamp: @1m`
	)
	rules{
		"runs again":      {list{namespace, expired, "batch/v1 Job shop/migrate meta: {uid: b}, status: {active: 1}"}, nil},
		"has succeeded":   {list{namespace, expired, completed}, nil},
		"failed long ago": {list{namespace, strings.Replace(expired, "@5m", "@61m", 1)}, nil},
	}.run(t)
	for _, object := range []string{expired, failed} {
		source := parse(t, namespace, object)
		source.logs = map[string][]string{"migrate": {"no such table"}}
		found := new(diagnosis.Finder).Find(source, nil, now).GetProblems()
		if len(found) != 1 || found[0].GetId() != "JobFailed/Job/shop/migrate" || len(found[0].GetLogLines()) != 1 {
			t.Errorf("%s: got %v", object, found)
		}
	}
}
