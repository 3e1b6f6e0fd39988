package cluster

import (
	"context"
	"maps"
	"net/netip"

	"google.golang.org/grpc/peer"

	"github.com/musterhq/muster/internal/model/nodelink"
)

// sharedAddresses is the CIDR of carrier-grade NAT (RFC 6598), which VPNs also use.
var sharedAddresses = netip.MustParsePrefix("100.64.0.0/10")

// ExternalIPs returns the servers' external addresses, from the local state.
func (s *Service) ExternalIPs() nodelink.ExternalIPs {
	return externalIPs(s.servers(s.config.Replica.Store().View()))
}

func externalIPs(servers map[string]Addresses) nodelink.ExternalIPs {
	out := nodelink.ExternalIPs{}
	for _, a := range servers {
		if api, err := netip.ParseAddrPort(a.API); err == nil && a.ExternalIP.IsValid() {
			out[api.Addr()] = a.ExternalIP
		}
	}
	return out
}

// externalIPsFor returns the external addresses that the caller needs. A caller that connects from a private
// address, or from a server, reaches the advertised addresses and needs none.
func externalIPsFor(ctx context.Context, servers map[string]Addresses) nodelink.ExternalIPs {
	caller, ok := peer.FromContext(ctx)
	if !ok || caller.Addr == nil {
		return nil
	}
	from, _ := netip.ParseAddrPort(caller.Addr.String())
	source := from.Addr().Unmap()
	if !source.IsGlobalUnicast() || source.IsPrivate() || sharedAddresses.Contains(source) {
		return nil
	}
	for _, a := range servers {
		if api, err := netip.ParseAddrPort(a.API); err == nil && api.Addr() == source {
			return nil
		}
	}
	out := externalIPs(servers)
	maps.DeleteFunc(out, func(_, external netip.Addr) bool { return external.Is6() != source.Is6() })
	return out
}
