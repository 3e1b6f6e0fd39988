package readiness

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"
)

func TestPodProblem(t *testing.T) {
	for text, want := range map[string]problem{
		"phase: Succeeded": {},
		"{phase: Failed, reason: Evicted, message: low on memory}": {key: "Evicted", text: "Evicted: low on memory"},
		"conditions: [{type: PodScheduled, status: 'False', reason: SchedulingGated, message: gates}]": {
			key: "SchedulingGated", text: "not scheduled yet: gates"},
		"{phase: Running, containerStatuses: [{name: a, ready: true, state: {waiting: {reason: Sleeping}}}]}":          {},
		"conditions: [{type: PodScheduled, status: 'False', reason: Unschedulable, message: 0/2 nodes are available}]": {key: "unschedulable", text: "unschedulable: 0/2 nodes are available"},
		"containerStatuses: [{name: a, image: 'b:1', state: {waiting: {reason: ImagePullBackOff, message: not found}}}]": {
			key: "image b:1", text: "container a cannot pull its image: ImagePullBackOff: not found"},
		"containerStatuses: [{name: a, image: 'b:1', state: {waiting: {reason: ErrImagePull}}}]": {key: "image b:1", text: "container a cannot pull its image: ErrImagePull: b:1"},
		"containerStatuses: [{name: a, state: {waiting: {reason: CreateContainerConfigError, message: 'configmap \"c\" not found'}}}]": {
			key: "aCreateContainerConfigError", text: `container a: CreateContainerConfigError: configmap "c" not found`},
		"containerStatuses: [{name: a, restartCount: 3, state: {waiting: {reason: CrashLoopBackOff}}, lastState: {terminated: {exitCode: 137, reason: OOMKilled}}}]": {
			key: "container a exited repeatedly with code 137 (OOMKilled)", text: "container a exited repeatedly with code 137 (OOMKilled)", log: "a", previous: true},
		"containerStatuses: [{name: a, state: {terminated: {exitCode: 1, reason: Error}}}]": {
			key: "container a exited with code 1", text: "container a exited with code 1", log: "a"},
		"{phase: Running, conditions: [{type: Ready, status: 'False'}], containerStatuses: [{name: a, state: {running: {}}}]}": {key: "not ready"},
		"{phase: Pending, containerStatuses: [{name: a, state: {waiting: {reason: ContainerCreating}}}]}":                      {key: "starting"},
	} {
		pod := &corev1.Pod{}
		if err := yaml.Unmarshal([]byte(text), &pod.Status); err != nil {
			t.Fatal(err)
		}
		if got := podProblem(pod); got != want {
			t.Errorf("%s\nis  %+v\nwant %+v", text, got, want)
		}
	}
}
