package podstate_test

import (
	"fmt"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"github.com/musterhq/muster/internal/model/podstate"
)

func parse(t *testing.T, text string) *corev1.Pod {
	t.Helper()
	pod := &corev1.Pod{}
	if err := yaml.UnmarshalStrict([]byte(text), pod); err != nil {
		t.Fatal(err)
	}
	return pod
}

func waiting(reason string) string {
	return "status: {containerStatuses: [{name: a, state: {waiting: {reason: " + reason + "}}}]}"
}

func TestFailureOf(t *testing.T) {
	const killed = "[{name: a, state: {terminated: {exitCode: 143}}}]"
	for _, tt := range []struct {
		name, pod, want string
		ran             bool
	}{
		{"starting", waiting("ContainerCreating"), "", false},
		{"sleeping", `status: {conditions: [{type: muster.io/Sleeping, status: "True"}],
  containerStatuses: [{name: a, state: {waiting: {reason: Sleeping}}}]}`, "", true},
		{"gated", `status: {conditions: [{type: PodScheduled, status: "False", reason: SchedulingGated}]}`, "", false},
		{"unschedulable", `status: {conditions: [{type: PodScheduled, status: "False"}]}`, "Unschedulable Unschedulable", false},
		{"unreadable image", waiting("ImageInspectError"), "ImagePull ImageInspectError a persistent", false},
		{"cannot be created", waiting("CreateContainerError"), "Config CreateContainerError a persistent", false},
		{"unknown reason", waiting("PostStartHookError"), "Other PostStartHookError a persistent", false},
		{"one exit", "status: {containerStatuses: " + killed + "}", "Crash Error a", true},
		{"out of memory", `status: {containerStatuses: [{name: a, state: {waiting: {reason: CrashLoopBackOff}},
  lastState: {terminated: {exitCode: 137, reason: OOMKilled}}}]}`, "OutOfMemory CrashLoopBackOff a persistent", true},
		{"terminating", "{metadata: {deletionTimestamp: '2026-01-01T00:00:00Z'}, status: {containerStatuses: " + killed + "}}", "", true},
		{"evicted", "status: {phase: Failed, reason: Evicted, containerStatuses: " + killed + "}", "Other Evicted", true},
		{"stale status", `status: {conditions: [{type: Ready, status: "False", reason: NodeNotReady}], containerStatuses: ` + killed + "}",
			"NodeNotReady NodeNotReady", true},
		{"stopped sidecar", `{spec: {initContainers: [{name: a, restartPolicy: Always}]}, status: {phase: Failed,
  containerStatuses: [{name: b, state: {terminated: {exitCode: 1}}}], initContainerStatuses: ` + killed + "}}", "Crash Error b", true},
	} {
		pod, got := parse(t, tt.pod), ""
		f := podstate.FailureOf(pod)
		if f.Cause != "" {
			got = fmt.Sprintf("%s %s", f.Cause, f.Reason)
		}
		if f.Container != nil {
			got += " " + f.Container.Name
		}
		if f.Persistent() {
			got += " persistent"
		}
		if got != tt.want || podstate.EverRan(pod) != tt.ran {
			t.Errorf("%s: failure %q, ever ran %t; want %q, %t", tt.name, got, podstate.EverRan(pod), tt.want, tt.ran)
		}
	}
}

func TestNodeLost(t *testing.T) {
	for conditions, want := range map[string]bool{
		`{type: Ready, status: "False", reason: NodeNotReady}`:       true,
		`{type: Ready, status: "False", reason: ContainersNotReady}`: false,
		`{type: PodScheduled, status: "True"}`:                       true,
		`{type: PodScheduled, status: "False"}`:                      false,
	} {
		if got := podstate.NodeLost(parse(t, "status: {conditions: ["+conditions+"]}")); got != want {
			t.Errorf("%s: lost is %t", conditions, got)
		}
	}
}
