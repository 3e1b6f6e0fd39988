package translate

import (
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/internal/model/numbering"
)

// maxNamedReplicas limits the cluster IPs that one service takes.
const maxNamedReplicas = 100

// ReplicaPrefix returns the numbering.Scheme's prefix for a service with the name of its container.
func ReplicaPrefix(project, service, container string) string {
	if container != Name(service) { // Another service would get the same hostnames.
		service = container
	}
	return strings.ToLower(project + "-" + service)
}

// schemeOf returns nil for a pod whose replicas have no numbers.
func (t *translator) schemeOf(p *pod) *numbering.Scheme {
	first := p.first()
	isOneOff := t.options.OneOff != nil && t.options.OneOff.Config.Name == first.Name
	if isOneOff || t.isScheduled(first) {
		return nil
	}
	return &numbering.Scheme{Prefix: ReplicaPrefix(t.project.Name, first.Name, first.object), Kept: t.options.Hostnames[first.Name]}
}

// replicaNames returns the names that only one replica of a service has: Docker's name, and its hostname.
func (t *translator) replicaNames(s *service, scheme *numbering.Scheme, number int) (names []string) {
	name := strings.ToLower(t.project.Name + "-" + s.Name + "-" + strconv.Itoa(number))
	if s.ContainerName == "" && dockercompat.CheckName(name) == nil {
		names = append(names, name)
	}
	hasHostname := slices.ContainsFunc(s.pod.members, func(member *service) bool { return member.Hostname != "" })
	if s == s.pod.first() && !hasHostname {
		names = appendNew(names, scheme.Hostname(number))
	}
	return names
}

// nameReplicas gives each replica's names to a Service that reaches only that replica. For a single replica, that is the
// service's own Service. It returns the additional Services.
func (t *translator) nameReplicas(s *service, own *corev1.Service) (additional []*corev1.Service) {
	scheme := t.schemeOf(s.pod)
	if scheme == nil || deployOf(s.pod.first()).Mode == "global" {
		return nil
	}
	first := t.replicaNames(s, scheme, 1)
	replicas := s.pod.first().GetScale()
	if replicas <= 1 {
		rename(own, func(names []string) []string { return appendNew(names, first...) })
		t.setSourceAddress(s, own)
		return nil
	}
	if replicas > maxNamedReplicas {
		t.warn(s.at, "only the first %d replicas have their own DNS names; address the service as %s", maxNamedReplicas, s.Name)
	}
	for number := 1; number <= min(replicas, maxNamedReplicas); number++ {
		additional = append(additional, t.replicaService(s, own, number, t.replicaNames(s, scheme, number)))
	}
	rename(own, func(names []string) []string {
		return slices.DeleteFunc(names, func(name string) bool { return slices.Contains(first, name) })
	})
	return additional
}

func (t *translator) replicaService(s *service, own *corev1.Service, number int, names []string) *corev1.Service {
	object := own.DeepCopy()
	object.Name = t.objectName("Service", t.derivedName(s, "replica-"+strconv.Itoa(number)), s)
	object.Spec.Selector[dockercompat.Replica] = strconv.Itoa(number)
	rename(object, func([]string) []string { return names })
	t.setSourceAddress(s, object)
	return object
}

// setSourceAddress lets a pod connect from the cluster IP of its first service.
func (t *translator) setSourceAddress(s *service, object *corev1.Service) {
	if s == s.pod.first() && object.Spec.ClusterIP != corev1.ClusterIPNone && !t.options.PodAddresses {
		object.Annotations[dockercompat.SourceAddress] = "true"
	}
}

// rename changes a Service's aliases, and its names on each network on which it has names.
func rename(object *corev1.Service, change func(names []string) []string) {
	aliases := change(dockercompat.Names(object.Annotations, dockercompat.DNSAliases))
	delete(object.Annotations, dockercompat.DNSAliases)
	if len(aliases) > 0 {
		object.Annotations[dockercompat.DNSAliases] = strings.Join(aliases, ",")
	}
	networks, _ := dockercompat.NetworksOf(object) // addNetworkNames has reported any error.
	for i, network := range networks {
		if len(network.Names) > 0 {
			networks[i].Names = change(network.Names)
		}
	}
	if len(networks) > 0 {
		object.Annotations[dockercompat.Networks] = dockercompat.EncodeNetworks(networks)
	}
}
