package diagnosis_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/musterhq/muster/services/apiserver/internal/features/diagnosis"
)

// component returns a Deployment whose container has additional fields, with its Service and its pod.
func component(name, container, status string) list {
	const deployment = `apps/v1 Deployment shop/%s spec: {replicas: %d, template: {metadata: {labels: {app: %[1]s}}, spec: {containers: [{name: app, %[3]s}]}}}`
	if status == "" {
		return list{fmt.Sprintf(deployment, name, 0, container), service(name, "app: "+name)}
	}
	return list{fmt.Sprintf(deployment, name, 1, container), service(name, "app: "+name), pod(name+"-1", "", onNode, status)}
}

func join(lists ...list) (all list) {
	for _, l := range lists {
		all = append(all, l...)
	}
	return all
}

func TestDependentsJoinTheProblemOfTheirDependency(t *testing.T) {
	crash := crashed("exitCode: 1")
	uses := func(value string) string { return fmt.Sprintf("env: [{name: TARGET, value: %q}]", value) }
	db := component("db", "", crash)
	const shared = "envFrom: [{configMapRef: {name: hosts}}]"
	hosts := list{"v1 ConfigMap shop/hosts data: {DB: db, API: 'http://api'}"}
	rules{
		"two dependents": {join(db, component("api", uses("postgres://app:secret@db:5432/shop"), crash), component("worker", uses("db.shop.svc.cluster.local"), unready("@1h"))),
			list{"FAILING CrashLoop deployments.apps/db [Service/api Service/db Service/worker Deployment/api Deployment/worker … Its dependents api and worker fail too."}},
		"a chain": {join(db, component("api", uses("db-0.db"), crash), component("web", "args: [--upstream=http://api/v1]", crash)),
			list{"FAILING CrashLoop deployments.apps/db … Its dependents api and web fail too."}},
		"a Secret": {join(db, component("api", "envFrom: [{secretRef: {name: env}}]", crash), list{"v1 Secret shop/env data: {HOST: ZGI=}"}),
			list{"FAILING CrashLoop", "FAILING CrashLoop"}},
		"a key of a Secret": {join(db, component("api", "env: [{name: HOST, valueFrom: {secretKeyRef: {name: env, key: HOST}}}]", crash), list{"v1 Secret shop/env data: {HOST: ZGI=}"}),
			list{"FAILING CrashLoop", "FAILING CrashLoop"}},
		"a database without its image": {join(component("db", "", waiting("ImagePullBackOff", "not found")), component("api", uses("db"), crash)),
			list{"FAILING ImagePull deployments.apps/db … Its dependent api fails too."}},
		"a stopped database": {join(component("db", "", ""), component("api", uses("db"), crash), component("worker", uses("db"), crash)),
			list{"FAILING Stopped deployments.apps/db … db is stopped, but is still needed … | kubectl scale --replicas=1 deployment/db -n shop"}},
		"a stopped database that nothing needs": {join(component("db", "", ""), component("api", uses("db"), ready)), nil},
		"a working database":                    {join(component("db", "", ready), component("api", uses("db"), crash)), list{"FAILING CrashLoop deployments.apps/api"}},
		"unrelated":                             {join(db, component("api", uses("/var/lib/db"), crash)), list{"FAILING CrashLoop", "FAILING CrashLoop"}},
		"another namespace's host":              {join(db, component("api", uses("db.blog"), crash)), list{"FAILING CrashLoop", "FAILING CrashLoop"}},
		"a failure of its own":                  {join(db, component("api", uses("db"), crashed("exitCode: 137, reason: OOMKilled"))), list{"FAILING", "FAILING"}},
		"each names the other":                  {join(hosts, component("db", shared, crash), component("api", shared, crash)), list{"FAILING CrashLoop", "FAILING CrashLoop"}},
	}.run(t)

	for _, line := range []string{
		"dial tcp db:5432: connect: connection refused",
		`connection to server at "db" failed`,
		"Error: getaddrinfo ENOTFOUND db",
	} {
		source := parse(t, join(hosts, component("db", shared, crash), component("api", shared, crash))...)
		source.logs = map[string][]string{"api-1": {line}, "db-1": {"the api of the storage engine has changed"}}
		expect(t, find(source), "FAILING CrashLoop deployments.apps/db … Its dependent api fails too.")
	}
}

func TestAStoppedDependencyHasTheLogOfItsDependent(t *testing.T) {
	source := parse(t, join(component("db", "", ""), component("api", "args: [db]", crashed("exitCode: 1")))...)
	source.logs = map[string][]string{"api-1": {"unknown flag"}}
	problems := new(diagnosis.Finder).Find(source, nil, now).GetProblems()
	if len(problems) != 1 || !strings.Contains(problems[0].String(), "unknown flag") {
		t.Errorf("got %v", problems)
	}
}

func TestADependencyIsNotStoppedWhileAnotherOfItsWorkloadsHasReplicas(t *testing.T) {
	green := list{`apps/v1 Deployment shop/green spec: {replicas: 1, template: {metadata: {labels: {app: db}}, spec: {containers: [{name: app}]}}}`}
	source := parse(t, join(component("db", "", ""), green, component("api", "args: [db]", crashed("exitCode: 1")))...)
	for _, p := range new(diagnosis.Finder).Report(source, nil, now).Problems {
		if p.GetCause() == "Stopped" {
			t.Errorf("got %v", p)
		}
	}
}

// The restarts of a pod do not show for how long it worked at first.
func TestThePodsAgeDoesNotDateADependent(t *testing.T) {
	crash := crashed("exitCode: 1")
	api := append(component("api", "args: [db]", crash)[:2], pod("api-1", "creationTimestamp: @30m,", onNode, crash))
	db := append(component("db", "", crash)[:2], pod("db-1", "creationTimestamp: @2m,", onNode, crash))
	expect(t, find(parse(t, join(db, api)...)), "FAILING CrashLoop deployments.apps/db … Its dependent api fails too.")

	problems := new(diagnosis.Finder).Report(parse(t, join(component("db", "", ""), api)...), nil, now).Problems
	if len(problems) != 1 || !problems[0].Undated {
		t.Errorf("the stopped database has the start of its dependent's pod: %v", problems)
	}
}

// Otherwise the failed requests would become the title of the incident while the database starts again.
func TestTheCauseKnowsItsEffectOnARouteWithAnotherProblem(t *testing.T) {
	web := append(component("web", "args: [db]", ready), ingress("web", 80), failedOrder("no DNS record"))
	source := parse(t, join(component("db", "", crashed("exitCode: 1")), web)...)
	source.measured = traffic("backend", samples(4, 1000)...)
	problems := new(diagnosis.Finder).Report(source, nil, now).Problems
	if len(problems) != 2 || len(problems[0].Effects) != 1 || len(problems[1].Effects) != 0 {
		t.Errorf("got %+v", problems)
	}
}

func TestADependentAwaitsTheStartOfItsDependency(t *testing.T) {
	const recent = `phase: Running, conditions: [{type: Ready, status: "False", lastTransitionTime: @1m}], containerStatuses: [{name: app, restartCount: 2,
		state: {waiting: {reason: CrashLoopBackOff}}, lastState: {terminated: {startedAt: @25s, finishedAt: @20s, exitCode: 1}}}]`
	api := component("api", "args: [db]", recent)
	for status, want := range map[string]bool{unready("@10s"): true, ready: false} {
		db := append(component("db", "", status)[:2], pod("db-1", young, onNode, status))
		problems := new(diagnosis.Finder).Report(parse(t, join(db, api)...), nil, now).Problems
		if len(problems) != 1 || problems[0].Tentative != want {
			t.Errorf("beside a database with the status %s, want one problem with Tentative=%v, got %v", status, want, problems)
		}
	}
}
