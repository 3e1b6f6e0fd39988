package diagnosis_test

import (
	"fmt"
	"strings"
	"testing"
)

func TestPodsThatANodeRejects(t *testing.T) {
	set := func(replicas int) string {
		return fmt.Sprintf("apps/v1 ReplicaSet shop/web-h spec: {replicas: %d}", replicas)
	}
	const status = `phase: Failed, reason: SysctlForbidden, message: "Pod was rejected: forbidden sysctl"`
	rejected := pod("web-1", "creationTimestamp: @1s,", "nodeName: n1,", status)
	unseen := pod("web-2", "creationTimestamp: @0s,", "nodeName: n1,", "phase: Pending")
	admitted := pod("web-3", "creationTimestamp: @0s,", "nodeName: n2,", waiting("ContainerCreating", ""))
	const ofDaemonSet = `v1 Pod shop/agent-1 meta: {ownerReferences: [{apiVersion: apps/v1, kind: DaemonSet, name: agent, controller: true}]},
		spec: {nodeName: n1}, status: {` + status + `}`
	const deployment = `apps/v1 Deployment shop/web meta: {annotations: {deployment.kubernetes.io/revision: "2"}}, spec: {}`
	revision := func(number int) string {
		return fmt.Sprintf(`apps/v1 ReplicaSet shop/web-h meta: {annotations: {deployment.kubernetes.io/revision: "%d"},
			ownerReferences: [{apiVersion: apps/v1, kind: Deployment, name: web, controller: true}]}, spec: {replicas: 1}`, number)
	}
	for name, c := range map[string]struct {
		objects list
		want    bool
	}{
		"immediately":               {list{set(1), rejected}, true},
		"during the next attempt":   {list{set(1), rejected, unseen}, true},
		"another node admits a pod": {list{set(1), rejected, admitted}, false},
		"a replica is missing":      {list{set(2), rejected, admitted}, true},
		"no replicas":               {list{set(0), rejected}, false},
		"the current revision":      {list{deployment, revision(2), rejected}, true},
		"an earlier revision":       {list{deployment, revision(1), rejected}, false},
		"long ago":                  {list{set(1), pod("web-1", "creationTimestamp: @11m,", "nodeName: n1,", status)}, false},
		"DaemonSet":                 {list{ofDaemonSet}, true},
	} {
		found := fmt.Sprint(find(parse(t, c.objects...)))
		if got := strings.Contains(found, "Node n1 reports: Pod was rejected: forbidden sysctl"); got != c.want {
			t.Errorf("%s: got %s", name, found)
		}
	}
}

func TestPodSecurityIsReportedImmediately(t *testing.T) {
	found := find(parse(t, `apps/v1 Deployment shop/web spec: {}, status: {conditions: [{type: ReplicaFailure, status: "True", reason: FailedCreate,
		lastTransitionTime: @1s, message: 'pods "web-1" is forbidden: violates PodSecurity "baseline:latest": forbidden sysctls'}]}`))
	expect(t, found, "FAILING PodsRejected … forbidden sysctls")
}
