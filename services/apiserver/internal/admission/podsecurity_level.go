package admission

import (
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	psaapi "k8s.io/pod-security-admission/api"

	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

// BeyondBaseline describes how a pod or a pod template exceeds the Pod Security level baseline, or returns "".
func BeyondBaseline(meta *metav1.ObjectMeta, spec *corev1.PodSpec) (string, error) {
	result, err := evaluateSecurity(psaapi.LevelVersion{Level: psaapi.LevelBaseline, Version: psaapi.LatestVersion()}, meta, spec)
	if err != nil || result.Allowed {
		return "", err
	}
	return result.ForbiddenDetail(), nil
}

// TemplateOf returns an object's pod template, a pod's own metadata and spec, or nil. The result must not be modified.
func TemplateOf(k *registry.Kind, obj registry.Object) *corev1.PodTemplateSpec {
	if pod, ok := obj.(*corev1.Pod); ok {
		return &corev1.PodTemplateSpec{ObjectMeta: pod.ObjectMeta, Spec: pod.Spec}
	}
	if obj == nil || k.Template == nil {
		return nil
	}
	return k.Template(obj)
}
