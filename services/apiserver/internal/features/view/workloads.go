package view

import (
	"reflect"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/composemeta"
	"github.com/musterhq/muster/internal/model/composerole"
	"github.com/musterhq/muster/internal/model/ports"
	"github.com/musterhq/muster/services/apiserver/internal/features/view/project"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

const (
	jobs       = "jobs.batch"
	ingresses  = "ingresses.networking.k8s.io"
	gateways   = "gateways.gateway.networking.k8s.io"
	httpRoutes = "httproutes.gateway.networking.k8s.io"
)

func workloadResources() []string {
	return []string{"deployments.apps", "statefulsets.apps", "daemonsets.apps", "cronjobs.batch", jobs}
}

// workloadLayout returns the columns of the table of workloads, except Hosts, which depends on other objects.
func workloadLayout() layout {
	column := func(name string, value func(registry.Object) string) registry.Column {
		return registry.ColumnOf(name, "string", "", func(obj registry.Object) any { return value(obj) })
	}
	return layout{slot: 1, columns: []registry.Column{
		column("Kind", func(obj registry.Object) string { return reflect.TypeOf(obj).Elem().Name() }),
		column("Ready", func(obj registry.Object) string {
			if _, isScheduled := obj.(*batchv1.CronJob); isScheduled {
				return ""
			}
			_, pods := describeWorkload(obj)
			return pods.String()
		}),
		column("Images", func(obj registry.Object) string {
			template, _ := describeWorkload(obj)
			var images []string
			for _, c := range template.Spec.Containers {
				images = append(images, c.Image)
			}
			return strings.Join(images, ",")
		}),
	}}
}

// describeWorkload returns a workload's pod template, and the ready pods or completions that its status reports.
func describeWorkload(obj registry.Object) (template *corev1.PodTemplateSpec, pods project.Count) {
	fraction := func(n, of int32) project.Count { return project.Count{Ready: n, Desired: of} }
	switch o := obj.(type) {
	case *appsv1.Deployment:
		return &o.Spec.Template, fraction(o.Status.ReadyReplicas, ptr.Deref(o.Spec.Replicas, 1))
	case *appsv1.StatefulSet:
		return &o.Spec.Template, fraction(o.Status.ReadyReplicas, ptr.Deref(o.Spec.Replicas, 1))
	case *appsv1.DaemonSet:
		return &o.Spec.Template, fraction(o.Status.NumberReady, o.Status.DesiredNumberScheduled)
	case *batchv1.Job:
		return &o.Spec.Template, fraction(o.Status.Succeeded, ptr.Deref(o.Spec.Completions, 1))
	case *batchv1.CronJob:
		return &o.Spec.JobTemplate.Spec.Template, project.Count{}
	}
	return &corev1.PodTemplateSpec{}, project.Count{}
}

// workloadFacts is what applications need of a workload. It is much smaller than the object.
type workloadFacts struct {
	pods   project.Count
	images []string
	// services has the names of a Compose project's services that run in the workload.
	services  []string
	podLabels labels.Set
	hostPorts []corev1.ContainerPort
	// claims has the names of PVCs, and for a StatefulSet's templates the names without the ordinal.
	claims []string
}

func factsOf(workload *item) *workloadFacts { return parsed(workload, readWorkload) }

func readWorkload(obj registry.Object) *workloadFacts {
	template, pods := describeWorkload(obj)
	facts := &workloadFacts{pods: pods, podLabels: template.Labels, hostPorts: ports.OfPod(&corev1.Pod{Spec: template.Spec})}
	for _, c := range template.Spec.Containers[:min(len(template.Spec.Containers), maxListed)] {
		facts.images = append(facts.images, clipped(c.Image))
	}
	if composemeta.Managed(obj) {
		facts.services = composeServices(obj, template)
	}
	for _, volume := range template.Spec.Volumes {
		if volume.PersistentVolumeClaim != nil {
			facts.claims = append(facts.claims, volume.PersistentVolumeClaim.ClaimName)
		}
	}
	if set, ok := obj.(*appsv1.StatefulSet); ok {
		for _, claim := range set.Spec.VolumeClaimTemplates {
			facts.claims = append(facts.claims, claim.Name+"-"+set.Name+"-")
		}
	}
	return facts
}

// composeServices returns the names by which `muster compose` selects a workload's services.
func composeServices(workload registry.Object, template *corev1.PodTemplateSpec) (names []string) {
	var containers []string
	for _, c := range template.Spec.Containers[:min(len(template.Spec.Containers), maxListed)] {
		containers = append(containers, c.Name)
		if name := composerole.ServiceName(workload, c.Name); name != "" {
			names = append(names, clipped(name))
		}
	}
	if len(names) == 0 { // The workload is from `muster compose convert`.
		return containers
	}
	return names
}
