package translate

import (
	"cmp"
	"fmt"
	"hash/crc32"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/project"
	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/internal/model/metakey"
	"github.com/musterhq/muster/internal/model/ports"
	"github.com/musterhq/muster/internal/model/published"
)

// Limits on the ports of a service: those that its Service lists, although it forwards all, and those that it publishes.
const (
	maxListedPorts    = 100
	maxPublishedPorts = 1100
)

const loopback = "127.0.0.1"

// publisherLabel is on the pods that have a published Service. Its value is that of LabelProject.
const publisherLabel = metakey.ComposePublisher

// port parses a port number. It returns 0 for anything else.
func port(text string) int32 {
	if number, err := strconv.ParseUint(text, 10, 16); err == nil {
		return int32(number)
	}
	return 0
}

func protocolOf(name string) corev1.Protocol {
	return corev1.Protocol(strings.ToUpper(cmp.Or(name, "tcp")))
}

func servicePort(protocol corev1.Protocol, number, target int32) corev1.ServicePort {
	name := fmt.Sprintf("%s-%d", strings.ToLower(string(protocol)), number)
	return corev1.ServicePort{Name: name, Protocol: protocol, Port: number, TargetPort: intstr.FromInt32(target)}
}

// declaredPorts returns the container's ports in expose and ports. A range in expose counts as its first port.
func declaredPorts(s *service) (list []corev1.ServicePort) {
	add := func(protocol corev1.Protocol, number int32) {
		isValid := number > 0 && number < 1<<16
		isSupported := protocol == corev1.ProtocolTCP || protocol == corev1.ProtocolUDP
		if isValid && isSupported && len(list) < maxListedPorts {
			list = appendNew(list, servicePort(protocol, number, number))
		}
	}
	for _, entry := range s.Expose {
		numbers, protocol, _ := strings.Cut(entry, "/")
		first, _, _ := strings.Cut(numbers, "-")
		add(protocolOf(protocol), port(first))
	}
	for _, entry := range s.Ports {
		add(protocolOf(entry.Protocol), int32(entry.Target))
	}
	return list
}

func (t *translator) knownPorts(s *service) []corev1.ServicePort {
	list := declaredPorts(s)
	for _, number := range s.routed {
		list = appendNew(list, servicePort(corev1.ProtocolTCP, number, number))
	}
	if len(list) == 0 { // A Service with a cluster IP needs a port.
		return []corev1.ServicePort{published.Placeholder()}
	}
	return list
}

// publishedPort is a port of the nodes. HostIP is empty for all addresses, and HostPort is 0 for any port.
type publishedPort struct {
	corev1.ContainerPort
	service *service
}

// publishPorts uses a LoadBalancer Service, which serves on all nodes, wherever that gives Docker's port and exposure.
func (c *container) publishPorts() {
	s := c.service
	c.followPublishers()
	switch {
	case len(s.Ports) == 0:
		return
	case c.pod.Spec.HostNetwork:
		c.warn(c.at.At("ports"), "ports has no effect with network_mode: host")
		return
	case c.isInternal(c.pod):
		c.warn(c.at.At("ports"), "ports has no effect, as in Docker, because the service has no network that is not internal")
		return
	case len(s.Ports) > maxPublishedPorts:
		c.reject(c.at.At("ports"),
			"a service can publish at most %d ports; shorten the range, or use network_mode: host", maxPublishedPorts)
		return
	}
	var loadBalanced, nodePorts []corev1.ServicePort
	for _, entry := range s.Ports {
		p, ok := c.reserve(entry)
		if !ok {
			continue
		}
		forwarded := servicePort(p.Protocol, cmp.Or(p.HostPort, p.ContainerPort), p.ContainerPort)
		if len(validation.IsQualifiedName(entry.AppProtocol)) == 0 { // It is only a hint.
			forwarded.AppProtocol = &entry.AppProtocol
		}
		if p.HostIP != loopback {
			c.pod.exposed = append(c.pod.exposed, forwarded)
		}
		inHostMode := entry.Mode == "host" && p.HostPort != 0
		inNodePortRange := p.HostPort >= ports.NodePortFirst && p.HostPort <= ports.NodePortLast
		switch {
		case p.HostIP != "" || inHostMode:
			c.Ports = append(c.Ports, p)
		case p.HostPort == 0 || inNodePortRange:
			forwarded.NodePort = p.HostPort
			nodePorts = append(nodePorts, named(forwarded, entry.Name, nodePorts))
		default:
			loadBalanced = append(loadBalanced, named(forwarded, entry.Name, loadBalanced))
		}
	}
	if len(c.Ports) > 0 && s.GetScale() > 1 {
		c.warn(c.at.At("ports"), "a port with a host IP or mode: host allows only one replica on each node")
	}
	c.addPublished("published", corev1.ServiceSpec{
		Type:                          corev1.ServiceTypeLoadBalancer,
		Ports:                         loadBalanced,
		AllocateLoadBalancerNodePorts: new(false),
	})
	c.addPublished("nodeport", corev1.ServiceSpec{Type: corev1.ServiceTypeNodePort, Ports: nodePorts})
}

// named gives a port its name from the Compose file, if that is valid and unique.
func named(p corev1.ServicePort, name string, others []corev1.ServicePort) corev1.ServicePort {
	isTaken := slices.ContainsFunc(others, func(o corev1.ServicePort) bool { return o.Name == name })
	if len(validation.IsDNS1123Label(name)) == 0 && !isTaken {
		p.Name = name
	}
	return p
}

func (c *container) addPublished(suffix string, spec corev1.ServiceSpec) {
	if len(spec.Ports) == 0 {
		return
	}
	spec.Selector = c.selector(c.pod).MatchLabels
	spec.IPFamilyPolicy = new(corev1.IPFamilyPolicyPreferDualStack)
	name := c.objectName("Service", c.derivedName(c.service, suffix), c.service)
	object := &corev1.Service{ObjectMeta: c.meta(name, c.pod), Spec: spec}
	object.Annotations[dockercompat.NotReadyFallback] = "true"
	object.Annotations[dockercompat.Published] = "true"
	c.add(corev1.SchemeGroupVersion.WithKind("Service"), object)
	if c.pod.Labels[publisherLabel] == "" {
		c.pod.Labels[publisherLabel] = Name(c.project.Name)
		// An update stays on the node whose address clients use. The replicas of one revision do not attract each other.
		preferNodesOf(c.pod, c.selector(c.pod), appsv1.DefaultDeploymentUniqueLabelKey)
	}
}

// followPublishers draws a service in the host's network to the nodes that have the project's ports on 127.0.0.1. The
// scheduler also applies the preference in reverse, if that service starts first.
func (c *container) followPublishers() {
	if c.pod.Spec.HostNetwork && c.service == c.pod.first() {
		preferNodesOf(c.pod, &metav1.LabelSelector{MatchLabels: map[string]string{publisherLabel: Name(c.project.Name)}})
	}
}

// preferNodesOf draws a pod to the selected pods that have other values for the labels in mismatch.
func preferNodesOf(p *pod, selector *metav1.LabelSelector, mismatch ...string) {
	affinity := affinityOf(p)
	affinity.PodAffinity = cmp.Or(affinity.PodAffinity, &corev1.PodAffinity{})
	term := corev1.PodAffinityTerm{LabelSelector: selector, MismatchLabelKeys: mismatch, TopologyKey: corev1.LabelHostname}
	preferred := &affinity.PodAffinity.PreferredDuringSchedulingIgnoredDuringExecution
	*preferred = append(*preferred, corev1.WeightedPodAffinityTerm{Weight: 100, PodAffinityTerm: term})
}

// reserve returns the port of the nodes for an entry of ports. It returns false if there is nothing to publish.
func (c *container) reserve(entry types.ServicePortConfig) (p corev1.ContainerPort, ok bool) {
	first, last, _ := strings.Cut(entry.Published, "-")
	at := c.at.At("ports", cmp.Or(first, fmt.Sprint(entry.Target)))
	p = corev1.ContainerPort{
		Protocol:      protocolOf(entry.Protocol),
		ContainerPort: port(fmt.Sprint(entry.Target)),
		HostPort:      port(first),
	}
	p.HostIP = c.hostIP(at, entry.HostIP)
	if p.HostIP != "" && p.HostPort == 0 { // A NodePort would be public. The port must be the same in every translation.
		identity := fmt.Append(nil, c.options.Namespace, c.objectName("Service", c.Name, c.service), p.ContainerPort)
		p.HostPort = 61000 + int32(crc32.ChecksumIEEE(identity)%4500)
	}
	user := c.userOf(p)
	for user != nil && p.HostPort < port(last) {
		p.HostPort++
		user = c.userOf(p)
	}
	hasInvalidHostPort := p.HostPort == 0 && strings.Trim(first, "0") != ""
	isWeb := p.Protocol == corev1.ProtocolTCP && (p.HostPort == 80 || p.HostPort == 443) && p.HostIP != loopback
	hasIngress := slices.ContainsFunc(c.active, func(s *service) bool { return len(s.routed) > 0 })
	owner := ports.Owner(p.Protocol, p.HostPort)
	switch {
	case p.Protocol != corev1.ProtocolTCP && p.Protocol != corev1.ProtocolUDP:
		c.reject(at, "the protocol %s is not supported by this version of Muster; use tcp or udp", entry.Protocol)
	case p.ContainerPort == 0 || hasInvalidHostPort:
		c.reject(at, "%s:%d is not a valid port; use numbers from 1 to 65535", entry.Published, entry.Target)
	case owner != "":
		c.reject(at, "port %d is reserved on nodes for %s; publish another port", p.HostPort, owner)
	case user != nil && user.service == c.service && user.ContainerPort == p: // It is listed for IPv4 and for IPv6.
	case user != nil:
		c.reject(at, "port %d is already published by the service %s; publish another port", p.HostPort, user.service.Name)
	case isWeb && len(c.service.urls) > 0:
		c.warn(at, "port %d is not published, because the ingress serves the service on ports 80 and 443", p.HostPort)
	case isWeb && hasIngress:
		c.reject(at,
			"the ingress needs port %d; publish another port, or %s",
			p.HostPort, c.domainAdvice(fmt.Sprintf("%s:%d", c.service.Name, p.ContainerPort)))
	default:
		if isWeb {
			c.warn(at,
				"the service and the ingress cannot both use ports 80 and 443; to share them, %s", c.domainAdvice(c.service.Name))
		}
		c.published = append(c.published, publishedPort{p, c.service})
		return p, true
	}
	return p, false
}

// userOf returns the published port that conflicts with p, or nil.
func (c *container) userOf(p corev1.ContainerPort) *publishedPort {
	for i, other := range c.published {
		conflicts := p.HostPort != 0 && ports.Conflict(p, other.ContainerPort)
		isDuplicate := other.service == c.service && other.ContainerPort == p
		if conflicts || isDuplicate {
			return &c.published[i]
		}
	}
	return nil
}

// hostIP returns the address to publish on, or "" for all addresses.
func (c *container) hostIP(at project.Path, text string) string {
	ip, err := netip.ParseAddr(strings.Trim(text, "[]"))
	ip = ip.Unmap()
	switch {
	case text == "" || ip.IsUnspecified():
		return ""
	case err != nil:
		c.reject(at, "the host IP %q is not an IP address; correct it", text)
		return loopback
	case ip.IsLoopback():
		if ip.String() != loopback {
			c.warn(at, "the port is published on %s instead of %s, on the node that runs the service", loopback, text)
		}
		return loopback
	}
	c.pin(at, "the address "+text)
	return ip.String()
}
