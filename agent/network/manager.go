// Package network sets up and maintains a node's networking. It wires together the pod network or CNI
// plugins (agent/network/podnetwork), the service proxy and host ports (agent/network/proxy), NetworkPolicies (agent/network/policy),
// the DNS server (agent/network/dns) and the announcement of load balancer IPs (agent/network/announce).
package network

import (
	"context"
	"log/slog"
	"net"
	"net/netip"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"

	"github.com/musterhq/muster/agent/network/announce"
	"github.com/musterhq/muster/agent/network/cni"
	"github.com/musterhq/muster/agent/network/dns"
	"github.com/musterhq/muster/agent/network/proxy"
	"github.com/musterhq/muster/agent/pod"
	"github.com/musterhq/muster/internal/model/clusternetwork"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/events"
	"github.com/musterhq/muster/sdk/informer"
)

// Config configures a Manager. Fields without a comment are those of agent.Config, with its defaults applied.
type Config struct {
	NodeName                   string
	NodeIP, SecondIP           netip.Addr
	ExternalIP                 netip.Addr
	DataDir                    string
	ProxyMode, Overlay, CNIDir string
	Options                    Options // agent.Config.Network
	ClusterDomain              string
	ClusterDNS                 netip.Addr
	ServiceCIDR, ClusterCIDR   netip.Prefix
	Plan                       clusternetwork.Plan
	CurrentServers             func() []string
	KeyPair                    *pki.KeyPair
	Dialer                     func(ctx context.Context, address string) (net.Conn, error)
	Connect                    func(ctx context.Context, podCIDR netip.Prefix) (pod.Network, error)
	Announce                   announce.Wire
	Metrics                    prometheus.Registerer
	Logger                     *slog.Logger

	// NodeIPsChanged is called by DetectNodeIPs when the node's addresses have changed.
	NodeIPsChanged func()

	// The caller runs the informers and the recorder, and starts them after New. Pods are this node's only.
	Client         *sdk.Client
	Pods           *informer.Informer[*corev1.Pod]
	Services       *informer.Informer[*corev1.Service]
	EndpointSlices *informer.Informer[*discoveryv1.EndpointSlice]
	Nodes          *informer.Informer[*corev1.Node]
	Recorder       *events.Recorder
}

// Manager starts a node's networking components in order, and connects them to the informers.
type Manager struct {
	nodeAddresses
	overlay
	monitor
	reachability
	*customDNS

	cfg          *Config
	repairs      repairer
	programs     proxy.Programs
	podAddresses podAddresses
	confinement  confinement
	serviceCIDRs serviceCIDRs
	// checkpointed is true if the informers were preloaded from a checkpoint.
	checkpointed bool

	// These channels are closed in this order. See Start.
	started, registered, ready chan struct{}

	// These fields are set before ready is closed.
	podCIDR        netip.Prefix
	network        pod.Network
	primaryRules   proxy.Applier // Service rules of the primary IP family; nil without a proxy
	secondaryRules proxy.Applier // Service rules of the secondary IP family; nil unless dual-stack
	plugins        *cni.Network  // nil with the built-in pod network
}

// New returns a Manager, and preloads the informers from the checkpoint.
func New(cfg Config) *Manager {
	m := &Manager{
		cfg: &cfg, repairs: repairer{cfg: &cfg}, nodeAddresses: nodeAddresses{cfg: &cfg}, overlay: overlay{cfg: &cfg},
		monitor:      monitor{cfg: &cfg, healthChanged: make(chan struct{}, 1)},
		reachability: reachability{cfg: &cfg}, customDNS: newCustomDNS(cfg.Client, cfg.Logger),
		podAddresses: podAddresses{uids: map[netip.Addr]string{}},
		serviceCIDRs: serviceCIDRs{cfg: &cfg},
		started:      make(chan struct{}), registered: make(chan struct{}), ready: make(chan struct{}),
	}
	m.confinement = newConfinement(m.cfg)
	dns.AddIndexes(cfg.Services, cfg.EndpointSlices)
	if cfg.Connect == nil {
		m.loadCheckpoint()
	}
	return m
}

// Start maintains the node's networking in group until ctx ends, and leaves the kernel's state in place. It
// first starts what must work without a server, and sets up the rest once Setup is called. Sharing the
// agent's group lets a networking failure stop the pods' workers immediately.
func (m *Manager) Start(ctx context.Context, group *errgroup.Group) {
	group.Go(func() error { return m.start(ctx, group) })
}

func (m *Manager) start(ctx context.Context, group *errgroup.Group) error {
	connect, err := m.resume(ctx, group)
	if err != nil {
		return err
	}
	close(m.started)
	if err := await(ctx, m.registered); err != nil {
		return err
	}
	if m.podCIDR, err = m.awaitPodCIDR(ctx); err != nil {
		return err
	}
	m.nodeAddresses.warnIfSingleStack()
	if m.network, err = connect(); err != nil {
		return err
	}
	if err := m.monitor.prepare(ctx); err != nil {
		return err
	}
	if m.cfg.isProbed() {
		group.Go(func() error { return m.monitor.run(ctx, m.repairs.kernel) })
	}
	close(m.ready)
	return nil
}

// WaitStarted waits until Start has started the components that need no server.
func (m *Manager) WaitStarted(ctx context.Context) error { return await(ctx, m.started) }

// Setup lets Start set up the network, and waits until pods can be attached. Call it once, after the Node
// is registered. If the setup fails, the group gets the error and cancels ctx. upgraded is true if the node was
// Ready under another version.
func (m *Manager) Setup(ctx context.Context, upgraded bool) (pod.Network, error) {
	m.monitor.idleAtStart = !upgraded
	close(m.registered)
	if err := await(ctx, m.ready); err != nil {
		return nil, err
	}
	return recordingNetwork{m.network, &m.podAddresses}, nil
}

// Ready reports whether the network is set up.
func (m *Manager) Ready() bool {
	select {
	case <-m.ready:
		return true
	default:
		return false
	}
}

func await(ctx context.Context, done <-chan struct{}) error {
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
