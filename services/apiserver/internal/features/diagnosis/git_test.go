package diagnosis_test

import (
	"cmp"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/musterhq/muster/internal/model/gitstatus"
	"github.com/musterhq/muster/services/apiserver/internal/features/diagnosis"
)

type gitTargets = map[string]gitstatus.Target

// gitSource returns the runner and the status of the source "site".
func gitSource(t *testing.T, namespace string, replicas int, status gitstatus.Status) list {
	t.Helper()
	status.Heartbeat = cmp.Or(status.Heartbeat, now)
	data, err := status.Data()
	if err != nil {
		t.Fatal(err)
	}
	return list{
		fmt.Sprintf(`apps/v1 Deployment %s/muster-git-site meta: {labels: {muster.io/git-source: site}}, spec: {replicas: %d}`, namespace, replicas),
		fmt.Sprintf(`v1 ConfigMap %s/%s data: {status: %q}`, namespace, gitstatus.StatusName("site"), data["status"]),
	}
}

func gitFailure(cause gitstatus.Cause, age time.Duration) *gitstatus.Failure {
	return &gitstatus.Failure{Cause: cause, Message: "it broke", Since: now.Add(-age)}
}

func failedTarget(cause gitstatus.Cause, age time.Duration) gitstatus.Target {
	return gitstatus.Target{State: gitstatus.Failed, Commit: "0123456789", Inventory: "inv", Failure: gitFailure(cause, age)}
}

func TestGitProblems(t *testing.T) {
	type status = gitstatus.Status
	source := func(s status) list { return gitSource(t, "shop", 1, s) }
	target := func(target gitstatus.Target) list { return source(status{Targets: gitTargets{"web": target}}) }
	many := gitTargets{}
	for i := range gitstatus.MaxTargets {
		many[fmt.Sprintf("t%03d", i)] = failedTarget(gitstatus.CauseRender, time.Minute)
	}
	old := now.Add(-time.Hour)
	rules{
		"deployed":     {target(gitstatus.Target{State: gitstatus.Deployed}), nil},
		"short outage": {source(status{Failure: gitFailure(gitstatus.CauseUnreachable, 4*time.Minute)}), nil},
		"long outage": {source(status{Failure: gitFailure(gitstatus.CauseUnreachable, 6*time.Minute)}),
			list{"DEGRADED GitUnreachable … | New commits are not deployed: it broke. | muster git status site -n shop"}},
		"expired token": {source(status{Failure: gitFailure(gitstatus.CauseAccessDenied, 2*time.Minute)}), list{"DEGRADED GitUnreachable"}},
		"unknown cause": {source(status{Failure: gitFailure("Future", time.Second)}), list{"DEGRADED GitDeployFailed"}},
		"first attempt": {target(failedTarget(gitstatus.CauseDeploy, time.Second)), nil},
		"slow registry": {target(failedTarget(gitstatus.CauseImages, time.Minute)), nil},
		"broken file":   {target(failedTarget(gitstatus.CauseRender, time.Second)), list{"DEGRADED GitDeployFailed …In web, at commit 0123456: it broke."}},
		"1,000 targets": {source(status{Targets: many}), list{"DEGRADED GitDeployFailed …cannot deploy 1000 targets …t004 and 995 more."}},
		"suspended":     {source(status{Suspended: true, Failure: gitFailure(gitstatus.CauseHostKey, time.Hour)}), nil},
		"vanished":      {target(gitstatus.Target{State: gitstatus.Vanished}), list{"DEGRADED GitPruneHeld …no longer a target: web."}},
		"held": {target(gitstatus.Target{HeldCount: 3, Held: []gitstatus.Held{{Kind: "StatefulSet", Name: "db"}}}),
			list{"DEGRADED GitPruneHeld …StatefulSet db and 2 unlisted objects."}},
		"stale":          {source(status{Heartbeat: old}), list{"DEGRADED GitRunnerStale …muster logs"}},
		"no status":      {source(status{})[:1], list{"DEGRADED GitRunnerStale"}},
		"removed":        {source(status{Heartbeat: old})[1:], nil},
		"scaled to zero": {gitSource(t, "shop", 0, status{Heartbeat: old}), list{"DEGRADED GitRunnerStale …kubectl scale"}},
		"shut down":      {gitSource(t, "shop", 0, status{Heartbeat: old, Suspended: true}), nil},
	}.run(t)
}

func TestRolledBackCommitIsOneProblem(t *testing.T) {
	web := func(meta string) string {
		return `apps/v1 Deployment shop/web meta: {generation: 2, ` + meta + `}, status: {observedGeneration: 2, readyReplicas: 1, conditions: [
			{type: Progressing, status: "False"}, {type: Stalled, status: "True", reason: RolledBack, message: "A check failed.", lastTransitionTime: @1m}]}`
	}
	applied := func(inventory string) string {
		return web("annotations: {muster.io/rollout: rolling, muster.io/inventory: " + inventory + "}")
	}
	composed := web("annotations: {muster.io/rollout: rolling}, labels: {app.kubernetes.io/managed-by: muster-compose, app.kubernetes.io/part-of: p}")
	manifests := failedTarget(gitstatus.CauseRolledBack, time.Hour)
	project := manifests
	project.Kind, project.Namespace, project.Project = gitstatus.Compose, "shop", "p"
	fixing := manifests
	fixing.State = gitstatus.Deploying
	source := func(namespace string, target gitstatus.Target, workloads ...string) list {
		return append(gitSource(t, namespace, 1, gitstatus.Status{Targets: gitTargets{"web": target}}), workloads...)
	}
	merged := list{"DEGRADED RolloutRolledBack …A check failed. Git source site deployed it from commit 0123456."}
	separate := list{"DEGRADED RolloutRolledBack …A check failed. |", "DEGRADED GitDeployFailed"}
	rules{
		"manifests":        {source("shop", manifests, applied("shop/inv")), merged},
		"Compose":          {source(gitstatus.AdminNamespace, project, composed), merged},
		"another workload": {source("shop", manifests, applied("shop/other")), separate},
		"another tenant":   {source("other", project, composed), separate},
		"undone":           {source("shop", manifests), separate[1:]},
		"being fixed":      {source("shop", fixing), nil},
	}.run(t)
}

func TestGitProblemOmitsAdviceAndLog(t *testing.T) {
	denied := gitFailure(gitstatus.CauseAccessDenied, time.Hour)
	denied.Parts = gitstatus.Parts{Explanation: "HTTP 401", Next: "Check the token."}
	crashed := failedTarget(gitstatus.CauseDeploy, time.Hour)
	crashed.Failure.Parts = gitstatus.Parts{Service: "web", Explanation: "It exited.", Log: "no database"}
	rules{
		"source": {gitSource(t, "shop", 1, gitstatus.Status{Failure: denied}), list{"DEGRADED GitUnreachable …not deployed: HTTP 401. |"}},
		"target": {gitSource(t, "shop", 1, gitstatus.Status{Targets: gitTargets{"web": crashed}}), list{"DEGRADED GitDeployFailed …service web: It exited. |"}},
	}.run(t)
}

func TestFailedServiceOfCommitIsOneProblem(t *testing.T) {
	const web = `apps/v1 Deployment shop/web meta: {generation: 2, annotations: {muster.io/rollout: rolling}, labels: {app.kubernetes.io/name: web,
		app.kubernetes.io/managed-by: muster-compose, app.kubernetes.io/part-of: p}}, status: {observedGeneration: 2, readyReplicas: 1, conditions: [
		{type: Progressing, status: "False"}, {type: Stalled, status: "True", reason: RolledBack, message: "A check failed.", lastTransitionTime: @1m}]}`
	failing := func(service string) list {
		target := failedTarget(gitstatus.CauseDeploy, time.Hour)
		target.Kind, target.Namespace, target.Project = gitstatus.Compose, "shop", "p"
		target.Failure.Parts.Service = service
		return append(gitSource(t, "shop", 1, gitstatus.Status{Targets: gitTargets{"web": target}}), web)
	}
	rules{
		"same service":    {failing("web"), list{"DEGRADED RolloutRolledBack …Git source site deployed it from commit 0123456."}},
		"another service": {failing("db"), list{"DEGRADED RolloutRolledBack …A check failed. |", "DEGRADED GitDeployFailed"}},
	}.run(t)
}

func TestGitProblemsAreBoundedAndPrivate(t *testing.T) {
	long := strings.Repeat("long\n", 5000)
	target := failedTarget(gitstatus.CauseRender, time.Hour)
	target.Failure.Message = long
	source := parse(t, gitSource(t, "shop", 1, gitstatus.Status{Targets: gitTargets{long: target}})...)
	var finder diagnosis.Finder
	found := finder.Report(source, nil, now).Problems
	if len(found) != 1 || len(found[0].String()) > 2000 || len(found[0].Victims) > 0 {
		t.Errorf("got %v, want one short problem without victims", found)
	}
	source.denied = []string{"configmaps"}
	expect(t, finder.Find(source, nil, now))
	source.denied, source.only = nil, "other"
	expect(t, finder.Find(source, nil, now))
	expect(t, finder.Find(parse(t, gitSource(t, "shop", 1, gitstatus.Status{})...), nil, now))
}
