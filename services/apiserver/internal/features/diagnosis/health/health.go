// Package health reduces an object's status to a Health and a word. It looks only at the object itself. Only
// the rules for crash loops depend on the time.
package health

import (
	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"

	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

const (
	none        = viewv1.Health_HEALTH_UNSPECIFIED
	inactive    = viewv1.Health_HEALTH_INACTIVE
	healthy     = viewv1.Health_HEALTH_HEALTHY
	progressing = viewv1.Health_HEALTH_PROGRESSING
	degraded    = viewv1.Health_HEALTH_DEGRADED
	failing     = viewv1.Health_HEALTH_FAILING
)

// Unhealthy reports whether h is degraded or failing.
func Unhealthy(h viewv1.Health) bool { return h >= degraded }

// Of returns an object's health and its status word, which is empty if the object has no condition.
func Of(obj registry.Object) (viewv1.Health, string) {
	if obj.GetDeletionTimestamp() != nil {
		return progressing, "Terminating"
	}
	switch o := obj.(type) {
	case *corev1.Pod:
		return ofPod(o)
	case *corev1.Node:
		return ofNode(o)
	case *appsv1.Deployment:
		return ofDeployment(o)
	case *appsv1.StatefulSet:
		return ofStatefulSet(o)
	case *appsv1.DaemonSet:
		return ofDaemonSet(o)
	case *appsv1.ReplicaSet:
		return ofReplicaSet(o)
	case *batchv1.Job:
		return ofJob(o)
	case *batchv1.CronJob:
		return ofCronJob(o)
	case *corev1.PersistentVolumeClaim:
		return ofPhase(string(o.Status.Phase))
	case *corev1.PersistentVolume:
		return ofPhase(string(o.Status.Phase))
	case *corev1.Namespace:
		return ofPhase(string(o.Status.Phase))
	case *corev1.Service:
		if o.Spec.Type != corev1.ServiceTypeLoadBalancer {
			return none, "" // Whether it works depends on its endpoints.
		}
		return ofAddresses(len(o.Status.LoadBalancer.Ingress))
	case *networkingv1.Ingress:
		return ofAddresses(len(o.Status.LoadBalancer.Ingress))
	case registry.Unstructured:
		return ofCustom(o)
	}
	return ofConditions(conditionsOf(obj))
}

func ofNode(node *corev1.Node) (viewv1.Health, string) {
	all := conditionsOf(node)
	ready, ok := all["Ready"]
	switch {
	case !ok:
		return progressing, "Joining"
	case ready.status != "True":
		return failing, "NotReady"
	case all["DiskFailed"].status == "True":
		return failing, "DiskFailed"
	}
	problems := []string{
		"NetworkUnavailable", "DiskPressure", "MemoryPressure", "PIDPressure",
		"PodNetworkProblem", "HostProblem", "AgentFailed", "DiskLow", "PodNetworkUnencrypted",
	}
	for _, bad := range problems {
		if all[bad].status == "True" {
			return degraded, bad
		}
	}
	if node.Spec.Unschedulable {
		return inactive, "Cordoned"
	}
	return healthy, "Ready"
}

func ofPhase(phase string) (viewv1.Health, string) {
	switch phase {
	case "Bound", "Available", "Active":
		return healthy, phase
	case "Released":
		return inactive, phase
	case "Lost", "Failed":
		return failing, phase
	}
	return degraded, "Pending"
}

func ofAddresses(n int) (viewv1.Health, string) {
	if n == 0 {
		return degraded, "NoAddress"
	}
	return healthy, "Exposed"
}
