// Package custommetric holds what agents, API servers and the autoscaler agree on about custom and external
// metrics.
package custommetric

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
)

// The API groups of custom and external metrics.
const (
	CustomGroup   = "custom.metrics.k8s.io"
	ExternalGroup = "external.metrics.k8s.io"
)

// RequestRate is the built-in metric of routes and their backend Services. It is not a valid name in
// Prometheus' format, so no pod can expose it.
const RequestRate = "requests-per-second"

// HTTP headers of the built-in metrics APIs.
const (
	// BuiltInHeader is set in every response, to distinguish it from an adapter's.
	BuiltInHeader = "Muster-Built-In-Metrics"
	// PartialHeader, in a request, accepts a sum to which some pods did not contribute. In a response, it says
	// what is missing from the sum.
	PartialHeader = "Muster-Partial-Metrics"
)

// HowToExpose tells a user how to have a pod scraped.
const HowToExpose = `name a container port "metrics", or annotate the pod with prometheus.io/scrape: "true" and prometheus.io/port`

// ErrNoEndpoint is the error for a pod that does not ask to be scraped.
var ErrNoEndpoint = errors.New("the pod has no metrics endpoint: " + HowToExpose)

// Endpoint is where a pod serves metrics. It has no host, because only the pod's IP address is ever used.
type Endpoint struct {
	Scheme, Path, Query string
	Port                uint16
}

// EndpointOf returns the endpoint that a pod's annotations or ports name.
func EndpointOf(pod *corev1.Pod) (Endpoint, error) {
	annotation := func(name string) string { return pod.Annotations["prometheus.io/"+name] }
	port, first := portsOf(pod, cmp.Or(annotation("port"), "metrics"))
	switch scrape := annotation("scrape"); {
	case scrape == "false", scrape != "true" && port == 0:
		return Endpoint{}, ErrNoEndpoint
	case pod.Spec.HostNetwork:
		return Endpoint{}, fmt.Errorf("%w. Pods with hostNetwork are never scraped, because their ports are the node's", ErrNoEndpoint)
	case port == 0 && annotation("port") == "":
		port = first
	}
	if port == 0 {
		return Endpoint{}, errors.New("set the annotation prometheus.io/port to a port number, or to the name of a container port")
	}
	e := Endpoint{Scheme: cmp.Or(annotation("scheme"), "http"), Port: port}
	if e.Scheme != "http" && e.Scheme != "https" {
		return Endpoint{}, errors.New("the annotation prometheus.io/scheme must be http or https")
	}
	path, err := url.ParseRequestURI("/" + strings.TrimPrefix(cmp.Or(annotation("path"), "metrics"), "/"))
	if err != nil {
		return Endpoint{}, errors.New("the annotation prometheus.io/path is not a valid URL path")
	}
	e.Path, e.Query = path.Path, path.Query().Encode()
	return e, nil
}

// portsOf resolves a port's number or name, and also returns the pod's first TCP port. Either may be 0.
func portsOf(pod *corev1.Pod, name string) (named, first uint16) {
	if number, err := strconv.ParseUint(name, 10, 16); err == nil {
		return uint16(number), 0
	}
	for _, containers := range [][]corev1.Container{pod.Spec.Containers, pod.Spec.InitContainers} {
		for i := range containers {
			for _, p := range containers[i].Ports {
				if cmp.Or(p.Protocol, corev1.ProtocolTCP) != corev1.ProtocolTCP {
					continue
				}
				first = cmp.Or(first, uint16(p.ContainerPort))
				if p.Name == name {
					return uint16(p.ContainerPort), first
				}
			}
		}
	}
	return 0, first
}
