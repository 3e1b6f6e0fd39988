package restartonchange

import (
	"testing"

	appsv1 "k8s.io/api/apps/v1"
)

// A rollout can wait for minReadySeconds before it replaces its first pod. A restart that waited for the same
// instant would delete a second pod.
func TestRolloutIsInProgressBeforeItsFirstPod(t *testing.T) {
	for updated, want := range map[int32]bool{0: true, 2: false} {
		for _, w := range []*workload{
			ofDeployment(&appsv1.Deployment{Status: appsv1.DeploymentStatus{Replicas: 2, UpdatedReplicas: updated}}, nil),
			ofDaemonSet(&appsv1.DaemonSet{Status: appsv1.DaemonSetStatus{CurrentNumberScheduled: 2, UpdatedNumberScheduled: updated}}),
			ofStatefulSet(&appsv1.StatefulSet{Status: appsv1.StatefulSetStatus{Replicas: 2, UpdatedReplicas: updated}}),
		} {
			if w.rolling != want {
				t.Errorf("%s with %d updated pods: rolling is %t", w.kind, updated, w.rolling)
			}
		}
	}
}
