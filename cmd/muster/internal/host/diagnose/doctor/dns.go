package doctor

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"time"

	"github.com/miekg/dns"
	"github.com/vishvananda/netlink"

	"github.com/musterhq/muster/agent/network/podnetwork"
	"github.com/musterhq/muster/internal/linux/netlist"
)

const dnsTimeout = 2 * time.Second

const dnsRemedy = "Start the agent. If it is running, check its log: journalctl -u 'muster*', or muster machine logs MACHINE"

// readDNS resolves the API's name with this node's DNS server. It takes the address from the node's own
// interface, so that it never queries another host.
func readDNS(api string) Reading[string] {
	return func(ctx context.Context) (string, error) {
		address, err := dnsAddress()
		if err != nil {
			return "", err
		}
		return queryDNS(ctx, address, api)
	}
}

func dnsAddress() (string, error) {
	link, err := netlink.LinkByName(podnetwork.DNSDevice)
	if err != nil {
		return "", &Fault{fmt.Sprintf("DNS is not running on this node: interface %s is missing.", podnetwork.DNSDevice), dnsRemedy}
	}
	addresses, err := netlist.Addresses(link, netlink.FAMILY_ALL)
	if err != nil {
		return "", err
	}
	addresses = slices.DeleteFunc(addresses, func(a netlink.Addr) bool { return a.IP.IsLinkLocalUnicast() })
	if len(addresses) == 0 {
		return "", &Fault{fmt.Sprintf("DNS is not running on this node: interface %s has no address.", podnetwork.DNSDevice), dnsRemedy}
	}
	return net.JoinHostPort(addresses[0].IP.String(), strconv.Itoa(dnsPort)), nil
}

func queryDNS(ctx context.Context, address, api string) (string, error) {
	client := dns.Client{Timeout: dnsTimeout}
	question := dns.TypeA
	if at, err := netip.ParseAddrPort(address); err == nil && at.Addr().Is6() {
		question = dns.TypeAAAA // The DNS address is in the same CIDR as the API's Service.
	}
	reply, _, err := client.ExchangeContext(ctx, new(dns.Msg).SetQuestion(api, question), address)
	if err != nil {
		return "", &Fault{fmt.Sprintf("This node's DNS server is not responding at %s: %s.", address, reason(err)), dnsRemedy}
	}
	if len(reply.Answer) == 0 {
		return "", &Fault{fmt.Sprintf("This node's DNS server at %s cannot resolve %s", address, api), "Check that the Service exists: kubectl get service kubernetes"}
	}
	return address, nil
}

func evaluateDNS(address string) Finding {
	return passed("Resolves the API's name at " + address + ". Upstream servers are not tested.")
}
