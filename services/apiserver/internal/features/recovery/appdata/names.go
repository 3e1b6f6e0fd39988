package appdata

import (
	"cmp"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/application"
	"github.com/musterhq/muster/internal/model/composemeta"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// The annotations with which Helm marks the objects of a release.
const (
	helmRelease   = "meta.helm.sh/release-name"
	helmNamespace = "meta.helm.sh/release-namespace"
)

// NameOf returns the name of the application or the Helm release that has deployed an object, or "".
func NameOf(o metav1.Object) string {
	if id, isDeployed := application.IDOf(o); isDeployed {
		return id.Name
	}
	return cmp.Or(o.GetLabels()[composemeta.ProjectLabel], o.GetAnnotations()[helmRelease])
}

// NameFor is like Of, but returns a name, and also knows Helm releases.
func NameFor(view state.View, claim *corev1.PersistentVolumeClaim) string {
	if name := NameOf(claim); name != "" {
		return name
	}
	for _, w := range Workloads(view, claim.Namespace) {
		if w.Application != "" && w.Uses(claim.Name) {
			return w.Application
		}
	}
	return ""
}

// HelmReleaseOf returns the NAMESPACE/NAME of the Helm release that has created a PVC or a workload that uses it, or "".
func HelmReleaseOf(view state.View, claim *corev1.PersistentVolumeClaim) string {
	if release := annotatedRelease(claim); release != "" {
		return release
	}
	for _, w := range controllersIn(view, claim.Namespace) {
		if release := annotatedRelease(w.object); release != "" && w.Uses(claim.Name) {
			return release
		}
	}
	return ""
}

func annotatedRelease(o metav1.Object) string {
	name := o.GetAnnotations()[helmRelease]
	if name == "" {
		return ""
	}
	return cmp.Or(o.GetAnnotations()[helmNamespace], o.GetNamespace()) + "/" + name
}
