// Package workload names the top controller of a pod, by which metrics and logs are grouped. It reads only the
// pod, because agents cannot read ReplicaSets and Jobs, and because those may be deleted before their pods.
package workload

import (
	"strconv"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// The labels that identify a pod's workload in the metrics history.
const (
	NameLabel = "workload"
	KindLabel = "workload_kind"
)

const (
	// argoHashLabel is Argo Rollouts' equivalent of pod-template-hash.
	argoHashLabel = "rollouts-pod-template-hash"
	// maxJobAge is how long after its scheduled time a CronJob's Job is assumed to create pods.
	maxJobAge = 366 * 24 * time.Hour
)

// Of returns the kind and name of a pod's top controller: the Deployment rather than its ReplicaSet, and the
// CronJob rather than its Job. A pod without a controller is its own workload, of kind Pod.
//
// The author of a pod controls the result, so it must not be used to authorize anything.
func Of(pod metav1.Object) (kind, name string) {
	owner := metav1.GetControllerOfNoCopy(pod)
	if owner == nil || owner.Kind == "Node" {
		return "Pod", pod.GetName()
	}
	parent, suffix, _ := strings.CutLast(owner.Name, "-")
	if parent == "" || suffix == "" {
		return owner.Kind, owner.Name
	}
	switch {
	case owner.Kind == "ReplicaSet" && suffix == pod.GetLabels()[appsv1.DefaultDeploymentUniqueLabelKey]:
		return "Deployment", parent
	case owner.Kind == "ReplicaSet" && suffix == pod.GetLabels()[argoHashLabel]:
		return "Rollout", parent
	case owner.Kind == "Job" && isSchedule(suffix, pod.GetCreationTimestamp().Time):
		return "CronJob", parent
	}
	return owner.Kind, owner.Name
}

// isSchedule reports whether a Job's name ends as a CronJob ends it: in the scheduled time, in minutes since
// 1970. The comparison with the pod's creation excludes other numbers, such as dates.
func isSchedule(suffix string, created time.Time) bool {
	minutes, err := strconv.ParseUint(suffix, 10, 32)
	if err != nil {
		return false
	}
	age := created.Sub(time.Unix(int64(minutes)*60, 0))
	return age > -time.Hour && age < maxJobAge
}
