package prune

import (
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// IsStateless reports whether a manifest is enough to restore a deleted object of a kind. Only these kinds are deleted
// without a confirmation.
func IsStateless(kind schema.GroupKind) bool {
	var kinds []string
	switch kind.Group {
	case "admissionregistration.k8s.io", "autoscaling", "batch", "discovery.k8s.io", "policy", "rbac.authorization.k8s.io":
		return true
	case "":
		kinds = []string{
			"ConfigMap", "Endpoints", "LimitRange", "Pod", "PodTemplate", "ReplicationController", "ResourceQuota", "Secret",
			"Service", "ServiceAccount",
		}
	case "apps":
		kinds = []string{"DaemonSet", "Deployment", "ReplicaSet"}
	case "networking.k8s.io":
		kinds = []string{"Ingress", "NetworkPolicy"}
	case "gateway.networking.k8s.io":
		kinds = []string{"GRPCRoute", "HTTPRoute", "ReferenceGrant", "TCPRoute", "TLSRoute", "UDPRoute"}
	}
	return slices.Contains(kinds, kind.Kind)
}

// IsWorkload reports whether the objects of a kind keep an application running. A Job does not.
func IsWorkload(kind schema.GroupKind) bool {
	switch kind.String() {
	case "CronJob.batch", "DaemonSet.apps", "Deployment.apps", "Pod", "ReplicaSet.apps", "ReplicationController", "StatefulSet.apps":
		return true
	}
	return false
}

// Template returns the pods that an object runs, or nil.
func (o Object) Template() *corev1.PodTemplateSpec {
	switch o := o.Object.(type) {
	case *corev1.Pod:
		return &corev1.PodTemplateSpec{ObjectMeta: o.ObjectMeta, Spec: o.Spec}
	case *corev1.ReplicationController:
		return o.Spec.Template
	case *appsv1.ReplicaSet:
		return &o.Spec.Template
	case *appsv1.Deployment:
		return &o.Spec.Template
	case *appsv1.DaemonSet:
		return &o.Spec.Template
	case *appsv1.StatefulSet:
		return &o.Spec.Template
	case *batchv1.Job:
		return &o.Spec.Template
	case *batchv1.CronJob:
		return &o.Spec.JobTemplate.Spec.Template
	}
	return nil
}
