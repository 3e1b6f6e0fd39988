package view

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/registry/customresource"
)

const (
	jobs       = "jobs.batch"
	ingresses  = "ingresses.networking.k8s.io"
	httpRoutes = "httproutes.gateway.networking.k8s.io"
)

// maxHosts is about as many hostnames as a cell can show.
const maxHosts = 32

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
			_, ready := describeWorkload(obj)
			return ready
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

// describeWorkload returns a workload's pod template, and its ready pods or completions as "2/3".
func describeWorkload(obj registry.Object) (template *corev1.PodTemplateSpec, ready string) {
	fraction := func(n, of int32) string { return fmt.Sprintf("%d/%d", n, of) }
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
		return &o.Spec.JobTemplate.Spec.Template, ""
	}
	return &corev1.PodTemplateSpec{}, ""
}

// hostFinder finds the hostnames that route to workloads, through the Services, Ingresses and HTTPRoutes of the
// workload's namespace that the caller may list.
type hostFinder struct {
	snap   *snapshot
	routes map[string][]route // by namespace
}

// route is a Service's selector, with the hostnames that route to the Service.
type route struct {
	selector labels.Selector
	hosts    []string
}

func (f *hostFinder) of(workload *item) string {
	routes, ok := f.routes[workload.namespace]
	if !ok {
		if f.routes == nil {
			f.routes = map[string][]route{}
		}
		routes = routesIn(f.snap, workload.namespace)
		f.routes[workload.namespace] = routes
	}
	if len(routes) == 0 {
		return ""
	}
	template, _ := describeWorkload(workload.object())
	var hosts []string
	for _, r := range routes {
		if r.selector.Matches(labels.Set(template.Labels)) {
			if hosts = append(hosts, r.hosts...); len(hosts) > 4*maxHosts {
				break
			}
		}
	}
	return bounded(strings.Join(firstHosts(hosts), ","))
}

// firstHosts sorts hostnames, and drops duplicates and those beyond maxHosts.
func firstHosts(hosts []string) []string {
	slices.Sort(hosts)
	hosts = slices.Compact(hosts)
	return hosts[:min(len(hosts), maxHosts)]
}

func routesIn(snap *snapshot, namespace string) (routes []route) {
	if !snap.mayList("services", namespace) {
		return nil
	}
	hosts := map[string][]string{} // by Service
	for it := range snap.items(ingresses, namespace) {
		for _, rule := range it.object().(*networkingv1.Ingress).Spec.Rules {
			for _, path := range ptr.Deref(rule.HTTP, networkingv1.HTTPIngressRuleValue{}).Paths {
				if service := path.Backend.Service; service != nil && rule.Host != "" {
					hosts[service.Name] = append(hosts[service.Name], rule.Host)
				}
			}
		}
	}
	for it := range snap.items(httpRoutes, namespace) {
		addHTTPRoute(hosts, it.object().(*customresource.Object))
	}
	for _, name := range slices.Sorted(maps.Keys(hosts)) {
		if it := snap.find("services", namespace, name); it != nil {
			if selector := it.object().(*corev1.Service).Spec.Selector; len(selector) > 0 {
				routes = append(routes, route{labels.ValidatedSetSelector(selector), firstHosts(hosts[name])})
			}
		}
	}
	return routes
}

// addHTTPRoute adds a route's hostnames to its backend Services in the same namespace.
func addHTTPRoute(hosts map[string][]string, obj *customresource.Object) {
	spec := obj.Fields["spec"]
	for _, rule := range customresource.Field[[]any](spec, "rules") {
		for _, backend := range customresource.Field[[]any](rule, "backendRefs") {
			kind, namespace, name := customresource.Field[string](backend, "kind"), customresource.Field[string](backend, "namespace"), customresource.Field[string](backend, "name")
			if kind != "" && kind != "Service" || namespace != "" && namespace != obj.Namespace {
				continue
			}
			for _, host := range customresource.Field[[]any](spec, "hostnames") {
				hosts[name] = append(hosts[name], fmt.Sprint(host))
			}
		}
	}
}
