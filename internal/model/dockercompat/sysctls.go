package dockercompat

import (
	"slices"
	"strings"
)

// networkSysctls affect only the pod's network namespace. A name that ends with * is a prefix.
var networkSysctls = strings.Fields(`net.core.somaxconn net.unix.max_dgram_qlen net.mptcp.enabled
	net.ipv4.conf.* net.ipv4.tcp_* net.ipv4.icmp_* net.ipv4.igmp_* net.ipv4.fib_multipath_* net.ipv4.fwmark_reflect
	net.ipv4.ip_* net.ipv4.udp_rmem_min net.ipv4.udp_wmem_min net.ipv4.udp_l3mdev_accept net.ipv4.raw_l3mdev_accept
	net.ipv6.conf.* net.ipv6.icmp.* net.ipv6.fib_multipath_* net.ipv6.fwmark_reflect net.ipv6.bindv6only net.ipv6.ip_nonlocal_bind
	net.netfilter.nf_conntrack_tcp_* net.netfilter.nf_conntrack_udp_timeout* net.netfilter.nf_conntrack_generic_timeout
	net.netfilter.nf_conntrack_icmp_timeout net.netfilter.nf_conntrack_icmpv6_timeout net.netfilter.nf_conntrack_acct`)

// harmfulSysctls are the exceptions, by their last element. They allocate memory outside the pod's cgroup, change the whole
// machine on older kernels, or make the pod respond to ARP for its neighbours.
var harmfulSysctls = strings.Fields(`tcp_child_ehash_entries tcp_allowed_congestion_control proxy_arp_pvlan`)

// machineSysctls begin with "net.", but Linux has only one value for all network namespaces.
var machineSysctls = strings.Fields(`net.core.rmem_max net.core.wmem_max net.core.rmem_default net.core.wmem_default
	net.core.netdev_* net.core.default_qdisc net.ipv4.tcp_mem net.ipv4.udp_mem net.ipv4.tcp_max_orphans net.ipv4.tcp_low_latency
	net.ipv4.neigh.default.* net.ipv6.neigh.default.* net.netfilter.nf_conntrack_max net.nf_conntrack_max`)

// AllowsSysctl reports whether every node lets a pod with ContainerOptions and its own network namespace set a sysctl.
// The name's elements are separated by dots. Pod Security knows nothing of this rule.
func AllowsSysctl(name string) bool {
	last := name[strings.LastIndex(name, ".")+1:]
	return matchesSysctl(networkSysctls, name) && !slices.Contains(harmfulSysctls, last) && !IsMachineSysctl(name)
}

// IsMachineSysctl reports whether a sysctl below "net." is known to have no namespace.
func IsMachineSysctl(name string) bool { return matchesSysctl(machineSysctls, name) }

func matchesSysctl(patterns []string, name string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		prefix, isPrefix := strings.CutSuffix(pattern, "*")
		return name == pattern || (isPrefix && strings.HasPrefix(name, prefix))
	})
}
