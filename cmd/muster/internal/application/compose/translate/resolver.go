package translate

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/project"
)

func (c *container) setHosts() {
	pod := &c.pod.Spec
	hostname := c.spec.Hostname
	switch {
	case hostname == "":
	case strings.Contains(hostname, "{{"):
		c.reject(c.at.At("hostname"), "Swarm templates are not supported by this version of Muster; remove hostname")
	case pod.HostNetwork:
		c.warn(c.at.At("hostname"), "hostname has no effect with network_mode: host")
	default:
		if len(validation.IsDNS1123Subdomain(hostname)) > 0 || len(hostname) > validation.DNS1123LabelMaxLength {
			hostname = Name(hostname)
			c.warn(c.at.At("hostname"), "the container's hostname is %s, because Kubernetes does not allow %s", hostname, c.spec.Hostname)
		}
		pod.HostnameOverride = cmp.Or(pod.HostnameOverride, &hostname)
	}
	for _, name := range sortedKeys(c.spec.ExtraHosts) {
		for _, address := range c.spec.ExtraHosts[name] {
			for host := range strings.FieldsSeq(name) { // Docker copies the text to /etc/hosts.
				c.addHost(host, address)
			}
		}
	}
}

func (c *container) addHost(name, address string) {
	at := c.at.At("extra_hosts", name)
	if address == "host-gateway" {
		node := c.useNode(at, "host-gateway")
		if node == "" {
			return
		}
		address = c.options.NodeIP
		if address == "" {
			c.reportUnknownGateway(at, name)
			return
		}
	}
	ip, err := netip.ParseAddr(address)
	alias := corev1.HostAlias{IP: ip.String(), Hostnames: []string{strings.ToLower(name)}}
	isSame := func(other corev1.HostAlias) bool {
		return other.IP == alias.IP && other.Hostnames[0] == alias.Hostnames[0]
	}
	switch {
	case err != nil:
		c.reject(at, "extra_hosts: %q is not an IP address; write %s=ADDRESS", address, name)
	case len(validation.IsDNS1123Subdomain(alias.Hostnames[0])) > 0:
		c.reject(at, "extra_hosts: Kubernetes does not allow the name %s; use only letters, digits, '-' and '.'", name)
	case !slices.ContainsFunc(c.pod.Spec.HostAliases, isSame):
		c.pod.Spec.HostAliases = append(c.pod.Spec.HostAliases, alias)
	}
}

func (c *container) reportUnknownGateway(at project.Path, name string) {
	if c.options.ReadsImages {
		c.reject(at, "extra_hosts: cannot read the address of node %s for host-gateway; write %s=ADDRESS", c.options.Node, name)
		return
	}
	c.warn(at, "extra_hosts: the objects lack %s, because only up looks up the address of host-gateway; write %[1]s=ADDRESS", name)
}

// maxNameservers is the limit of resolv.conf.
const maxNameservers = 3

// setDNS keeps the cluster's DNS server first, because Docker also resolves the services before it uses the key dns.
func (c *container) setDNS() {
	pod := &c.pod.Spec
	if pod.HostNetwork {
		pod.DNSPolicy = cmp.Or(pod.DNSPolicy, corev1.DNSDefault)
	}
	if len(c.spec.DNS)+len(c.spec.DNSSearch)+len(c.spec.DNSOpts) == 0 {
		return
	}
	pod.DNSConfig = cmp.Or(pod.DNSConfig, &corev1.PodDNSConfig{})
	config := pod.DNSConfig
	for _, server := range c.spec.DNS {
		ip, err := netip.ParseAddr(server)
		switch {
		case err != nil:
			c.reject(c.at.At("dns", server), "dns: %q is not an IP address; correct it", server)
		case pod.HostNetwork:
			pod.DNSPolicy = corev1.DNSNone
		default:
			c.warn(c.at.At("dns"), "the servers in dns come after cluster DNS; to resolve a private domain, add it to coredns-custom")
		}
		config.Nameservers = appendNew(config.Nameservers, ip.String())
	}
	config.Nameservers = config.Nameservers[:min(len(config.Nameservers), maxNameservers)]
	for _, domain := range c.spec.DNSSearch {
		config.Searches = appendNew(config.Searches, strings.ToLower(domain))
	}
	for _, option := range c.spec.DNSOpts {
		name, value, hasValue := strings.Cut(option, ":")
		config.Options = slices.DeleteFunc(config.Options, func(o corev1.PodDNSConfigOption) bool { return o.Name == name })
		entry := corev1.PodDNSConfigOption{Name: name}
		if hasValue {
			entry.Value = &value
		}
		config.Options = append(config.Options, entry)
	}
}
