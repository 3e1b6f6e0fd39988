package appdata

import (
	"slices"
	"strconv"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/application"
	"github.com/musterhq/muster/internal/model/poddata"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/stored"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// Workload is an object that runs pods.
type Workload struct {
	// Name has the form statefulset/db. Application is from NameOf.
	Name, Application string

	object metav1.Object
	// id is the zero value unless an application has deployed the workload.
	id        application.ID
	locations []poddata.Location
	// prefixes are followed by an ordinal in the names of a StatefulSet's PVCs.
	prefixes []string
}

func newWorkload(kind string, o metav1.Object, spec *corev1.PodSpec) Workload {
	w := Workload{Name: kind + "/" + o.GetName(), Application: NameOf(o), object: o, locations: poddata.Of(spec)}
	if id, isDeployed := application.IDOf(o); isDeployed {
		w.id = id
	}
	return w
}

// Uses reports whether the workload mounts a PVC, or has created it from a template.
func (w Workload) Uses(claim string) bool {
	for _, l := range w.locations {
		if l.Kind == poddata.Claim && l.Name == claim {
			return true
		}
	}
	return slices.ContainsFunc(w.prefixes, func(prefix string) bool {
		ordinal, hasPrefix := strings.CutPrefix(claim, prefix)
		_, err := strconv.ParseUint(ordinal, 10, 32)
		return hasPrefix && err == nil
	})
}

// Workloads returns the workloads of a namespace that a user can name as the target of a restore.
func Workloads(view state.View, namespace string) []Workload {
	return slices.DeleteFunc(controllersIn(view, namespace), func(w Workload) bool { return w.object.GetDeletionTimestamp() != nil })
}

// controllersIn returns the workloads of a namespace that run indefinitely.
func controllersIn(view state.View, namespace string) (all []Workload) {
	for o := range stored.List[appsv1.StatefulSet](view, "statefulsets.apps", namespace) {
		w := newWorkload("statefulset", o, &o.Spec.Template.Spec)
		for _, template := range o.Spec.VolumeClaimTemplates {
			w.prefixes = append(w.prefixes, template.Name+"-"+o.Name+"-")
		}
		all = append(all, w)
	}
	for o := range stored.List[appsv1.Deployment](view, "deployments.apps", namespace) {
		all = append(all, newWorkload("deployment", o, &o.Spec.Template.Spec))
	}
	for o := range stored.List[appsv1.DaemonSet](view, "daemonsets.apps", namespace) {
		all = append(all, newWorkload("daemonset", o, &o.Spec.Template.Spec))
	}
	for o := range stored.List[batchv1.CronJob](view, "cronjobs.batch", namespace) {
		all = append(all, newWorkload("cronjob", o, &o.Spec.JobTemplate.Spec.Template.Spec))
	}
	return all
}

// usersIn returns the workloads in a namespace that applications have deployed, including Jobs and single pods.
func usersIn(view state.View, namespace string) []Workload {
	all := controllersIn(view, namespace)
	for o := range stored.List[batchv1.Job](view, "jobs.batch", namespace) {
		all = append(all, newWorkload("job", o, &o.Spec.Template.Spec))
	}
	for o := range stored.List[corev1.Pod](view, "pods", namespace) {
		if metav1.GetControllerOf(o) == nil {
			all = append(all, newWorkload("pod", o, &o.Spec))
		}
	}
	return slices.DeleteFunc(all, func(w Workload) bool { return w.id == application.ID{} })
}
