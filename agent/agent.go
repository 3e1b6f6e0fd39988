// Package agent is the node agent, Muster's equivalent of the kubelet. It registers the Node, starts the
// node's networking (agent/network), runs the pods that are assigned to the node (agent/pod), and serves
// the kubelet API.
package agent

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"

	"github.com/musterhq/muster/agent/logs/archive"
	"github.com/musterhq/muster/agent/network"
	"github.com/musterhq/muster/agent/network/uplink"
	"github.com/musterhq/muster/agent/node"
	"github.com/musterhq/muster/agent/pod"
	"github.com/musterhq/muster/agent/podscrape"
	"github.com/musterhq/muster/agent/pressure"
	"github.com/musterhq/muster/agent/stats"
	"github.com/musterhq/muster/agent/volume/nodebackup"
	"github.com/musterhq/muster/agent/volume/persistent"
	"github.com/musterhq/muster/agent/volume/snapshot"
	"github.com/musterhq/muster/agent/volume/transfer"
	"github.com/musterhq/muster/agent/volume/trash"
	"github.com/musterhq/muster/internal/linux/diskhealth"
	"github.com/musterhq/muster/internal/membership/gossip"
	"github.com/musterhq/muster/internal/process/metrics"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/internal/timeseries"
	"github.com/musterhq/muster/internal/transport/egress"
	"github.com/musterhq/muster/internal/transport/tunnel"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/events"
	"github.com/musterhq/muster/sdk/informer"
)

// recoverCommandsRetry is the delay before recoverCommands retries.
const recoverCommandsRetry = 5 * time.Second

// Agent is one node's agent.
type Agent struct {
	cfg      Config
	client   *sdk.Client
	pods     *informer.Informer[*corev1.Pod]
	services *informer.Informer[*corev1.Service]
	slices   *informer.Informer[*discoveryv1.EndpointSlice]
	nodes    *informer.Informer[*corev1.Node]
	recorder *events.Recorder
	monitor  *pressure.Monitor
	disks    *diskhealth.Monitor
	network  *network.Manager
	uplink   *uplink.Uplink
	// dialer reaches the agents of other nodes.
	dialer *tunnel.Dialer
	// volumes is set once pods run.
	volumes atomic.Pointer[persistent.Volumes]
	// ownVolumes is set once it has this node's PersistentVolumes.
	ownVolumes atomic.Pointer[informer.Informer[*corev1.PersistentVolume]]
	trash      *trash.Trash
	snapshots  *snapshot.Manager
	replicas   replicas
	transfers  *transfer.Service
	backups    *nodebackup.Service
	// podConfig is set once pods run. Halt needs it after Run has returned.
	podConfig atomic.Pointer[pod.Config]
	// manager is set once pods run.
	manager atomic.Pointer[pod.Manager]
	stats   *stats.Stats
	probes  *prometheus.Registry
	archive *archive.Archive
	// history is nil if the metrics history is disabled or could not be opened.
	history *timeseries.Store
	// scraper reads the pods' own metrics, at the addresses that the network has assigned.
	scraper   *podscrape.Scraper
	addresses podscrape.Addresses
	localNode localNode
	host      *hostInspector
	health    *healthChecker
	logReader logReader
	// imagesChanged is signalled after an image was pulled or removed.
	imagesChanged chan struct{}
}

// New validates the configuration, opens the listener and creates the API client. Nothing runs before Run.
func New(cfg Config) (*Agent, error) {
	if err := cfg.complete(); err != nil {
		return nil, fmt.Errorf("new agent: %w", err)
	}
	disks := newDiskMonitor(&cfg)
	cfg.Logger = diskhealth.Observe(cfg.Logger, disks.Suspect)
	monitor, err := pressure.NewMonitor(cfg.Eviction, cfg.Observe)
	if err != nil {
		return nil, fmt.Errorf("new agent: %w", err)
	}
	clientConfig := cfg.clientConfig()
	clientConfig.Answered = metrics.Calls(cfg.Metrics)
	client, err := sdk.Dial(clientConfig)
	if err != nil {
		return nil, fmt.Errorf("new agent: %w", err)
	}
	if cfg.Listener == nil {
		address := netip.AddrPortFrom(cfg.NodeIP, DefaultPort).String()
		if cfg.Listener, err = net.Listen("tcp", address); err != nil {
			return nil, errors.Join(fmt.Errorf("new agent: %w", err), client.Close())
		}
	}
	a := &Agent{
		cfg: cfg, client: client, monitor: monitor, disks: disks,
		pods:     informer.New[*corev1.Pod](client, informer.Options{FieldSelector: "spec.nodeName=" + cfg.NodeName, Logger: cfg.Logger}),
		services: informer.New[*corev1.Service](client, informer.Options{Logger: cfg.Logger}),
		slices:   informer.New[*discoveryv1.EndpointSlice](client, informer.Options{Logger: cfg.Logger}),
		nodes:    informer.New[*corev1.Node](client, informer.Options{OmitManagedFields: true, PeersOf: cfg.NodeName, Logger: cfg.Logger}),
		recorder: events.New(events.Config{Client: client, Component: "kubelet", Host: cfg.NodeName, Logger: cfg.Logger}),
		probes:   prometheus.NewRegistry(),
	}
	a.imagesChanged = make(chan struct{}, 1)
	a.cfg.Runtime = imageWatcher{cfg.Runtime, a.imagesChanged}
	a.localNode = localNode{name: cfg.NodeName, client: client, nodes: a.nodes, recorder: a.recorder}
	a.host = &hostInspector{check: cfg.CheckHost, logger: cfg.Logger}
	a.uplink, a.dialer = a.newUplink(), a.newDialer()
	a.network = a.newNetwork()
	a.trash = a.newTrash()
	a.snapshots = a.newSnapshots()
	a.replicas = a.newReplicas()
	a.transfers = a.newTransfers()
	a.backups = a.newBackups()
	a.stats = a.newStats()
	a.archive = a.newLogArchive()
	a.logReader = logReader{pods: a.pods, runtime: a.cfg.Runtime, runtimeName: cfg.RuntimeName, store: a.logs()}
	a.history = a.openHistory(cfg.MetricsHistoryBytes)
	a.scraper = a.newScraper()
	a.health = a.newHealthChecker()
	a.cfg.Metrics.MustRegister(collector{a})
	a.countTerminations()
	return a, nil
}

func (c *Config) clientConfig() sdk.Config {
	return sdk.Config{
		Servers: c.Servers, TLS: c.KeyPair.PeerTLS(pki.IsServer, "h2"), UserAgent: "muster-agent", Dialer: c.Dialer, Logger: c.Logger,
		FirstConnectTimeout: -1,
	}
}

func (a *Agent) newNetwork() *network.Manager {
	c := &a.cfg
	return network.New(network.Config{
		NodeName: c.NodeName, NodeIP: c.NodeIP, SecondIP: c.SecondIP, DataDir: c.DataDir,
		ProxyMode: c.ProxyMode, Overlay: c.Overlay, CNIDir: c.CNIDir, Options: c.Network,
		ClusterDomain: c.ClusterDomain, ClusterDNS: c.ClusterDNS, ServiceCIDR: c.ServiceCIDR, ClusterCIDR: c.ClusterCIDR, Plan: c.Plan,
		KeyPair: c.KeyPair, Dialer: a.dialer.Dial, Connect: c.Connect, Announce: c.Announce, Metrics: c.Metrics, Logger: c.Logger,
		Client: a.client, Pods: a.pods, Services: a.services, EndpointSlices: a.slices, Nodes: a.nodes, Recorder: a.recorder,
		ExternalIP: c.ExternalIP, CurrentServers: c.CurrentServers,
		NodeIPsChanged: func() {
			if manager := a.manager.Load(); manager != nil {
				manager.ResyncStatuses() // A pod's status has its node's IPs.
			}
		},
	})
}

// Conn returns the agent's connection to the servers, which closes when Run returns.
func (a *Agent) Conn() grpc.ClientConnInterface { return a.client.Conn() }

// Run serves until ctx ends and leaves the pods, their network and the service
// rules as they are.
func (a *Agent) Run(ctx context.Context) (err error) {
	defer func() { err = errors.Join(err, a.client.Close()) }()
	defer a.pods.OnChange(a.archive.Observe)()
	defer egress.Exclude(a.unproxied)()
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return a.serve(ctx) })
	group.Go(func() error { return a.serveCRI(ctx) })
	group.Go(func() error { return a.uplink.Run(ctx) })
	group.Go(func() error { return a.recorder.Run(ctx) })
	group.Go(func() error { return a.pods.Run(ctx) })
	group.Go(func() error { return a.services.Run(ctx) })
	group.Go(func() error { return a.slices.Run(ctx) })
	group.Go(func() error { return a.nodes.Run(ctx) })
	a.network.Start(ctx, group)
	group.Go(func() error { return a.start(ctx, group) })
	group.Go(func() error { return a.scraper.Run(ctx) })
	group.Go(func() error { return a.recoverCommands(ctx) })
	group.Go(func() error { return a.testDisks(ctx) })
	group.Go(func() error { return a.stats.Run(ctx) })
	group.Go(func() error { return a.snapshots.Run(ctx) })
	group.Go(func() error { return a.trash.Run(ctx) })
	group.Go(func() error { return a.backups.Run(ctx) })
	group.Go(func() error { return a.archive.Run(ctx) })
	group.Go(func() error { return a.recordHistory(ctx, a.history) })
	err = group.Wait()
	if errors.Is(err, context.Canceled) {
		return nil
	}
	return err
}

// start brings up the node in dependency order: registration, network, pods.
func (a *Agent) start(ctx context.Context, group *errgroup.Group) error {
	if err := a.network.WaitStarted(ctx); err != nil {
		return err
	}
	_, port, err := net.SplitHostPort(a.cfg.Listener.Addr().String())
	if err != nil {
		return err
	}
	number, err := strconv.Atoi(port)
	if err != nil {
		return err
	}
	registrar, err := node.New(node.Config{
		Client: a.client, Name: a.cfg.NodeName, IPs: a.network.DetectNodeIPs, Port: number, DataDir: a.cfg.DataDir,
		MaxPods: a.cfg.MaxPods, Reserved: a.cfg.Reserved, Thresholds: a.monitor.Thresholds, Images: a.cfg.Runtime,
		Labels: a.cfg.Labels, Taints: a.cfg.Taints, Cloud: a.cfg.Cloud, InitialAnnotations: a.network.InitialAnnotations, ExternalIP: a.cfg.ExternalIP, RuntimeVersion: a.cfg.Runtime.Version,
		RuntimeHandlers: func() []corev1.NodeRuntimeHandler { return a.runtimeHandlers(ctx) }, ImagesChanged: a.imagesChanged,
		Measure: a.monitor.Measure, Changed: a.monitor.Changed(), Logger: a.cfg.Logger.With("component", "node"),
	})
	if err != nil {
		return err
	}
	if err := registrar.Register(ctx); err != nil {
		return err
	}
	if a.cfg.Registered != nil {
		a.cfg.Registered()
	}
	defer a.nodes.OnChange(func(old, new *corev1.Node) {
		if new == nil && old.Name == a.cfg.NodeName {
			registrar.Lost(a.network.UnclaimedPodCIDR(old.Spec.PodCIDR))
		}
	})()
	upgraded := registrar.Upgraded()
	group.Go(func() error { return registrar.Run(ctx) })
	a.host.inspect(ctx)
	net, err := a.network.Setup(ctx, upgraded)
	if err != nil {
		return err
	}
	group.Go(func() error { return a.reportFaults(ctx, registrar) })
	group.Go(func() error { return a.withdrawFaults(ctx, registrar) })
	return a.runPods(ctx, a.addresses.Observe(fencedNetwork{net, a.replicas}), registrar)
}

// recoverCommands takes over the exec commands that a previous agent left running. It retries while the runtime
// is unavailable.
func (a *Agent) recoverCommands(ctx context.Context) error {
	for {
		err := a.cfg.Runtime.RecoverCommands(ctx)
		if err == nil || ctx.Err() != nil {
			return ctx.Err()
		}
		a.cfg.Logger.Warn("cleanup of stale exec commands failed", "error", err)
		if !wait.Sleep(ctx, recoverCommandsRetry) {
			return ctx.Err()
		}
	}
}

func (a *Agent) gossip(ctx context.Context) error {
	pool, err := gossip.New(gossip.Config{
		Role: gossip.Node, Name: a.cfg.NodeName, Listen: a.cfg.GossipListen, Advertise: a.cfg.NodeIP,
		AgentAddress: a.cfg.Listener.Addr().String(), Key: a.cfg.GossipKey, Keyring: a.cfg.GossipKeyring,
		Transport: a.cfg.GossipTransport,
		Search:    a.cfg.ServerSearch,
		Seeds:     func(context.Context) []string { return a.cfg.GossipJoin() },
		Logger:    a.cfg.Logger,
	})
	if err != nil {
		return err
	}
	return pool.Run(ctx)
}
