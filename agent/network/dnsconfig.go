package network

import (
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"

	"github.com/musterhq/muster/agent/network/dns"
	"github.com/musterhq/muster/agent/network/podnetwork"
	"github.com/musterhq/muster/agent/node"
	"github.com/musterhq/muster/internal/model/corefile"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/informer"
)

// dnsConfigRetry is the delay between attempts to watch the ConfigMap, after a server has rejected the watch.
const dnsConfigRetry = time.Minute

// prepareDNS runs the DNS server once start is called, or from the checkpoint if that takes too
// long. Call start when Services, EndpointSlices and Nodes are synced. Its channel is closed when
// the server listens.
func (m *Manager) prepareDNS(ctx context.Context, group *errgroup.Group) (start func() (<-chan struct{}, error), err error) {
	server, err := dns.New(dns.Config{
		Address: m.cfg.ClusterDNS, Device: podnetwork.DNSDevice, Domain: m.cfg.ClusterDomain, Watcher: m.repairs.kernel,
		Services: m.cfg.Services, EndpointSlices: m.cfg.EndpointSlices, Namespaces: m.namespacesAt, Pod: m.podAt,
		Confined:    m.confinement.confines,
		Known:       func() bool { return m.checkpointed || (m.cfg.Services.HasSynced() && m.cfg.EndpointSlices.HasSynced()) },
		ServiceCIDR: m.cfg.ServiceCIDR, ClusterCIDR: m.cfg.ClusterCIDR,
		Second: []netip.Prefix{m.cfg.Plan.Second.ServiceCIDR, m.cfg.Plan.Second.PodCIDR}, Metrics: m.cfg.Metrics, Logger: m.cfg.Logger,
	})
	if err != nil {
		return nil, err
	}
	known, online := make(chan struct{}), make(chan struct{})
	group.Go(func() error { return m.customDNS.sync(ctx, server, func() { close(known) }) })
	group.Go(func() error {
		if m.awaitResume(ctx, online) {
			m.cfg.Logger.Info("serving DNS before the node is set up", "checkpoint", m.checkpointed)
		}
		if ctx.Err() != nil {
			return nil
		}
		defer m.cfg.Services.OnChange(server.ServiceChanged)()
		defer m.cfg.EndpointSlices.OnChange(func(_, _ *discoveryv1.EndpointSlice) { server.Changed() })()
		return server.Run(ctx)
	})
	return func() (<-chan struct{}, error) {
		if err := await(ctx, known); err != nil { // Otherwise custom names could get NXDOMAIN.
			return nil, err
		}
		close(online)
		group.Go(func() error { m.saveCheckpoints(ctx); return nil })
		group.Go(func() error { m.syncDNSPeers(ctx, server); return nil })
		return server.Ready(), nil
	}, nil
}

// syncDNSPeers chooses the nodes that answer this node's queries while the agent is stopped.
func (m *Manager) syncDNSPeers(ctx context.Context, server *dns.Server) {
	if m.cfg.CNIDir != "" { // The nodes' addresses in a plugin's network are unknown.
		server.SetPeers(nil)
		return
	}
	changed := make(chan struct{}, 1)
	defer m.cfg.Nodes.OnChange(func(old, new *corev1.Node) {
		if old == nil || new == nil || node.IsReady(old) != node.IsReady(new) || peerOf(old) != peerOf(new) {
			wait.Notify(changed)
		}
	})()
	for await(ctx, changed) == nil {
		var peers []netip.Addr
		for _, p := range ReadyPeers(m.cfg.Nodes.List(), m.cfg.NodeName, dns.MaxPeers) {
			peers = append(peers, p.Gateway())
		}
		server.SetPeers(peers)
	}
}

// customDNS watches the coredns-custom ConfigMap.
type customDNS struct {
	informer *informer.Informer[*corev1.ConfigMap]
	logger   *slog.Logger
	err      atomic.Pointer[error] // the result of parsing the ConfigMap
}

func newCustomDNS(client *sdk.Client, logger *slog.Logger) *customDNS {
	options := informer.Options{Namespace: corefile.Namespace, FieldSelector: "metadata.name=" + corefile.Name, Logger: logger}
	return &customDNS{informer: informer.New[*corev1.ConfigMap](client, options), logger: logger}
}

// sync applies the coredns-custom ConfigMap to the DNS server, and ignores an invalid one. It calls
// known after the first response from a server.
func (c *customDNS) sync(ctx context.Context, server *dns.Server, known func()) error {
	defer c.informer.OnChange(func(_, new *corev1.ConfigMap) {
		config, err := corefile.Config{}, error(nil)
		if new != nil {
			config, err = corefile.Read(new.Data)
		}
		if err != nil {
			err = fmt.Errorf("ConfigMap %s/%s is ignored: %w", corefile.Namespace, corefile.Name, err)
			c.logger.Warn("invalid custom DNS configuration; keeping the previous configuration", "error", err)
		} else {
			server.Configure(config)
		}
		c.err.Store(&err)
	})()
	known = sync.OnceFunc(known)
	synced := make(chan struct{})
	go func() {
		defer close(synced)
		if c.informer.WaitSynced(ctx) == nil {
			known()
		}
	}()
	defer func() { <-synced }()
	for ctx.Err() == nil {
		err := c.informer.Run(ctx)
		known()
		if ctx.Err() == nil {
			c.logger.Warn("watching the custom DNS configuration failed; retrying", "error", err)
		}
		wait.Sleep(ctx, dnsConfigRetry)
	}
	return nil
}

// DNSConfigError returns why the coredns-custom ConfigMap is invalid, or nil.
func (c *customDNS) DNSConfigError() error {
	if err := c.err.Load(); err != nil {
		return *err
	}
	return nil
}
