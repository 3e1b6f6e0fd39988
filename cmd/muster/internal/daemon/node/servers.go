package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/memberaddr"
	"github.com/musterhq/muster/cmd/muster/internal/identity/enroll"
	"github.com/musterhq/muster/internal/membership/gossip"
	"github.com/musterhq/muster/internal/membership/join"
	"github.com/musterhq/muster/internal/process/badflag"
)

const (
	// serverAddressInterval is how often a node with --server-address checks whether it needs that address.
	serverAddressInterval = 30 * time.Second
	// searchWarnInterval limits the warnings about addresses that lead to no server.
	searchWarnInterval = time.Minute
	// learnTime is long enough for a node to learn a new address from a server that responds.
	learnTime = 40 * time.Second
	// impostorTime is how long the servers must be gone before a node follows one of the impostors.
	impostorTime = 15 * time.Minute
	// revokedInterval is how often an unregistered node asks whether it was revoked.
	revokedInterval = 2 * time.Second
)

// serversMovedError stops an agent whose servers all have new addresses.
type serversMovedError struct{ to join.Membership }

func (e serversMovedError) Error() string {
	return fmt.Sprintf("server addresses changed to %v", e.to.APIAddresses)
}

// CheckServerAddress validates --server-address.
func CheckServerAddress(host string) error {
	if _, err := netip.ParseAddr(host); host == "" || err == nil || len(validation.IsDNS1123Subdomain(host)) == 0 {
		return nil
	}
	return badflag.Errorf("server-address", "--server-address %q: specify an IP address or a lowercase DNS name, without a scheme or a port", host)
}

// searchFrom returns how the node at an address looks for servers, and the channel of the hosts that it finds.
func searchFrom(ip netip.Addr) (gossip.Search, <-chan string) {
	hosts := make(chan string, 1)
	broadcast := "255.255.255.255" // The kernel chooses the interface of the source address.
	if ip.Is6() {
		device, _ := deviceOf(ip) // Without it, only the broadcast fails.
		broadcast = "ff02::1%" + device
	}
	search := gossip.Search{Broadcast: memberaddr.Join(broadcast, memberaddr.GossipPort), Found: func(server netip.Addr) {
		select {
		case hosts <- server.String():
		default: // The server repeats its hello.
		}
	}}
	if ip.IsLoopback() {
		search.Broadcast = ""
	}
	return search, hosts
}

// followServers returns a serversMovedError when no known server responds, and a server of the cluster does at one of
// the hosts or at --server-address. While any known server responds, join.KeepServers follows the others.
func (n *node) followServers(ctx context.Context, hosts <-chan string) error {
	var configured <-chan time.Time
	if n.config.ServerAddress != "" {
		configured = time.After(0)
	}
	copies := impostors{}
	for warned := (time.Time{}); ; {
		var host string
		select {
		case <-ctx.Done():
			return nil
		case host = <-hosts:
		case <-configured:
			host, configured = n.config.ServerAddress, time.After(serverAddressInterval)
		}
		m, address := *n.member.Load(), memberaddr.Join(host, memberaddr.GRPCPort)
		if slices.Contains(m.APIAddresses, address) {
			continue
		}
		if err := join.CheckCertificate(ctx, n.pair, m.APIAddresses); err == nil || errors.Is(err, join.ErrRevoked) {
			copies.add(host)
			continue
		}
		if copies.has(host) && host != n.config.ServerAddress {
			continue
		}
		next, err := m.Relocated(ctx, address, n.pair, nil)
		if err == nil {
			n.config.Logger.Warn("servers have new addresses; restarting the agent", "servers", next.APIAddresses, "old", m.APIAddresses)
			return serversMovedError{next}
		}
		if ctx.Err() == nil && time.Since(warned) >= searchWarnInterval {
			warned = time.Now()
			n.config.Logger.Warn("no known server responds, and a new address cannot be used", "address", address, "error", err)
		}
	}
}

// impostors has the unknown hosts that sent hellos while a known server responded. A host that keeps doing so is not a
// server that has moved, but for example a copy of its virtual machine, which has valid certificates. The node must
// not switch to that copy while the real server restarts.
type impostors map[string]sightings

type sightings struct{ first, last time.Time }

func (s sightings) stale() bool { return time.Since(s.last) >= impostorTime }

func (i impostors) add(host string) {
	maps.DeleteFunc(i, func(_ string, s sightings) bool { return s.stale() })
	now := time.Now()
	i[host] = sightings{first: cmp.Or(i[host].first, now), last: now}
}

func (i impostors) has(host string) bool {
	s := i[host]
	return !s.stale() && s.last.Sub(s.first) > learnTime
}

// adopt switches to the servers' new addresses. No agent may be running.
func (n *node) adopt(m join.Membership) {
	n.member.Store(&m)
	if err := m.Save(n.config.DataDir); err != nil {
		n.config.Logger.Warn("saving the server list failed; the agent searches again at its next start", "path", n.config.DataDir, "error", err)
	}
}

// errRejoin ends a revoked agent that has a new join token, because no server responded when the agent started.
var errRejoin = errors.New("the node was revoked, and has a new join token")

// awaitRegistration completes the start of the service if the node was revoked, and therefore never registers.
// systemd would otherwise wait indefinitely, also for a server in the same process.
func (n *node) awaitRegistration(ctx context.Context, registered <-chan struct{}, servers []string) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-registered:
			return nil
		case <-time.After(revokedInterval):
		}
		if err := join.CheckCertificate(ctx, n.pair, servers); errors.Is(err, join.ErrRevoked) {
			if enroll.IsNewToken(*n.member.Load(), n.config.Join) {
				return errRejoin
			}
			n.config.Logger.Error("the servers reject this node; to rejoin, restart it with a new join token", "node", n.member.Load().Name, "error", err)
			n.config.ready()
			return nil
		}
	}
}

func (c *Config) ready() {
	if c.Ready != nil {
		c.Ready()
	}
}
