//go:build root

package conformance

import (
	"errors"
	"net"
	"net/netip"
	"os"

	"github.com/musterhq/muster/agent/network/nettest"
	"github.com/musterhq/muster/agent/network/proxy"
)

// localRules returns Services with externalTrafficPolicy Local. External clients reach the given servers,
// which are on the node, and in-cluster clients reach all servers.
func (r *rig) localRules(servers ...int) proxy.Rules {
	rules, all := r.balanced(servers...), r.balanced(0, 1, 2)
	for i := range all.Services {
		vip := all.Services[i]
		vip.NodePort, vip.External = 0, nil
		outside := &rules.Services[i]
		outside.ClusterIP, outside.PreserveSource, outside.Silent = netip.Addr{}, true, len(servers) == 0
		inside := all.Services[i]
		inside.ClusterIP, inside.Inside = netip.Addr{}, true
		rules.Services = append(rules.Services, vip, inside)
	}
	return rules
}

func testLocal(r *rig) {
	fronts := []netip.AddrPort{r.ownAddress, r.givenAddress, r.nodePort}
	r.routeGiven()
	r.sync(r.localRules(0, 2))
	for _, network := range networks {
		for _, to := range fronts {
			r.spread(r.outside, network, to, 2)
			if got := r.ask(r.outside, network, to).Client.Addr(); got != r.outsideIP {
				r.t.Errorf("%s to %s: the server saw %s, want the client's address %s", network, to, got, r.outsideIP)
			}
			r.spread(r.client, network, to, 3)
			r.spread(r.node, network, to, 3)
		}
		if got := r.ask(r.client, network, r.nodePort).Client.Addr(); got != r.clientIP {
			r.t.Errorf("%s: the server saw %s, want the pod's address %s", network, got, r.clientIP)
		}
		r.spread(r.servers[0], network, r.ownAddress, 3)
	}
	r.sync(r.localRules())
	for _, network := range networks {
		for _, to := range fronts {
			r.ignored(r.outside, network, to)
			r.spread(r.client, network, to, 3)
			r.spread(r.node, network, to, 3)
		}
	}
	// Switch back to policy Cluster, and then to no endpoints.
	r.sync(r.balanced(1))
	for _, from := range []*nettest.Namespace{r.outside, r.client, r.node} {
		r.spread(from, "tcp", r.ownAddress, 1)
	}
	r.disableICMPRateLimit()
	r.sync(r.balanced())
	r.refused(r.outside, "tcp", r.ownAddress)
	r.refused(r.client, "tcp", r.ownAddress)
}

// testInternalLocal covers a Service with endpoints only on other nodes. With IPVS, connections from host
// processes are rejected, as in kube-proxy.
func testInternalLocal(r *rig) {
	rules := r.rules()
	for i := range rules.Services {
		rules.Services[i].NodePort, rules.Services[i].Silent = 0, true
	}
	r.sync(rules)
	for _, network := range networks {
		r.ignored(r.client, network, r.vip)
		if answer, err := r.node.Ask(network, r.vip, silence); err == nil {
			r.t.Errorf("%s from the node: answered by %s, want nothing", network, answer.Server)
		}
	}
}

// ignored makes one request that must be dropped, not rejected. A host process gets EPERM for a dropped
// packet.
func (r *rig) ignored(from *nettest.Namespace, network string, to netip.AddrPort) {
	r.t.Helper()
	answer, err := from.Ask(network, to, silence)
	if err == nil {
		r.t.Errorf("%s from %s to %s: answered by %s, want nothing", network, from.Name, to, answer.Server)
	} else if late, ok := errors.AsType[net.Error](err); (!ok || !late.Timeout()) && (from != r.node || !errors.Is(err, os.ErrPermission)) {
		r.t.Errorf("%s from %s to %s: %v, want nothing", network, from.Name, to, err)
	}
}
