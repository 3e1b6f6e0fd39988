package machines

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
)

// Internet connects the routers of sites. It has no route to the outside, and silently drops
// packets for addresses that no router has. Take public addresses from the documentation ranges
// 192.0.2.0/24, 198.51.100.0/24 and 203.0.113.0/24.
type Internet struct {
	netns string
}

// Router is a site with an uplink to an Internet. It does not hairpin: the site's machines cannot
// reach the site's public address.
type Router struct {
	*Site
	// PublicIP is the address at which other sites see this site.
	PublicIP string

	internet *Internet
	// restore removes the current delay, if there is one.
	restore func()
}

// upstream is the address of the Internet's end of every uplink.
const upstream = "203.0.113.254"

// NewInternet creates an Internet that lasts until the test ends.
func NewInternet(t testing.TB) *Internet {
	t.Helper()
	i := &Internet{netns: newNamespace(t, "internet")}
	runIn(t, i.netns, forwarding+`
ip addr add `+upstream+`/32 dev lo
ip route add blackhole default`)
	return i
}

// forwarding makes a namespace a router. The router sends no ICMP "fragmentation needed", like many
// on the internet.
const forwarding = `ip link set lo up
sysctl -qe net.ipv4.ip_forward=1 net.ipv4.conf.{all,default}.rp_filter=0 net.bridge.bridge-nf-call-iptables=0
nft -f - <<END
table ip router {
	set blocked { type inet_proto . inet_service; }
	chain output { type filter hook output priority 0; icmp type destination-unreachable drop; }
	chain forward {
		type filter hook forward priority 0
		meta l4proto . th dport @blocked drop
		meta l4proto . th sport @blocked drop
	}
	chain input { type filter hook input priority 0; }
	chain in { type nat hook prerouting priority dstnat; }
	chain out { type nat hook postrouting priority srcnat; }
}
END`

// Public creates a site for one machine that has a public address on its interface, like a rented
// server. Boot the machine with that address.
func (i *Internet) Public(t testing.TB, address string) *Router {
	t.Helper()
	r := i.connect(t, address, address, 32)
	r.Must(t, "ip route add "+address+" dev br0")
	return r
}

// Segment creates a site like a hosting provider's network: the /24 that contains address, whose machines have public
// addresses and no firewall.
func (i *Internet) Segment(t testing.TB, address string) *Router {
	t.Helper()
	r := i.connect(t, gateway(address), address, 24)
	subnet := strings.TrimSuffix(r.PublicIP, "254") + "0/24"
	runIn(t, i.netns, fmt.Sprintf("ip route add %s via %s dev %s onlink", subnet, r.PublicIP, r.netns))
	return r
}

// Attract makes the Internet and the site's router send a network's packets to a machine of the site.
func (r *Router) Attract(t testing.TB, network, machine string) {
	t.Helper()
	runIn(t, r.internet.netns, fmt.Sprintf("ip route replace %s via %s dev %s onlink", network, r.PublicIP, r.netns))
	r.Must(t, "ip route replace "+network+" via "+machine)
}

// NAT creates a site like a home network: the /24 that contains private, behind a router that
// masquerades with random source ports and accepts no inbound connections. Several sites can use
// the same private addresses.
func (i *Internet) NAT(t testing.TB, public, private string) *Router {
	t.Helper()
	r := i.connect(t, public, private, 24)
	r.Must(t, `ip addr add `+public+`/32 dev wan
nft add rule router out oifname wan masquerade fully-random
nft add rule router forward iifname wan ct state != '{ established, related }' drop
nft add rule router input ip daddr != `+gateway(private)+` drop`)
	return r
}

// OneToOne creates a site like a cloud's network: the /24 that contains private, whose router
// translates between private and public, and keeps the ports.
func (i *Internet) OneToOne(t testing.TB, public, private string) *Router {
	t.Helper()
	r := i.connect(t, public, private, 24)
	r.Must(t, fmt.Sprintf(`ip addr add %[1]s/32 dev wan
nft add rule router in iifname wan ip daddr %[1]s dnat to %[2]s
nft add rule router out oifname wan ip saddr %[2]s snat to %[1]s
nft add rule router input ip daddr %[1]s drop`, public, private))
	return r
}

// connect creates a site and its router. The router's interface wan is a bridge, so that Delay can
// insert a filter between wan and the uplink.
func (i *Internet) connect(t testing.TB, public, inside string, bits int) *Router {
	t.Helper()
	r := &Router{Site: New(t), PublicIP: public, internet: i}
	r.bits = bits
	r.Must(t, forwarding+fmt.Sprintf(`
ip addr add %[1]s/%[2]d dev br0
ip link add wan address 02:00:00:00:00:01 up type bridge
ip link add uplink up master wan type veth peer name %[3]s netns %[4]s
ip route add default via %[5]s dev wan onlink
ip -n %[4]s link set %[3]s up
ip -n %[4]s route add %[6]s dev %[3]s`, gateway(inside), bits, r.netns, i.netns, upstream, public))
	if bits == 32 { // The router lacks the public address, but must respond to ARP requests for it.
		r.Must(t, "sysctl -q net.ipv4.conf.wan.proxy_arp=1 net.ipv4.neigh.wan.proxy_delay=0")
	}
	t.Cleanup(r.removeDelay)
	return r
}

// gateway returns the default gateway of a machine with the address.
func gateway(address string) string { return address[:strings.LastIndex(address, ".")] + ".254" }

// Must runs a Bash script in the router's network namespace, and ends the test if the script fails.
func (r *Router) Must(t testing.TB, script string) {
	t.Helper()
	runIn(t, r.netns, script)
}

func runIn(t testing.TB, netns, script string) {
	t.Helper()
	if _, err := harness.Run(context.Background(), "", "ip", "netns", "exec", netns, "bash", "-ec", script); err != nil {
		t.Fatal(err)
	}
}

// ChangeAddress gives a NAT router another public address, as a provider does. The router forgets
// its connections, and the machines behind it are not notified.
func (r *Router) ChangeAddress(t testing.TB, public string) {
	t.Helper()
	r.Must(t, fmt.Sprintf(`ip addr add %[1]s/32 dev wan
ip -n %[3]s route add %[1]s dev %[4]s
ip -n %[3]s route del %[2]s
ip addr del %[2]s/32 dev wan`, public, r.PublicIP, r.internet.netns, r.netns))
	r.PublicIP = public
}

// Block silently drops the packets from and to a "tcp" or "udp" port that cross the router, until
// unblock is called.
func (r *Router) Block(t testing.TB, protocol string, port int) (unblock func()) {
	t.Helper()
	element := fmt.Sprintf(" element router blocked '{ %s . %d }'", protocol, port)
	r.Must(t, "nft add"+element)
	return func() { r.Must(t, "nft delete"+element) }
}

// SetMTU sets the MTU of the uplink. Larger packets are fragmented or, if they forbid that, dropped
// without an ICMP error.
func (r *Router) SetMTU(t testing.TB, mtu int) {
	t.Helper()
	r.Must(t, fmt.Sprintf("ip link set wan mtu %[1]d; ip -n %[2]s link set %[3]s mtu %[1]d", mtu, r.internet.netns, r.netns))
}
