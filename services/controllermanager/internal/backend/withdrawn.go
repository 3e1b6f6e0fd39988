package backend

import (
	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/internal/model/podstate"
)

// Withdrawn reports whether a rollout gives no traffic to the pods of one ReplicaSet, given all ReplicaSets of its
// Deployment.
func Withdrawn(set types.UID, sets []*appsv1.ReplicaSet) bool {
	return podstate.RolesOf(sets)[set].Withdrawn()
}
