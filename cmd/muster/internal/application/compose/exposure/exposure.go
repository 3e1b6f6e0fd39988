// Package exposure finds the addresses of a project's published ports, and where they behave differently from Docker's.
package exposure

import (
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/workload"
	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/internal/model/lbpool"
	"github.com/musterhq/muster/internal/model/nodelink"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/internal/model/published"
	"github.com/musterhq/muster/sdk"
)

// Exposure finds where the ports and networks of a running project differ from Docker's.
type Exposure struct {
	services []*corev1.Service
	pods     []*corev1.Pod
	// byService has the pods by their service label.
	byService map[string][]*corev1.Pod
	// nodes is empty for a user who may not list them.
	nodes []*corev1.Node
}

// Of returns the exposure of the project that has the labels.
func Of(s watched.Snapshot, project labels.Set, nodes []*corev1.Node) Exposure {
	e := Exposure{nodes: nodes, byService: map[string][]*corev1.Pod{}}
	inProject := func(o sdk.Object) bool { return project.AsSelector().Matches(labels.Set(o.GetLabels())) }
	for _, service := range watched.All[*corev1.Service](s) {
		if inProject(service) && metav1.GetControllerOf(service) == nil {
			e.services = append(e.services, service)
		}
	}
	for _, pod := range watched.All[*corev1.Pod](s) {
		if inProject(pod) && podstate.Active(pod) && pod.Spec.NodeName != "" {
			e.pods = append(e.pods, pod)
			label := workload.ServiceLabel(pod)
			e.byService[label] = append(e.byService[label], pod)
		}
	}
	return e
}

// External returns the Services that can have ports outside the cluster.
func External(s watched.Snapshot) []*corev1.Service {
	return slices.DeleteFunc(watched.All[*corev1.Service](s), func(service *corev1.Service) bool {
		return service.Spec.Type == corev1.ServiceTypeClusterIP
	})
}

// HasPorts reports whether the project publishes a port.
func (e Exposure) HasPorts() bool { return slices.ContainsFunc(e.services, dockercompat.IsPublished) }

// Settled reports whether each pool address is on a node that runs its service.
func (e Exposure) Settled() bool { return !slices.ContainsFunc(e.services, e.isRelayed) }

// nodesOf returns the names of the nodes that run a Service's pods, sorted.
func (e Exposure) nodesOf(service *corev1.Service) (names []string) {
	candidates := e.pods
	if label, isSet := service.Spec.Selector[translate.LabelService]; isSet {
		candidates = e.byService[label]
	}
	for _, pod := range candidates {
		if published.Selects(service, pod) {
			names = append(names, pod.Spec.NodeName)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// isRelayed reports whether a node without a pod of the Service announces its pool address.
func (e Exposure) isRelayed(service *corev1.Service) bool {
	nodes := e.nodesOf(service)
	isPooled := dockercompat.IsPublished(service) && lbpool.FromPool(&service.Status)
	return isPooled && len(nodes) > 0 && !slices.Contains(nodes, lbpool.Owner(&service.Status))
}

// ExternalIP returns the address at which a router forwards to a node, or "".
func (e Exposure) ExternalIP(name string) string {
	for _, node := range e.nodes {
		if ip := nodelink.ConfiguredExternalIP(node); node.Name == name && ip.IsValid() {
			return ip.String()
		}
	}
	return ""
}

// Notes describes how a cluster with several nodes serves the published ports.
func (e Exposure) Notes() (notes []string) {
	onOtherNodes := false
	for _, service := range e.services {
		nodes := e.nodesOf(service)
		if !dockercompat.IsPublished(service) || len(nodes) == 0 {
			continue
		}
		if len(nodes) > 1 {
			notes = append(notes, fmt.Sprintf("%s runs on %d nodes. A published port reaches only the replicas on the node that "+
				"receives the connection; --domain balances over all replicas.", workload.ServiceLabel(service), len(nodes)))
		}
		onAllNodes := service.Spec.Type == corev1.ServiceTypeNodePort || len(service.Status.LoadBalancer.Ingress) > 1
		if onAllNodes && !lbpool.FromPool(&service.Status) && len(e.nodes) != len(nodes) {
			onOtherNodes = true
		}
	}
	if onOtherNodes {
		notes = append(notes, "Other nodes forward these ports too, and their clients appear with a private address. "+
			"If a service trusts private addresses, give its port `mode: host`.")
	}
	return slices.Compact(notes)
}

// Warnings describes what does not work as in Docker on the nodes that run the project.
func (e Exposure) Warnings() (warnings []string) {
	for _, service := range e.services {
		name, nodes := workload.ServiceLabel(service), e.nodesOf(service)
		if e.isRelayed(service) {
			warnings = append(warnings, fmt.Sprintf("service %s does not see its clients' addresses while another node announces its "+
				"address: run `muster explain service %s -n %s`", name, service.Name, service.Namespace))
		}
		if !dockercompat.IsPublished(service) || len(nodes) == 0 {
			continue
		}
		for _, pod := range e.pods {
			if pod.Spec.HostNetwork && !slices.Contains(nodes, pod.Spec.NodeName) {
				warnings = append(warnings, fmt.Sprintf("service %s does not find the ports of %s on 127.0.0.1, because they run on "+
					"different nodes: give both the same node.hostname in deploy.placement.constraints", workload.ServiceLabel(pod), name))
			}
		}
	}
	return warnings
}

// SharedNetworks returns the networks of a Service that other projects can join.
func SharedNetworks(service *corev1.Service) (names []string) {
	networks, _ := dockercompat.NetworksOf(service) // An invalid annotation has no effect.
	for _, network := range networks {
		if network.Shared {
			names = append(names, network.Name)
		}
	}
	return names
}

// Conflicts quotes the agents' events about the Services that are new. Other Services' events may be out of date.
func (e Exposure) Conflicts(events []*corev1.Event, before watched.Snapshot) (warnings []string) {
	for _, service := range e.services {
		for _, event := range events {
			if event.InvolvedObject.UID == service.UID && before.Get(watched.KeyOf(service)) == nil {
				warnings = append(warnings, fmt.Sprintf("service %s: %s", workload.ServiceLabel(service), event.Message))
			}
		}
	}
	return warnings
}

// GainsNodeAddresses reports whether a Service becomes published that has had only a pool address.
func GainsNodeAddresses(service *corev1.Service, before watched.Snapshot) bool {
	old, exists := before.Get(watched.KeyOf(service)).(*corev1.Service)
	if !exists || dockercompat.Enabled(old.Annotations, dockercompat.Published) {
		return false
	}
	return dockercompat.IsPublished(service) && lbpool.FromPool(&old.Status)
}
