package connectivity

import (
	"context"
	"fmt"
	"net/netip"

	"github.com/vishvananda/netns"

	"github.com/musterhq/muster/agent/network/podnetwork"
	"github.com/musterhq/muster/internal/model/nodefault"
)

// firewallRemedy ends the messages about packets that this machine drops.
const firewallRemedy = "run `muster firewall` on the node to allow pod traffic"

func fault(reason string, uncertain bool, format string, args ...any) Fault {
	return Fault{nodefault.Fault{Reason: reason, Message: fmt.Sprintf(format, args...)}, uncertain}
}

// testForwarding transfers data between the two pods. The node routes these packets, so they pass the FORWARD
// chain. Ping would not do, because ufw forwards it and nothing else.
func (p *probe) testForwarding(ctx context.Context) Fault {
	return p.testFamily(ctx, 0, nodefault.ForwardingBlocked)
}

func (p *probe) testSecondaryFamily(ctx context.Context) Fault {
	if len(p.server.Addresses) == 1 {
		return Fault{}
	}
	return p.testFamily(ctx, 1, nodefault.SecondaryFamilyBlocked)
}

func (p *probe) testFamily(ctx context.Context, family int, reason string) Fault {
	to := p.server.Addresses[family]
	err := retry(ctx, func(ctx context.Context) error {
		return transfer(ctx, p.client.Namespace, p.server.Namespace, to, 2*p.client.MTU)
	})
	if err == nil {
		return Fault{}
	}
	control := once(ctx, func(ctx context.Context) error {
		return transfer(ctx, p.server.Namespace, p.server.Namespace, to, 2*p.client.MTU)
	})
	if control != nil {
		return fault(reason, true, "a test pod cannot even connect to itself (%s): the machine may be overloaded", cause(control))
	}
	name, setting := "IPv4", "net.ipv4.ip_forward"
	if to.Is6() {
		name, setting = "IPv6", "net.ipv6.conf.all.forwarding"
	}
	return fault(reason, false, "pods on this node cannot connect to each other over %s, because a firewall's FORWARD chain blocks %s or %s is 0: %s",
		name, podnetwork.DefaultBridge, setting, firewallRemedy)
}

// testDNS queries this node's DNS server. These packets pass the INPUT chain.
func (p *probe) testDNS(ctx context.Context) Fault {
	ask := func(from netns.NsHandle) func(context.Context) error {
		return func(ctx context.Context) error { return query(ctx, from, p.DNS, p.Name) }
	}
	// The host asks before and after the pod, so that a server that starts or stops meanwhile is not a firewall.
	control := once(ctx, ask(p.host))
	if retry(ctx, ask(p.client.Namespace)) == nil {
		return Fault{}
	}
	if control != nil || once(ctx, ask(p.host)) != nil {
		return fault(nodefault.DNSBlocked, true, "cluster DNS at %s responds neither to pods nor to the node: check the agent with `muster health`", p.DNS)
	}
	return fault(nodefault.DNSBlocked, false, "pods on this node cannot reach cluster DNS at %s, because a firewall's INPUT chain blocks %s: %s",
		p.DNS, podnetwork.DefaultBridge, firewallRemedy)
}

func (p *probe) testService(ctx context.Context) Fault {
	if !p.Service.IsValid() || p.connects(ctx, p.client.Namespace, p.Service) {
		return Fault{}
	}
	if once(ctx, func(ctx context.Context) error { return connect(ctx, p.host, p.Service) }) != nil {
		return fault(nodefault.ServiceUnreachable, true,
			"neither pods nor the node can connect to the API's Service at %s: check the servers with `muster member list`, and the proxy with `muster health`", p.Service)
	}
	return fault(nodefault.ServiceUnreachable, false, "pods on this node cannot connect to the API's Service at %s, although the node can: %s", p.Service, firewallRemedy)
}

func (p *probe) connects(ctx context.Context, from netns.NsHandle, to netip.AddrPort) bool {
	return retry(ctx, func(ctx context.Context) error { return connect(ctx, from, to) }) == nil
}
