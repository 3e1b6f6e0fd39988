package appdata

import (
	"cmp"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/poddata"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/stored"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// HelmReleaseOf returns the NAMESPACE/NAME of the Helm release that has created a PVC or a workload that uses it, or "".
func HelmReleaseOf(view state.View, claim *corev1.PersistentVolumeClaim) string {
	if release := annotatedRelease(claim); release != "" {
		return release
	}
	for o := range stored.List[appsv1.StatefulSet](view, "statefulsets.apps", claim.Namespace) {
		u := user{locations: poddata.Of(&o.Spec.Template.Spec)}
		for _, template := range o.Spec.VolumeClaimTemplates {
			u.prefixes = append(u.prefixes, template.Name+"-"+o.Name+"-")
		}
		if release := annotatedRelease(o); release != "" && u.uses(claim.Name) {
			return release
		}
	}
	for o := range stored.List[appsv1.Deployment](view, "deployments.apps", claim.Namespace) {
		u := user{locations: poddata.Of(&o.Spec.Template.Spec)}
		if release := annotatedRelease(o); release != "" && u.uses(claim.Name) {
			return release
		}
	}
	return ""
}

func annotatedRelease(o metav1.Object) string {
	name := o.GetAnnotations()["meta.helm.sh/release-name"]
	if name == "" {
		return ""
	}
	return cmp.Or(o.GetAnnotations()["meta.helm.sh/release-namespace"], o.GetNamespace()) + "/" + name
}
