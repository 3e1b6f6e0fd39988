package pod

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/musterhq/muster/agent/pod/runstate"
	"github.com/musterhq/muster/agent/runtime"
)

func TestUpgradeNeitherRestartsNorResizesAContainerWithPodLevelLimits(t *testing.T) {
	pod := podOf(corev1.RestartPolicyAlways, nil, []string{"a"})
	pod.Spec.Resources = &corev1.ResourceRequirements{Limits: corev1.ResourceList{corev1.ResourceMemory: resource.MustParse("1Gi")}}
	pod.Spec.Containers[0].ResizePolicy = []corev1.ContainerResizePolicy{{ResourceName: corev1.ResourceMemory, RestartPolicy: corev1.RestartContainer}}
	old := one("a", 0, runtime.Running, 0)
	old.Requirements = "{}" // as release 324d21b stored it
	decision{pod: pod, there: []runtime.Container{old}, initialized: true}.check(t)
	p := decide(pod, runstate.State{Containers: []runtime.Container{old}}, nil, nil)
	if p.resizes() {
		t.Error("the plan reports a resize")
	}
	if len(p.resize) != 1 {
		t.Error("the plan does not store the pod's limits, so a later resize would ignore the resizePolicy")
	}
}
