package view

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/services/apiserver/internal/registry/customresource"
)

// routeFinder finds how clients reach workloads, through the Services, Ingresses and HTTPRoutes of the workload's
// namespace that the caller may list.
type routeFinder struct {
	snap *snapshot
	// routes are by namespace, and then by the rarest label of their selector, so that a workload is compared with few.
	routes map[string]map[[2]string][]route
}

// route is a Service that has published ports or locations.
type route struct {
	service   *corev1.Service
	locations []location
}

// location is a hostname and a path that route to a Service.
type location struct {
	host, path string
	tls        bool
	// httpRoute is set if the route's Gateways determine tls.
	httpRoute *customresource.Object
}

// of returns the routes to a workload, by the names of their Services.
func (f *routeFinder) of(workload *item) (found []route) {
	index, ok := f.routes[workload.namespace]
	if !ok {
		if f.routes == nil {
			f.routes = map[string]map[[2]string][]route{}
		}
		index = indexRoutes(routesIn(f.snap, workload.namespace))
		f.routes[workload.namespace] = index
	}
	if len(index) == 0 {
		return nil
	}
	podLabels := factsOf(workload).podLabels
	for key, value := range podLabels {
		candidates := index[[2]string{key, value}]
		matched := 0
		for i := 0; i < len(candidates) && matched < maxListed; i++ {
			if labels.ValidatedSetSelector(candidates[i].service.Spec.Selector).Matches(podLabels) {
				found = append(found, candidates[i])
				matched++
			}
		}
	}
	slices.SortFunc(found, func(a, b route) int { return cmp.Compare(a.service.Name, b.service.Name) })
	return found[:min(len(found), maxListed)]
}

func indexRoutes(routes []route) map[[2]string][]route {
	if len(routes) == 0 {
		return nil
	}
	counts := map[[2]string]int{}
	for _, r := range routes {
		for key, value := range r.service.Spec.Selector {
			counts[[2]string{key, value}]++
		}
	}
	index := map[[2]string][]route{}
	for _, r := range routes {
		var rarest [2]string
		for key, value := range r.service.Spec.Selector {
			label := [2]string{key, value}
			if rarest[0] == "" || cmp.Or(counts[label]-counts[rarest], cmp.Compare(key, rarest[0])) < 0 {
				rarest = label
			}
		}
		index[rarest] = append(index[rarest], r)
	}
	return index
}

func routesIn(snap *snapshot, namespace string) (routes []route) {
	locations := map[string][]location{} // by Service
	add := func(service string, l location) {
		if len(locations[service]) < maxListed {
			locations[service] = append(locations[service], l)
		}
	}
	for it := range snap.items(ingresses, namespace) {
		readIngress(it.object().(*networkingv1.Ingress), add)
	}
	for it := range snap.items(httpRoutes, namespace) {
		readHTTPRoute(it.object().(*customresource.Object), add)
	}
	for it := range snap.items("services", namespace) {
		if it.publishes || locations[it.name] != nil {
			routes = append(routes, route{it.object().(*corev1.Service), locations[it.name]})
		}
	}
	return routes
}

func readIngress(ingress *networkingv1.Ingress, add func(service string, l location)) {
	secured := map[string]bool{}
	for _, tls := range ingress.Spec.TLS {
		for _, host := range tls.Hosts {
			secured[host] = true
		}
	}
	for _, rule := range ingress.Spec.Rules {
		_, parent, _ := strings.Cut(rule.Host, ".")
		for _, path := range ptr.Deref(rule.HTTP, networkingv1.HTTPIngressRuleValue{}).Paths {
			if service := path.Backend.Service; service != nil && rule.Host != "" {
				add(service.Name, location{host: rule.Host, path: path.Path, tls: secured[rule.Host] || secured["*."+parent]})
			}
		}
	}
}

// readHTTPRoute reads the backend Services in the route's namespace, each with the path of its rule's first match.
func readHTTPRoute(obj *customresource.Object, add func(service string, l location)) {
	text := customresource.Field[string]
	spec := obj.Fields["spec"]
	hosts := customresource.Field[[]any](spec, "hostnames")
	hosts = hosts[:min(len(hosts), maxListed)]
	for _, rule := range customresource.Field[[]any](spec, "rules") {
		var path string
		if matches := customresource.Field[[]any](rule, "matches"); len(matches) > 0 {
			path = text(customresource.Field[map[string]any](matches[0], "path"), "value")
		}
		for _, backend := range customresource.Field[[]any](rule, "backendRefs") {
			if cmp.Or(text(backend, "kind"), "Service") != "Service" || cmp.Or(text(backend, "namespace"), obj.Namespace) != obj.Namespace {
				continue
			}
			for _, host := range hosts {
				add(text(backend, "name"), location{host: fmt.Sprint(host), path: path, httpRoute: obj})
			}
		}
	}
}

// hasHTTPS reports whether an HTTPRoute names an HTTPS listener of a Gateway that the caller may list.
func (s *snapshot) hasHTTPS(route *customresource.Object) bool {
	text := customresource.Field[string]
	for _, parent := range customresource.Field[[]any](route.Fields["spec"], "parentRefs") {
		namespace := cmp.Or(text(parent, "namespace"), route.Namespace)
		gateway := s.find(gateways, namespace, text(parent, "name"))
		if gateway == nil || !s.mayList(gateways, namespace) {
			continue
		}
		spec := gateway.object().(*customresource.Object).Fields["spec"]
		for _, listener := range customresource.Field[[]any](spec, "listeners") {
			name := text(listener, "name")
			if text(listener, "protocol") == "HTTPS" && cmp.Or(text(parent, "sectionName"), name) == name {
				return true
			}
		}
	}
	return false
}
