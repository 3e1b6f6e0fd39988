package etcfiles

import (
	"net/netip"
	"os"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/host/nameservers"
)

// Limits of a pod's resolv.conf, as in Kubernetes.
const (
	maxSearches    = 32
	maxNameservers = 3
)

// resolvConf returns the pod's resolv.conf, according to its dnsPolicy and dnsConfig.
func (n Node) resolvConf(pod *corev1.Pod) (string, error) {
	var c resolver
	policy := pod.Spec.DNSPolicy
	cluster := policy == corev1.DNSClusterFirstWithHostNet || ((policy == corev1.DNSClusterFirst || policy == "") && !pod.Spec.HostNetwork)
	if policy != corev1.DNSNone {
		own, err := os.ReadFile(nameservers.Path())
		if err != nil && !os.IsNotExist(err) {
			return "", err
		}
		c = parseResolver(string(own))
		if !pod.Spec.HostNetwork {
			c.servers = n.reachable(c.servers)
		}
	}
	if cluster && len(n.ClusterDNS) > 0 {
		d := n.ClusterDomain
		c.servers = nil
		for _, a := range n.ClusterDNS {
			c.servers = append(c.servers, a.String())
		}
		c.searches = unique(append([]string{pod.Namespace + ".svc." + d, "svc." + d, d}, c.searches...))
		c.options = []string{"ndots:5"}
	}
	c.extend(pod.Spec.DNSConfig)
	return c.String(), nil
}

// reachable replaces name servers on the host's loopback, which a pod cannot reach, with the cluster DNS,
// which forwards to them.
func (n Node) reachable(servers []string) []string {
	if len(n.ClusterDNS) == 0 {
		return servers
	}
	var out []string
	for _, server := range servers {
		if a, err := netip.ParseAddr(server); err == nil && a.IsLoopback() {
			server = n.ClusterDNS[0].String()
		}
		out = append(out, server)
	}
	return unique(out)
}

type resolver struct{ servers, searches, options []string }

func parseResolver(text string) resolver {
	var c resolver
	for line := range strings.Lines(text) {
		f := strings.Fields(line)
		if len(f) < 2 {
			continue
		}
		switch f[0] {
		case "nameserver":
			c.servers = append(c.servers, f[1])
		case "search":
			c.searches = nil
			for _, s := range f[1:] {
				if s != "." {
					c.searches = append(c.searches, strings.TrimSuffix(s, "."))
				}
			}
		case "options":
			c.options = append(c.options, f[1:]...)
		}
	}
	return c
}

func (c *resolver) extend(d *corev1.PodDNSConfig) {
	if d == nil {
		return
	}
	c.servers = unique(append(c.servers, d.Nameservers...))
	c.searches = unique(append(c.searches, d.Searches...))
	for _, o := range d.Options {
		text := o.Name
		if o.Value != nil && *o.Value != "" {
			text += ":" + *o.Value
		}
		kept := slices.DeleteFunc(c.options, func(old string) bool {
			name, _, _ := strings.Cut(old, ":")
			return name == o.Name
		})
		c.options = append(kept, text)
	}
}

func (c resolver) String() string {
	var b strings.Builder
	if len(c.searches) > 0 {
		b.WriteString("search " + strings.Join(c.searches[:min(len(c.searches), maxSearches)], " ") + "\n")
	}
	for _, s := range c.servers[:min(len(c.servers), maxNameservers)] {
		b.WriteString("nameserver " + s + "\n")
	}
	if len(c.options) > 0 {
		b.WriteString("options " + strings.Join(c.options, " ") + "\n")
	}
	return b.String()
}

func unique(list []string) []string {
	var out []string
	for _, s := range list {
		if !slices.Contains(out, s) {
			out = append(out, s)
		}
	}
	return out
}
