package network

import (
	"net/netip"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/network/podnetwork"
	"github.com/musterhq/muster/agent/network/proxy"
)

// addressesAnnotation lists the addresses of a node's interfaces that are not in its status, separated by commas. The node's pods
// connect from these addresses to the public address of another node, which must not take them for outside clients.
const addressesAnnotation = "muster.io/other-addresses"

// otherAddresses returns the value of addressesAnnotation for this node.
func (c *Config) otherAddresses(self *corev1.Node) string {
	var listed []string
	for _, services := range c.Plan.ServiceCIDRs() {
		addresses, _ := proxy.AllNodeAddresses(services) // The next change of an address repeats this.
		addresses = slices.DeleteFunc(addresses, func(a netip.Addr) bool {
			isInPods := slices.ContainsFunc(c.Plan.PodCIDRs(), func(pods netip.Prefix) bool { return pods.Contains(a) })
			return a == c.NodeIP || a == secondaryIPOf(self) || !a.IsGlobalUnicast() || isInPods
		})
		slices.SortStableFunc(addresses, func(a, b netip.Addr) int { return rank(a.IsPrivate()) - rank(b.IsPrivate()) })
		for _, a := range addresses[:min(len(addresses), podnetwork.MaxOtherAddresses/2)] {
			listed = append(listed, a.String())
		}
	}
	return strings.Join(listed, ",")
}

// otherAddressesOf parses the annotation of a Node, and skips what is invalid.
func otherAddressesOf(n *corev1.Node) (addresses [podnetwork.MaxOtherAddresses]netip.Addr) {
	texts := strings.SplitN(n.Annotations[addressesAnnotation], ",", len(addresses))
	for i, text := range texts {
		if a, err := netip.ParseAddr(text); err == nil {
			addresses[i] = a.Unmap().WithZone("")
		}
	}
	return addresses
}
