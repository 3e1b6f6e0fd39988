package network

import (
	"context"
	"net/netip"
	"slices"
	"sync/atomic"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/network/announce"
	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/lbpool"
	"github.com/musterhq/muster/internal/model/warning"
	"github.com/musterhq/muster/sdk"
)

// announceAddresses answers ARP and NDP for the load balancer IPs that this node owns.
func (m *Manager) announceAddresses(ctx context.Context, wire announce.Wire) error {
	if host, ok := wire.(*announce.Networks); ok && m.repairs.kernel != nil {
		m.repairs.spawn(host.Watch(m.repairs.kernel))
	}
	owner := addressOwner{cfg: m.cfg, reachesQuorum: m.reachability.reachesQuorum}
	var sample atomic.Pointer[corev1.Service]
	announcer := announce.New(announce.Config{
		Wire: wire, Ask: m.reachability.queryPeers, Problem: owner.recordAnnounceEvent, Logger: m.cfg.Logger.With("component", "announce"),
		Synced: func(ctx context.Context) error {
			if err := await(ctx, m.ready); err != nil {
				return err
			}
			return m.cfg.Services.WaitSynced(ctx)
		},
		Owned: func() []netip.Addr {
			addresses, one := owner.ownedAddresses()
			sample.Store(one)
			return addresses
		},
		Majority: func(ctx context.Context) bool { return owner.stillOwns(ctx, sample.Load()) },
	})
	defer m.cfg.Services.OnChange(func(old, new *corev1.Service) {
		if (old != nil && lbpool.FromPool(&old.Status)) || (new != nil && lbpool.FromPool(&new.Status)) {
			announcer.Notify()
		}
	})()
	return announcer.Run(ctx)
}

// addressOwner knows which load balancer IPs this node owns.
type addressOwner struct {
	cfg           *Config
	reachesQuorum func(context.Context) bool
}

func (o addressOwner) owns(s *corev1.Service) bool {
	return s != nil && lbpool.Owner(&s.Status) == o.cfg.NodeName
}

// ownedAddresses also returns one of their Services that another node would take over if this
// one were lost. One with the policy Local may have nowhere to go, and is the last choice.
func (o addressOwner) ownedAddresses() (addresses []netip.Addr, sample *corev1.Service) {
	for address, s := range lbpool.Announcers(o.cfg.Services.List()) {
		if !o.owns(s) {
			continue
		}
		addresses = append(addresses, address)
		if sample == nil || sample.Spec.ExternalTrafficPolicy == corev1.ServiceExternalTrafficPolicyLocal {
			sample = s
		}
	}
	slices.SortFunc(addresses, netip.Addr.Compare)
	return addresses, sample
}

// stillOwns reads the Service from the servers. After an outage they may respond before the watch has
// resumed, and the node must not announce addresses that have since moved.
func (o addressOwner) stillOwns(ctx context.Context, cached *corev1.Service) bool {
	if cached == nil {
		return o.reachesQuorum(ctx)
	}
	s, err := sdk.Get[*corev1.Service](ctx, o.cfg.Client, cached.Namespace, cached.Name)
	return err == nil && o.owns(s)
}

// recordAnnounceEvent records a warning event on the Service that has the address.
func (o addressOwner) recordAnnounceEvent(t announce.Problem) {
	reason, message := describeAnnounceProblem(o.cfg.NodeName, t)
	for _, s := range o.cfg.Services.List() {
		if o.owns(s) && slices.Contains(lbpool.Addresses(s), t.Address) {
			o.cfg.Recorder.Event(s, corev1.EventTypeWarning, reason, "%s", message)
		}
	}
}

// describeAnnounceProblem returns an event's reason, and its message with a finding.
func describeAnnounceProblem(node string, t announce.Problem) (reason string, message error) {
	if t.ConflictingMAC != "" {
		return "AddressConflict", warning.UnusableAddress(finding.AddressConflict, t.Address.String()).Errorf(
			"The host with MAC address %s also uses %s, so clients may reach either host: remove the address from that host or from the load balancer pool", t.ConflictingMAC, t.Address)
	}
	return "AddressOutsideNetwork", warning.UnusableAddress(finding.AddressOutsideNetwork, t.Address.String()).Errorf(
		"Node %s is not on a subnet that contains %s, so the address cannot be announced: use addresses from the nodes' subnet in the load balancer pool", node, t.Address)
}
