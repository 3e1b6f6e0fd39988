package diagnosis_test

import (
	"fmt"
	"testing"
)

func TestFailedRollouts(t *testing.T) {
	failed := func(kind, reason string, generation int, status string) string {
		return fmt.Sprintf(`apps/v1 %s shop/web meta: {generation: %d, annotations: {muster.io/rollout: rolling}}, status: {observedGeneration: 2, %s, conditions: [
			{type: Progressing, status: "False"}, {type: Stalled, status: "True", reason: %s, message: "A check failed.", lastTransitionTime: @1m}]}`, kind, generation, status, reason)
	}
	rules{
		"rolled back": {list{failed("Deployment", "RolledBack", 2, "readyReplicas: 1")},
			list{"DEGRADED RolloutRolledBack deployments.apps/web [] | The rollout of web was rolled back | A check failed. | muster rollout status deployment/web -n shop"}},
		"new template": {list{failed("Deployment", "RolledBack", 3, "readyReplicas: 1")}, nil},
		"DaemonSet":    {list{failed("DaemonSet", "RolloutRolledBack", 2, "numberReady: 1, desiredNumberScheduled: 1")}, list{"DEGRADED RolloutRolledBack daemonsets.apps/web"}},
		"halted":       {list{failed("StatefulSet", "RolloutHalted", 2, "replicas: 1")}, list{"FAILING RolloutHalted statefulsets.apps/web"}},
		"halted by a crash": {list{failed("Deployment", "Halted", 2, "replicas: 1"), pod("web-1", "", onNode, crashed("exitCode: 1"))},
			list{"FAILING CrashLoop deployments.apps/web … The rollout has halted."}},
	}.run(t)
}
