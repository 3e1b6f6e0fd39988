package replicaset

import (
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/musterhq/muster/internal/model/rollout"
	"github.com/musterhq/muster/sdk/controller"
	"github.com/musterhq/muster/sdk/informer"
	"github.com/musterhq/muster/services/controllermanager/internal/toleration"
)

// eligibility decides which pods may get a replacement while they may still be running. Every
// rule is an allowlist: what the controller does not know is not eligible.
type eligibility struct {
	deployments *informer.Informer[*appsv1.Deployment]
	claims      *informer.Informer[*corev1.PersistentVolumeClaim]
	volumes     *informer.Informer[*corev1.PersistentVolume]
}

func newEligibility(caches *controller.Caches) eligibility {
	return eligibility{
		deployments: controller.Cache[*appsv1.Deployment](caches),
		claims:      controller.Cache[*corev1.PersistentVolumeClaim](caches),
		volumes:     controller.Cache[*corev1.PersistentVolume](caches),
	}
}

// allows reports whether fast failover applies to a pod of the set. It checks the pod and not only
// the template, because webhooks add volumes and tolerations.
func (e eligibility) allows(rs *appsv1.ReplicaSet, pod *corev1.Pod) bool {
	if state := rollout.StateOf(rs); state != nil && state.Phase == rollout.RolledBack {
		return false // A rejected revision gets no more pods.
	}
	template := &rs.Spec.Template.Spec
	return template.NodeName == "" && pod.Spec.SchedulingGroup == nil &&
		hasDefaultToleration(template, &pod.Spec) && !usesHost(&pod.Spec) && e.allowsSurge(rs) &&
		!slices.ContainsFunc(pod.Spec.Volumes, func(v corev1.Volume) bool { return !e.portable(pod.Namespace, &v) })
}

// hasDefaultToleration reports that no user chose how long the pod stays on an unreachable node.
func hasDefaultToleration(template, pod *corev1.PodSpec) bool {
	i := toleration.Unreachable(pod.Tolerations)
	return i >= 0 && toleration.Unreachable(template.Tolerations) < 0 && toleration.IsDefault(pod.Tolerations[i])
}

// usesHost reports whether the pod shares a namespace with its node, or clients reach it at the
// node's address.
func usesHost(pod *corev1.PodSpec) bool {
	return pod.HostNetwork || pod.HostPID || pod.HostIPC ||
		slices.ContainsFunc(slices.Concat(pod.InitContainers, pod.Containers), func(c corev1.Container) bool {
			return slices.ContainsFunc(c.Ports, func(p corev1.ContainerPort) bool { return p.HostPort != 0 })
		})
}

// allowsSurge reports whether more pods than spec.replicas may run. A set without a controller
// has no upper limit: it replaces every deleted pod while that pod is still running.
func (e eligibility) allowsSurge(rs *appsv1.ReplicaSet) bool {
	if metav1.GetControllerOfNoCopy(rs) == nil {
		return true
	}
	d := e.deploymentOf(rs)
	if d == nil || d.Spec.Strategy.RollingUpdate == nil {
		return false
	}
	surge, err := intstr.GetScaledValueFromIntOrPercent(d.Spec.Strategy.RollingUpdate.MaxSurge, 1, true)
	return err == nil && surge > 0
}

// deploymentOf returns the Deployment that controls a set, or nil.
func (e eligibility) deploymentOf(rs *appsv1.ReplicaSet) *appsv1.Deployment {
	owner := metav1.GetControllerOfNoCopy(rs)
	if owner == nil {
		return nil
	}
	d, ok := e.deployments.Get(rs.Namespace, owner.Name)
	if !ok || d.UID != owner.UID {
		return nil
	}
	return d
}

// portable reports whether a pod on another node sees the same data in the volume, and may use
// the volume at the same time.
func (e eligibility) portable(namespace string, v *corev1.Volume) bool {
	if v.PersistentVolumeClaim == nil {
		return v.ConfigMap != nil || v.Secret != nil || v.DownwardAPI != nil || v.Projected != nil || v.Image != nil || v.NFS != nil
	}
	claim, ok := e.claims.Get(namespace, v.PersistentVolumeClaim.ClaimName)
	if !ok || claim.DeletionTimestamp != nil { // No new pod can use a deleted PVC.
		return false
	}
	if !slices.Contains(claim.Spec.AccessModes, corev1.ReadWriteMany) && !slices.Contains(claim.Spec.AccessModes, corev1.ReadOnlyMany) {
		return false
	}
	// A hostPath or local PersistentVolume can declare any access mode.
	volume, ok := e.volumes.Get("", claim.Spec.VolumeName)
	return ok && volume.Spec.NFS != nil && volume.Spec.NodeAffinity == nil
}
