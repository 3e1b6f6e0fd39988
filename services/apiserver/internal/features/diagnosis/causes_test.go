package diagnosis_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	backupv1 "github.com/musterhq/muster/proto/muster/backup/v1"
	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
	"github.com/musterhq/muster/services/apiserver/internal/features/diagnosis"
)

func withContainer(fields string) string {
	return onNode + "containers: [{name: app, " + fields + "}],"
}

func TestWorkThatHangs(t *testing.T) {
	twoContainers := func(other, ended string) list {
		status := `phase: Running, conditions: [{type: Ready, status: "False"}], containerStatuses: [
			{name: app, state: {terminated: {finishedAt: @` + ended + `}}}, {name: ` + other + `, ready: true, state: {running: {startedAt: @1h}}}]`
		return list{strings.Replace(jobPod("j", status), "[{name: app}]", "[{name: app}, {name: "+other+"}]", 1)}
	}
	probed := withContainer("startupProbe: {failureThreshold: 9999}")
	hooked := pod("web-1", "", withContainer("lifecycle: {postStart: {exec: {}}}"), waiting("ContainerCreating", ""))
	started := func(age string) string {
		return "v1 Event shop/web-1.1 involvedObject: {kind: Pod, name: web-1}, reason: Started, lastTimestamp: @" + age
	}
	stopping := func(readyReplicas int) list {
		return list{
			pod("web-1", "deletionTimestamp: @-58m, deletionGracePeriodSeconds: 3600,", withContainer("lifecycle: {preStop: {exec: {}}}"), unready("@1h")),
			fmt.Sprintf("apps/v1 Deployment shop/web status: {readyReplicas: %d}", readyReplicas),
		}
	}
	rules{
		"proxy holds a Job":   {twoContainers("sql-proxy", "2m"), list{"DEGRADED JobStuck jobs.batch/j [Pod/j-x] … container sql-proxy keeps running"}},
		"proxy is stopping":   {twoContainers("sql-proxy", "20s"), nil},
		"upload follows":      {twoContainers("upload", "2m"), nil},
		"startup probe":       {list{pod("web-1", "", probed, unready("@6m"))}, list{"FAILING SlowStart deployments.apps/web … does not pass its startup probe"}},
		"starts slowly":       {list{pod("web-1", "", probed, unready("@4m"))}, nil},
		"postStart hangs":     {list{hooked, started("2m")}, list{"FAILING HookFailed deployments.apps/web … has not returned"}},
		"postStart runs":      {list{strings.Replace(hooked, "meta: {", "meta: {creationTimestamp: @1m,", 1), started("50s")}, nil},
		"preStop blocks":      {stopping(0), list{"FAILING StuckTerminating deployments.apps/web … preStop hook"}},
		"preStop only drains": {stopping(1), nil},
	}.run(t)
}

func TestWrongUnits(t *testing.T) {
	limited := func(limit, status string) list {
		return list{pod("web-1", "creationTimestamp: @2m,", withContainer("resources: {limits: {"+limit+"}}"), status)}
	}
	startError := crashed("exitCode: 128, reason: StartError")
	rules{
		"millibytes":    {limited("memory: 512m", startError), list{"FAILING InvalidConfig … memory limit of container app is 512m, … thousandths … so little memory"}},
		"bytes":         {limited("memory: 512", crashed("exitCode: 137, reason: OOMKilled")), list{"FAILING InvalidConfig … only 512 bytes"}},
		"correct":       {limited("memory: 512Mi", startError), list{"FAILING CrashLoop"}},
		"small program": {limited("memory: 4Mi", crashed("exitCode: 1, reason: Error")), list{"FAILING CrashLoop"}},
		"storage":       {limited("ephemeral-storage: 100m", "phase: Failed, reason: Evicted"), list{"DEGRADED Evicted … ephemeral-storage limit of container app is 100m"}},
	}.run(t)
}

func TestProbeOfAThrottledContainer(t *testing.T) {
	const timeout = `Readiness probe failed: Get "http://10.0.0.1/": context deadline exceeded`
	for _, c := range []struct {
		failure string
		share   float64
		want    string
	}{
		{timeout, 0.9, "FAILING NotReady … while its CPU is throttled | … CPU limit of 10m throttled the container in 90%"},
		{timeout, 0.1, "FAILING NotReady … web is not ready |"},
		{"Readiness probe failed: HTTP probe failed with statuscode: 404", 0.9, "FAILING NotReady … web is not ready |"},
	} {
		web := pod("web-1", "", withContainer("readinessProbe: {}, resources: {limits: {cpu: 10m}}"), unready("@5m"))
		source := parse(t, web, event("Pod", "web-1", "Unhealthy", c.failure))
		source.throttled = c.share
		expect(t, new(diagnosis.Finder).Find(source, nil, now), c.want)
	}
}

func TestDiskPressureThatHasEnded(t *testing.T) {
	lingering := node("n1", nodeUp+`, {type: DiskPressure, status: "True", message: "less than 10% of the disk was free recently, so no new pods"}`)
	cleared := node("n1", nodeUp+`, {type: DiskPressure, status: "False", lastTransitionTime: @1m}`)
	evicted := func(name, age string) string {
		return pod(name, "", onNode, `phase: Failed, reason: Evicted, containerStatuses: [{name: app, state: {terminated: {exitCode: 137}}}],
			conditions: [{type: DisruptionTarget, status: "True", lastTransitionTime: @`+age+`}]`)
	}
	waits := pod("web-2", "", "", unschedulable("0/1 nodes are available: 1 node(s) had untolerated taint {node.kubernetes.io/disk-pressure: }."))
	rules{
		"condition lingers": {list{lingering, evicted("web-1", "2m")}, nil},
		"condition cleared": {list{cleared, evicted("web-1", "7m")}, nil},
		"evictions recur":   {list{lingering, evicted("web-1", "7m"), evicted("web-2", "1m")}, list{"DEGRADED Evicted"}},
		"a pod waits":       {list{lingering, waits}, list{"DEGRADED NodePressure nodes/n1 [Deployment/web Pod/web-2] | Node n1 was low on disk space"}},
	}.run(t)
}

func TestDiskPressureNamesTheVolumeThatHasFilledTheDisk(t *testing.T) {
	short := node("n1", nodeUp+`, {type: DiskPressure, status: "True", lastTransitionTime: @5m}`)
	overrun := func(node, age string) string {
		e := event("Node", node, "VolumeFillsDisk", "Pod shop/db is evicted.")
		return strings.NewReplacer("Event shop/", "Event default/", "@5s", age).Replace(e)
	}
	const general = "DEGRADED NodePressure nodes/n1 … It may evict pods and reject new pods."
	rules{
		"this shortage":       {list{short, overrun("n1", "@4m")}, list{general + " Pod shop/db is evicted. |"}},
		"an earlier shortage": {list{short, overrun("n1", "@30m")}, list{general + " |"}},
		"another node":        {list{short, overrun("n1.example", "@4m")}, list{general + " |"}},
	}.run(t)
}

func TestASingleDenialEnds(t *testing.T) {
	const policy = "networking.k8s.io/v1 NetworkPolicy shop/deny spec: {policyTypes: [Egress]}"
	denied := func(first string, count int) list {
		e := denialTo("10.96.0.10")
		e = strings.NewReplacer("@5m", first, "@5s", "@4m").Replace(e)
		return list{policy, site()[0], fmt.Sprintf("%s, count: %d", e, count)}
	}
	rules{
		"one probe":       {denied("@4m", 1), nil},
		"separate probes": {denied("@40m", 2), nil},
		"a client":        {denied("@7m", 2), list{"DEGRADED NetworkPolicyDenies"}},
	}.run(t)
}

func TestAnInterruptedBackupIsTentativeUntilItsFirstRetry(t *testing.T) {
	const interrupted = "the last backup was interrupted: server a stopped or lost contact with the other servers"
	for retry, want := range map[time.Duration]bool{4 * time.Minute: true, 9 * time.Minute: false} {
		place := &backupv1.Place{Name: "s3://b", Problem: interrupted, Next: timestamppb.New(now.Add(retry))}
		state := &viewv1.GetControlPlaneResponse{Backups: &backupv1.GetStatusResponse{Places: []*backupv1.Place{place}}}
		if found := new(diagnosis.Finder).Report(parse(t), state, now).Problems; len(found) != 1 || found[0].Tentative != want {
			t.Errorf("retry in %s: got %v", retry, found)
		}
	}
}
