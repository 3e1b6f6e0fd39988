package migrate

import (
	"context"
	"strings"

	corev1 "k8s.io/api/core/v1"
)

// classifyVolumeProblems adds the reason to the problem in a local volume's placement. Below feature level 5, only the
// beginning of the text has the reason. The controller adds the cause when it next finds the problem.
func classifyVolumeProblems(ctx context.Context, c Cluster) error {
	reasons := map[string]string{ // No key is a prefix of another.
		"The move failed: ":                           "MoveFailed",
		"The promotion failed: ":                      "PromotionFailed",
		"The move is waiting: ":                       "MoveWaiting",
		"The promotion is waiting: ":                  "PromotionWaiting",
		"The deletion is waiting, ":                   "DeletionWaiting",
		"The volume cannot leave its cordoned node: ": "DrainBlocked",
		"Node ":                       "PrimaryNotReady",
		"The volume has no standby: ": "NoStandby",
		"The standby's node ":         "StandbyUnfit",
		"Automatic failover is off":   "FailoverOff",
	}
	classify := inJSON(func(placement fields) bool {
		if placement.has("reason") {
			return false
		}
		problem := placement.text("problem")
		for prefix, reason := range reasons {
			if strings.HasPrefix(problem, prefix) {
				placement.set("reason", reason)
				return true
			}
		}
		return false
	})
	return c.rewrite(ctx, "persistentvolumes", "", `"problem"`, inAnnotation[corev1.PersistentVolume]("muster.io/placement", classify))
}
