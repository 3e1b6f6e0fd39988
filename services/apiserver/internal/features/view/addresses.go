package view

import (
	"fmt"
	"net"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/musterhq/muster/internal/model/published"
	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
)

// maxListed is about as many hostnames, ports or images as a cell can show.
const maxListed = 32

// firstDistinct sorts texts, and drops duplicates and those beyond maxListed.
func firstDistinct(texts []string) []string {
	slices.Sort(texts)
	texts = slices.Compact(texts)
	return texts[:min(len(texts), maxListed)]
}

func hostsOf(routes []route) (hosts []string) {
	for _, r := range routes {
		for _, l := range r.locations {
			hosts = append(hosts, l.host)
		}
	}
	return hosts
}

// hosts returns the cell with the hostnames of a workload.
func (f *routeFinder) hosts(workload *item) string {
	return clipped(strings.Join(firstDistinct(hostsOf(f.of(workload))), ","))
}

// summary returns the cell with the hostnames and published ports of an application.
func (f *routeFinder) summary(workloads []*item) string {
	var hosts, ports []string
	for _, it := range workloads {
		routes := f.of(it)
		hosts = append(hosts, hostsOf(routes)...)
		for _, p := range portsOf(it, routes, "") {
			ports = append(ports, fmt.Sprintf(":%d", p.PublishedPort))
		}
	}
	return clipped(strings.Join(append(firstDistinct(hosts), firstDistinct(ports)...), ", "))
}

// portsOf returns the ports that a pod of the workload publishes on a node, whose address may be unknown.
func portsOf(workload *item, routes []route, nodeIP string) []published.Port {
	facts := factsOf(workload)
	if len(routes) == 0 && len(facts.hostPorts) == 0 {
		return nil
	}
	var services []*corev1.Service
	for _, r := range routes {
		services = append(services, r.service)
	}
	pod := &corev1.Pod{}
	pod.Labels = facts.podLabels
	pod.Spec.Containers = []corev1.Container{{Ports: facts.hostPorts}}
	pod.Status.HostIP = nodeIP
	ports := published.Ports(services, pod, nodeIP)
	return ports[:min(len(ports), maxListed)]
}

// addresses returns the URLs and the published ports of a workload.
func (f *routeFinder) addresses(workload *item) (addresses []*viewv1.Address) {
	routes := f.of(workload)
	var urls []string
	for _, r := range routes {
		for _, l := range r.locations {
			urls = append(urls, f.urlOf(l))
		}
	}
	for _, url := range firstDistinct(urls) {
		address := &viewv1.Address{Text: clipped(url)}
		if address.Text == url && !strings.ContainsAny(url, `*([\$`) { // A pattern is not a link.
			address.Url = url
		}
		addresses = append(addresses, address)
	}
	if len(portsOf(workload, routes, "")) > 0 {
		for _, p := range portsOf(workload, routes, f.nodeIP(workload)) {
			addresses = append(addresses, describePort(p))
		}
	}
	return addresses[:min(len(addresses), maxListed)]
}

func (f *routeFinder) urlOf(l location) string {
	scheme := "http://"
	if l.tls || (l.httpRoute != nil && f.snap.hasHTTPS(l.httpRoute)) {
		scheme = "https://"
	}
	return strings.TrimSuffix(scheme+l.host+"/"+strings.TrimPrefix(l.path, "/"), "/")
}

func describePort(p published.Port) *viewv1.Address {
	address := &viewv1.Address{Text: p.Address(), Target: fmt.Sprintf("%d/%s", p.TargetPort, p.Protocol)}
	if p.TargetPort == 0 { // The target has a name instead.
		address.Target = string(p.Protocol)
		p.TargetPort = p.PublishedPort
	}
	if strings.HasPrefix(p.Scheme(), "http") && p.URL != "" && !net.ParseIP(p.URL).IsLoopback() {
		address.Url = p.Scheme() + "://" + p.Address()
	}
	return address
}

// nodeIP returns the address of a node that runs a workload, or "".
func (f *routeFinder) nodeIP(workload *item) string {
	selector := labels.ValidatedSetSelector(factsOf(workload).podLabels)
	for pod := range f.snap.items("pods", workload.namespace) {
		if pod.node != "" && !pod.finished && selector.Matches(pod.labels) {
			return pod.object().(*corev1.Pod).Status.HostIP
		}
	}
	return ""
}
