package diagnosis_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/services/apiserver/internal/features/diagnosis"
)

func TestAStoppedComposeServiceIsNoProblem(t *testing.T) {
	const stopped = `meta: {annotations: {muster-compose/stopped: "{}"}}, `
	const template = "template: {metadata: {labels: {app: web}}}"
	for _, workload := range (list{
		"apps/v1 Deployment shop/web " + stopped + "spec: {replicas: 0, " + template + "}",
		"apps/v1 DaemonSet shop/web " + stopped + "spec: {" + template + "}",
		"batch/v1 Job shop/web " + stopped + "spec: {" + template + `}, status: {conditions: [{type: Failed, status: "True"}]}`,
	}) {
		report := func(object string) diagnosis.Report {
			source := parse(t, append(site()[1:], object)...)
			source.measured = traffic("no_endpoint", [2]int{9, 9}, [2]int{9, 9})
			return new(diagnosis.Finder).Report(source, nil, now)
		}
		if got := report(workload); len(got.Problems)+len(got.Unrecovered) > 0 {
			t.Errorf("%s: got %+v", workload, got)
		}
		started := strings.NewReplacer(stopped, "", "replicas: 0", "replicas: 1").Replace(workload)
		if got := report(started); len(got.Problems) == 0 {
			t.Errorf("%s: no problem without the annotation", workload)
		}
	}
}

func TestTheServiceOfAStoppedReplicaIsNoProblem(t *testing.T) {
	const workload = `apps/v1 Deployment shop/web meta: {annotations: {muster-compose/stopped: "{}"}},
		spec: {replicas: 0, template: {metadata: {labels: {app: web}}}}`
	source := parse(t, workload, service("web", `app: web, muster.io/replica: "2"`), ingress("web", 80))
	source.measured = traffic("no_endpoint", [2]int{9, 9}, [2]int{9, 9})
	expect(t, find(source))
}

func TestOneOffsSendNoAlert(t *testing.T) {
	const labels = `labels: {com.docker.compose.oneoff: "True", `
	oneOff := func(jobStatus, podStatus string) list {
		return list{
			"batch/v1 Job shop/run meta: {" + labels + "}}, status: {" + jobStatus + "}",
			strings.Replace(jobPod("run", podStatus), "labels: {", labels, 1),
		}
	}
	alerting{
		"has failed":   {oneOff(`conditions: [{type: Failed, status: "True"}]`, "phase: Failed"), "nothing"},
		"cannot start": {oneOff("active: 1", waiting("ImagePullBackOff", "not found")), "tentative"},
	}.run(t)
}

func TestAComposeServiceThatWasNeverStarted(t *testing.T) {
	published := `v1 Service shop/web meta: {labels: {app.kubernetes.io/managed-by: muster-compose}},
		spec: {selector: {app: web, pod-template-hash: h}, ports: [{port: 80}]}`
	source := parse(t, published, ingress("web", 80), pod("db-1", "", onNode, ready))
	expect(t, find(source), "FAILING NoMatchingPods … The Compose service has not been started.")
}

const dockerRestarts = `annotations: {muster.io/container-options: '{"app": {"restart": {}}}'},`

func TestContainersWithDockersBehaviour(t *testing.T) {
	ended := func(exit string) list {
		return list{pod("web-1", dockerRestarts, onNode,
			"phase: Running, containerStatuses: [{name: app, restartCount: 3, state: {terminated: {startedAt: @3m, finishedAt: @2m, "+exit+"}}}]")}
	}
	device := finding.Finding{Code: finding.MissingDevice, Args: finding.Args{Container: "app", Key: "/dev/dri"}}
	rules{
		"has failed":       {ended("exitCode: 3"), list{"FAILING Stopped … code 3 after 1m0s. Its restart policy keeps it stopped."}},
		"is out of memory": {ended("exitCode: 137, reason: OOMKilled"), list{"FAILING OutOfMemory … keeps it stopped."}},
		"was stopped":      {ended("exitCode: 137, reason: " + dockercompat.ReasonStopped), nil},
		"was restarted":    {list{pod("web-1", "", onNode, restarted("@3s", "exitCode: 137, reason: "+dockercompat.ReasonStopped))}, nil},
		"lacks a device": {
			list{pod("web-1", "", onNode, waiting("CreateContainerConfigError", reworded)), eventWith("Pod", "web-1", "Failed", device)},
			list{"FAILING MissingDevice … node n1 has no device /dev/dri."}},
	}.run(t)
}

func TestCrashesWithoutABackoffAlert(t *testing.T) {
	restartedAt := func(started, exited string) list {
		status := strings.NewReplacer("@305s", started, "@5m", exited).Replace(restarted(exited, "exitCode: 1"))
		return list{pod("web-1", dockerRestarts, onNode, status)}
	}
	worker := strings.Replace(restartedAt("@30s", "@10s")[0], "exitCode: 1", "exitCode: 0", 1)
	alerting{
		"exits by design":       {list{worker}, "nothing"},
		"runs again":            {restartedAt("@30s", "@10s"), "alert"},
		"outlives its last run": {restartedAt("@50s", "@30s"), "tentative"},
	}.run(t)
}

func TestAContainerThatWasStoppedInASharedPod(t *testing.T) {
	managed := strings.Replace(service("web", "app: web"), "spec:", "meta: {labels: {app.kubernetes.io/managed-by: muster-compose}}, spec:", 1)
	stopped := "containerStatuses: [{name: other, state: {terminated: {exitCode: 137, reason: " + dockercompat.ReasonStopped + "}}}, "
	status := strings.Replace(running("@1h"), "containerStatuses: [", stopped, 1)
	source := parse(t, managed, ingress("web", 80), pod("web-1", "", onNode, status))
	source.listeners = map[string][]string{"web-1": nil}
	source.measured = traffic("unreachable", [2]int{9, 9}, [2]int{9, 9})
	expect(t, find(source))
	source.measured = traffic("backend", [2]int{9, 9}, [2]int{9, 9})
	expect(t, find(source), "FAILING RouteErrors")
}

// composeService returns the Deployment of a service with the container app, and the Deployment of its dependent.
func composeService(annotation, condition string) list {
	const meta = `meta: {labels: {app.kubernetes.io/part-of: blog}, annotations: {%s muster-compose/services: '[%s]'}},
		status: {replicas: 1, updatedReplicas: 1, readyReplicas: 1, availableReplicas: 1}`
	dependent := `{"name": "web", "dependsOn": [{"Service": "my_db", "Condition": "` + condition + `"}]}`
	return list{
		"apps/v1 Deployment shop/db " + fmt.Sprintf(meta, annotation, `{"name": "my_db", "container": "app"}`),
		"apps/v1 Deployment shop/web " + fmt.Sprintf(meta, "", dependent),
	}
}

func composePod(meta, spec, status string) string {
	const labels = "labels: {app.kubernetes.io/managed-by: muster-compose, app.kubernetes.io/part-of: blog, "
	return strings.Replace(pod("db-1", meta, onNode+spec, status), "labels: {", labels, 1)
}

func TestAServerThatExitsWithCode0(t *testing.T) {
	const kept = `annotations: {muster.io/keep-completed: "true"},`
	const exit = ", containerStatuses: [{name: app, state: {terminated: {startedAt: @2m, finishedAt: @1m}}}]"
	exited := composePod(kept, "containers: [{name: app, restartPolicy: OnFailure}],", "phase: Succeeded"+exit)
	shared := composePod(kept, "containers: [{name: vpn}, {name: app, restartPolicy: OnFailure}],", ready+exit)
	again := strings.NewReplacer("@305s", "@30s", "@5m", "@10s").Replace(restarted("@10s", "exitCode: 0"))
	recycled := composePod(dockerRestarts, "containers: [{name: app}],", again)
	server := composeService("", "service_healthy")
	updating := strings.Replace(server[0], "{replicas: 1", "{replicas: 2", 1)
	stopped := list{"FAILING Stopped deployments.apps/db … my_db has stopped … | muster compose -p blog -n shop start my_db"}
	rules{
		"stays stopped":     {list{server[0], server[1], exited}, stopped},
		"in a shared pod":   {list{server[0], server[1], shared}, stopped},
		"is being replaced": {list{updating, server[1], exited}, nil},
		"was stopped":       {append(composeService(`muster-compose/stopped: "{}",`, "service_healthy"), exited), nil},
		"is a task":         {append(composeService("", "service_started"), exited), nil},
		"keeps exiting":     {list{server[0], server[1], recycled}, list{"FAILING CrashLoop … db keeps exiting"}},
		"is a worker":       {list{server[0], recycled}, nil},
	}.run(t)
}
