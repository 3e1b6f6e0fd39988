package translate

import (
	"cmp"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/project"
	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/internal/model/ingressconfig"
)

// NetworkLabel returns the label of the pods on a network.
func NetworkLabel(name string) string {
	return dockercompat.NetworkLabelPrefix + hashedName(name, name)
}

// networksOf returns the networks of a pod's members.
func (t *translator) networksOf(p *pod) (networks []types.NetworkConfig) {
	for _, s := range p.members {
		mode := s.NetworkMode
		switch {
		case mode == "" || mode == "host" || mode == "none" || strings.HasPrefix(mode, types.ServicePrefix):
		case strings.HasPrefix(mode, types.ContainerPrefix):
			t.reject(s.at.At("network_mode"), "network_mode cannot name a container; use service:NAME")
		case mode == "bridge" || mode == "default":
			networks = append(networks, types.NetworkConfig{Name: t.project.Name + "_bridge"})
		default:
			networks = append(networks, types.NetworkConfig{Name: mode, External: true})
		}
		for _, key := range sortedKeys(s.Networks) {
			network := t.project.Networks[key]
			at := project.Path{"networks", key}
			switch {
			case network.Driver == "macvlan" || network.Driver == "ipvlan":
				t.reject(at.At("driver"), "%s: %s", network.Driver, fixedAddress)
			case network.Name == "host" || !slices.Contains([]string{"", "bridge", "overlay", "default"}, network.Driver):
				t.reject(at.At("driver"), "only bridge and overlay networks are supported; remove the driver, or use network_mode")
			}
			// Other projects can join a network that has a custom name, or that one of them has shared.
			if network.Name != t.project.Name+"_"+key || slices.Contains(t.options.SharedNetworks, network.Name) {
				network.External = true
			}
			networks = append(networks, network)
		}
	}
	return networks
}

// isInternal reports whether a pod has no route out of its networks.
func (t *translator) isInternal(p *pod) bool {
	return !slices.ContainsFunc(t.networksOf(p), func(n types.NetworkConfig) bool { return !n.Internal })
}

// joinNetworks labels a pod with its networks, and returns the pods on those networks.
func (t *translator) joinNetworks(p *pod) (peers []networkingv1.NetworkPolicyPeer) {
	for _, network := range t.networksOf(p) {
		label := NetworkLabel(network.Name)
		p.Labels[label] = "true"
		selector := &metav1.LabelSelector{MatchLabels: map[string]string{label: "true"}}
		peer := networkingv1.NetworkPolicyPeer{PodSelector: selector}
		if network.External {
			peer.NamespaceSelector = &metav1.LabelSelector{}
		}
		peers = append(peers, peer)
	}
	return peers
}

// addPolicy admits the pods on the same networks, the clients of published ports, and the ingress.
func (t *translator) addPolicy(p *pod) {
	if p.Spec.HostNetwork {
		return
	}
	peers := t.joinNetworks(p)
	spec := networkingv1.NetworkPolicySpec{
		PodSelector: *t.selector(p),
		PolicyTypes: []networkingv1.PolicyType{networkingv1.PolicyTypeIngress},
	}
	var routed []corev1.ServicePort
	for _, s := range p.members {
		for _, number := range s.routed {
			routed = append(routed, servicePort(corev1.ProtocolTCP, number, number))
		}
	}
	// A rule without peers or without ports would admit all.
	if len(peers) > 0 {
		spec.Ingress = append(spec.Ingress, networkingv1.NetworkPolicyIngressRule{From: peers})
	}
	if len(p.exposed) > 0 {
		spec.Ingress = append(spec.Ingress, networkingv1.NetworkPolicyIngressRule{Ports: policyPorts(p.exposed...)})
	}
	if len(routed) > 0 {
		proxies := podsIn(ingressconfig.Namespace, ingressconfig.ProxyLabel, ingressconfig.ProxyName)
		spec.Ingress = append(spec.Ingress, networkingv1.NetworkPolicyIngressRule{From: proxies, Ports: policyPorts(routed...)})
	}
	if t.isInternal(p) {
		spec.PolicyTypes = append(spec.PolicyTypes, networkingv1.PolicyTypeEgress)
	}
	if t.isInternal(p) && len(peers) > 0 {
		dns := policyPorts(servicePort(corev1.ProtocolUDP, 53, 53), servicePort(corev1.ProtocolTCP, 53, 53))
		spec.Egress = []networkingv1.NetworkPolicyEgressRule{
			{To: peers},
			{To: podsIn(metav1.NamespaceSystem, "k8s-app", "kube-dns"), Ports: dns},
		}
	}
	policy := &networkingv1.NetworkPolicy{ObjectMeta: t.meta(t.objectName("NetworkPolicy", p.name, p.first()), p), Spec: spec}
	t.add(networkingv1.SchemeGroupVersion.WithKind("NetworkPolicy"), policy)
}

func podsIn(namespace, label, value string) []networkingv1.NetworkPolicyPeer {
	return []networkingv1.NetworkPolicyPeer{{
		NamespaceSelector: &metav1.LabelSelector{MatchLabels: map[string]string{corev1.LabelMetadataName: namespace}},
		PodSelector:       &metav1.LabelSelector{MatchLabels: map[string]string{label: value}},
	}}
}

func policyPorts(ports ...corev1.ServicePort) (list []networkingv1.NetworkPolicyPort) {
	for _, port := range ports {
		list = append(list, networkingv1.NetworkPolicyPort{
			Protocol: new(port.Protocol),
			Port:     new(intstr.FromInt32(port.TargetPort.IntVal)),
		})
	}
	return list
}

// ownNames returns the names that a service declares for itself, in lower case.
func (t *translator) ownNames(s *service) []string {
	return t.namesWithAliases(s, sortedKeys(s.Networks))
}

// namesWithAliases is ownNames with the aliases on some of the service's networks.
func (t *translator) namesWithAliases(s *service, networkKeys []string) (names []string) {
	container := cmp.Or(s.ContainerName, t.project.Name+"-"+s.Name+"-1")
	all := []string{s.Name, container, s.Hostname}
	if s.Hostname != "" && s.DomainName != "" { // The first name is the canonical name in /etc/hosts.
		all = slices.Insert(all, 0, s.Hostname+"."+s.DomainName)
	}
	for _, key := range networkKeys {
		all = append(all, cmp.Or(s.Networks[key], &types.ServiceNetworkConfig{}).Aliases...)
	}
	for _, name := range all {
		if err := dockercompat.CheckName(name); err == nil && name != "localhost" {
			names = appendNew(names, strings.ToLower(name))
		} else if name != "" && name != container && s.pod != nil {
			t.warn(s.at, "the name %q does not resolve, because it is not a valid name for a service", name)
		}
	}
	return names
}

// nameIndex has the names of the active services, with those that other services give to them with links.
type nameIndex struct {
	names map[*service][]string
	// users has the services that have each name.
	users map[string][]*service
}

// indexNames reads the names once, after the services have their pods.
func (t *translator) indexNames() *nameIndex {
	if t.names != nil {
		return t.names
	}
	linked := map[string][]string{}
	for _, s := range t.all {
		for _, link := range s.Links {
			if target, alias, _ := strings.Cut(link, ":"); dockercompat.CheckName(alias) == nil {
				linked[target] = append(linked[target], strings.ToLower(alias))
			}
		}
	}
	t.names = &nameIndex{names: map[*service][]string{}, users: map[string][]*service{}}
	for _, s := range t.active {
		t.names.names[s] = appendNew(t.ownNames(s), linked[s.Name]...)
		for _, name := range t.names.names[s] {
			t.names.users[name] = append(t.names.users[name], s)
		}
	}
	return t.names
}

// addService adds the Service that gives a service its names.
func (t *translator) addService(s *service) {
	p := s.pod
	hasNames := !p.Spec.HostNetwork && s.NetworkMode != "none" && !strings.HasPrefix(s.NetworkMode, types.ServicePrefix)
	t.checkExternalLinks(s, hasNames)
	if !hasNames && len(s.routed) == 0 {
		return
	}
	object := &corev1.Service{ObjectMeta: t.meta(t.objectName("Service", s.object, s), p)}
	object.Spec = corev1.ServiceSpec{Selector: t.selector(p).MatchLabels, Ports: t.knownPorts(s)}
	known := t.indexNames()
	aliases := slices.DeleteFunc(slices.Clone(known.names[s]), func(name string) bool { return name == object.Name })
	for _, name := range aliases {
		for _, other := range known.users[name] {
			if other != s {
				t.warn(s.at,
					"the service %s also has the name %s; all networks of a project share their names, so rename one", other.Name, name)
			}
		}
	}
	if len(aliases) > 0 {
		object.Annotations[dockercompat.DNSAliases] = strings.Join(aliases, ",")
	}
	if hasNames {
		t.addNetworkNames(s, object)
	}
	switch mode := deployOf(s).EndpointMode; mode {
	case "dnsrr":
		object.Spec.ClusterIP = corev1.ClusterIPNone
		object.Spec.PublishNotReadyAddresses = true
	case "", "vip":
		object.Annotations[dockercompat.NotReadyFallback] = "true"
		if hasNames {
			object.Annotations[dockercompat.AllPorts] = "true"
			names := appendNew(dockercompat.Names(p.Annotations, dockercompat.HostNames), t.ownNames(s)...)
			p.Annotations[dockercompat.HostNames] = strings.Join(names, ",")
		}
	default:
		t.reject(s.at.At("deploy", "endpoint_mode"), "unknown endpoint_mode %q; use vip or dnsrr", mode)
	}
	services := []*corev1.Service{object}
	if hasNames {
		services = append(services, t.nameReplicas(s, object)...)
	}
	for _, service := range services {
		t.add(corev1.SchemeGroupVersion.WithKind("Service"), service)
	}
}
