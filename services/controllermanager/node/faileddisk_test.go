package node_test

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/nodefault"
	"github.com/musterhq/muster/services/controllermanager/node"
)

func TestFailedDiskTaintsOnce(t *testing.T) {
	n := &corev1.Node{}
	n.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}}
	for _, kind := range []corev1.NodeConditionType{nodefault.DiskFailed, corev1.NodeDiskPressure} {
		n.Status.Conditions = append(n.Status.Conditions, corev1.NodeCondition{Type: kind, Status: corev1.ConditionTrue})
		if got := node.Taints(n, time.Now()); len(got) != 1 || got[0].ToString() != corev1.TaintNodeDiskPressure+":NoSchedule" {
			t.Errorf("with %s: taints %v", kind, got)
		}
	}
}

func TestOnlyReplaceablePodsThatCannotStartAreStranded(t *testing.T) {
	failed := time.Now()
	container := func(state corev1.ContainerState) func(*corev1.Pod) {
		return func(p *corev1.Pod) {
			p.Status = corev1.PodStatus{Phase: corev1.PodRunning, ContainerStatuses: []corev1.ContainerStatus{{State: state}}}
		}
	}
	claim := corev1.Volume{PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{}}
	for name, test := range map[string]struct {
		change func(*corev1.Pod)
		want   bool
	}{
		"pending":        {func(*corev1.Pod) {}, true},
		"exited":         {container(corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{}}), true},
		"running":        {container(corev1.ContainerState{Running: &corev1.ContainerStateRunning{}}), false},
		"no controller":  {func(p *corev1.Pod) { p.OwnerReferences = nil }, false},
		"DaemonSet":      {func(p *corev1.Pod) { p.OwnerReferences[0].Kind = "DaemonSet" }, false},
		"volume":         {func(p *corev1.Pod) { p.Spec.Volumes = []corev1.Volume{claim} }, false},
		"toleration":     {func(p *corev1.Pod) { p.Spec.Tolerations = []corev1.Toleration{{Operator: corev1.TolerationOpExists}} }, false},
		"names its node": {func(p *corev1.Pod) { p.CreationTimestamp = metav1.NewTime(failed.Add(time.Minute)) }, false},
	} {
		pod := &corev1.Pod{Status: corev1.PodStatus{Phase: corev1.PodPending}}
		pod.OwnerReferences = []metav1.OwnerReference{{Kind: "ReplicaSet", Controller: new(true)}}
		test.change(pod)
		if at, got := node.StrandedAt(pod, failed); got != test.want || at.Sub(failed) != 30*time.Second {
			t.Errorf("%s: stranded is %t after %v", name, got, at.Sub(failed))
		}
	}
}
