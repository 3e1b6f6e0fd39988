package appdata

import (
	"cmp"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/application"
	"github.com/musterhq/muster/internal/model/composemeta"
	"github.com/musterhq/muster/internal/model/poddata"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/stored"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// helmRelease is the annotation with which Helm marks the objects of a release.
const helmRelease = "meta.helm.sh/release-name"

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
	workloads := Workloads(view, claim.Namespace)
	i := slices.IndexFunc(workloads, func(w Workload) bool { return w.Application != "" && w.Uses(claim.Name) })
	if i < 0 {
		return ""
	}
	return workloads[i].Application
}

// Workload is a workload that a user can name as the target of a restore.
type Workload struct {
	// Name has the form statefulset/db. Application is from NameOf.
	Name, Application string
	user              user
}

// Uses reports whether the workload mounts a PVC, or has created it from a template.
func (w Workload) Uses(claim string) bool { return w.user.uses(claim) }

// Workloads returns the workloads of a namespace that run indefinitely.
func Workloads(view state.View, namespace string) (all []Workload) {
	add := func(kind string, o metav1.Object, spec *corev1.PodSpec, prefixes ...string) {
		if o.GetDeletionTimestamp() == nil {
			all = append(all, Workload{Name: kind + "/" + o.GetName(), Application: NameOf(o), user: user{locations: poddata.Of(spec), prefixes: prefixes}})
		}
	}
	for o := range stored.List[appsv1.StatefulSet](view, "statefulsets.apps", namespace) {
		add("statefulset", o, &o.Spec.Template.Spec, prefixesOf(o)...)
	}
	for o := range stored.List[appsv1.Deployment](view, "deployments.apps", namespace) {
		add("deployment", o, &o.Spec.Template.Spec)
	}
	for o := range stored.List[appsv1.DaemonSet](view, "daemonsets.apps", namespace) {
		add("daemonset", o, &o.Spec.Template.Spec)
	}
	for o := range stored.List[batchv1.CronJob](view, "cronjobs.batch", namespace) {
		add("cronjob", o, &o.Spec.JobTemplate.Spec.Template.Spec)
	}
	return all
}

func prefixesOf(set *appsv1.StatefulSet) (prefixes []string) {
	for _, template := range set.Spec.VolumeClaimTemplates {
		prefixes = append(prefixes, template.Name+"-"+set.Name+"-")
	}
	return prefixes
}
