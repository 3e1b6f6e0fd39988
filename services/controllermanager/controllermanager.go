// Package controllermanager runs the built-in controllers, like kube-controller-manager. Several instances
// may run: the holder of a Lease reconciles, and the others keep their caches warm.
package controllermanager

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/clusternetwork"
	"github.com/musterhq/muster/internal/model/lbpool"
	"github.com/musterhq/muster/internal/model/settings"
	"github.com/musterhq/muster/internal/process/batch"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/controller"
	"github.com/musterhq/muster/sdk/election"
	"github.com/musterhq/muster/sdk/events"
	"github.com/musterhq/muster/services/controllermanager/attachdetach"
	"github.com/musterhq/muster/services/controllermanager/clustertrustbundle"
	"github.com/musterhq/muster/services/controllermanager/cronjob"
	"github.com/musterhq/muster/services/controllermanager/customresourcedefinition"
	"github.com/musterhq/muster/services/controllermanager/daemonset"
	"github.com/musterhq/muster/services/controllermanager/deployment"
	"github.com/musterhq/muster/services/controllermanager/devicetainteviction"
	"github.com/musterhq/muster/services/controllermanager/disruption"
	"github.com/musterhq/muster/services/controllermanager/endpoints"
	"github.com/musterhq/muster/services/controllermanager/endpointslice"
	"github.com/musterhq/muster/services/controllermanager/endpointslicemirroring"
	"github.com/musterhq/muster/services/controllermanager/ephemeralvolume"
	"github.com/musterhq/muster/services/controllermanager/features/ingress"
	"github.com/musterhq/muster/services/controllermanager/features/loadbalancer"
	"github.com/musterhq/muster/services/controllermanager/features/localvolume"
	"github.com/musterhq/muster/services/controllermanager/features/restartonchange"
	"github.com/musterhq/muster/services/controllermanager/features/volumesnapshot"
	"github.com/musterhq/muster/services/controllermanager/garbagecollector"
	"github.com/musterhq/muster/services/controllermanager/horizontalpodautoscaler"
	"github.com/musterhq/muster/services/controllermanager/internal/rootca"
	"github.com/musterhq/muster/services/controllermanager/internal/verdict"
	"github.com/musterhq/muster/services/controllermanager/job"
	"github.com/musterhq/muster/services/controllermanager/namespace"
	"github.com/musterhq/muster/services/controllermanager/node"
	"github.com/musterhq/muster/services/controllermanager/persistentvolume"
	"github.com/musterhq/muster/services/controllermanager/persistentvolumeclaim"
	"github.com/musterhq/muster/services/controllermanager/podgc"
	"github.com/musterhq/muster/services/controllermanager/replicaset"
	"github.com/musterhq/muster/services/controllermanager/resourceclaim"
	"github.com/musterhq/muster/services/controllermanager/resourcequota"
	"github.com/musterhq/muster/services/controllermanager/statefulset"
	"github.com/musterhq/muster/services/controllermanager/storageversionmigration"
	"github.com/musterhq/muster/services/controllermanager/ttlafterfinished"
	"github.com/musterhq/muster/services/controllermanager/volumeattributesclass"
)

// leaseName is the Lease in kube-system that the leader holds.
const leaseName = "kube-controller-manager"

// defaultMaskSize gives a node 256 addresses, as in Kubernetes.
const defaultMaskSize = 24

// spareWorkers is how many namespaces with slow objects a controller tolerates before the others wait.
const spareWorkers = 12

// DefaultTerminatedPodThreshold is Kubernetes' default for --terminated-pod-gc-threshold.
const DefaultTerminatedPodThreshold = 12500

// Config configures a Manager.
type Config struct {
	// Client of the cluster; the caller closes it.
	Client *sdk.Client
	// Identity identifies this instance in leader election, for example by the server's name.
	Identity string
	// PodCIDR is the cluster CIDR from which each node gets a pod CIDR; the zero prefix disables allocation.
	// NodeMaskSize is the prefix length of a node's pod CIDR, 24 if 0.
	PodCIDR      netip.Prefix
	NodeMaskSize int
	// SecondPart derives a node's secondary pod CIDR in a dual-stack cluster. It may be nil.
	SecondPart node.SecondPart
	// Network has the CIDRs and the DNS domain within which routes need grants. The zero value is the default.
	Network clusternetwork.Plan
	// TerminatedPodThreshold is how many terminated pods are kept before the oldest are deleted; 0 or less keeps all.
	TerminatedPodThreshold int
	// UnreachableSeconds is the API servers' default tolerationSeconds for unreachable nodes if an
	// administrator set it, and otherwise nil. Setting it disables fast failover.
	UnreachableSeconds *int64
	// RootCA is the cluster's CA bundle in PEM. It is published in each namespace's ConfigMap
	// kube-root-ca.crt and in a ClusterTrustBundle, unless it is empty.
	RootCA []byte
	// WatchRootCA overrides RootCA if the CA can be rotated. The channel is closed when the bundle changes.
	WatchRootCA func() ([]byte, <-chan struct{})
	// ProbeTLS is the mutual TLS configuration for probing agents; nil is plain text, for tests. The response
	// identifies the node.
	ProbeTLS *tls.Config
	// ServerTLS is the mutual TLS configuration for reaching tunnelled agents through the servers; nil disables that.
	ServerTLS *tls.Config
	// ProbeDial opens connections to agents and servers; nil is TCP.
	ProbeDial func(ctx context.Context, address string) (net.Conn, error)
	// API calls the API servers' REST port as the controller manager, to reach pods through the API proxy
	// and to read metrics.
	API http.RoundTripper
	// Disable lists the disabled components; see settings.Components.
	Disable []string
	// Controllers selects controllers by name, for test clusters: "all" selects every controller, and "-NAME" excludes one.
	// If it is nil, all controllers run. Otherwise nodes are not monitored, and keep the conditions that tests give them.
	Controllers []string
	// LoadBalancerPool is the address pool for Services of type LoadBalancer. If it is empty, they get the
	// nodes' addresses.
	LoadBalancerPool lbpool.Pool
	// LeaseDuration and RenewDeadline of the election; 0 for its defaults.
	LeaseDuration, RenewDeadline time.Duration
	// Peers is passed to the election. It may be nil.
	Peers election.Peers
	// TrackMutations makes the caches detect modified objects, for tests.
	TrackMutations bool
	// Metrics registers the controllers' metrics. It may be nil.
	Metrics prometheus.Registerer
	// Logger; nil discards.
	Logger *slog.Logger
}

// Manager runs the controllers.
type Manager struct {
	cfg      Config
	caches   *controller.Caches
	runner   *controller.Runner
	nodes    *node.Controller
	monitor  *node.Monitor
	liveness *node.Liveness
	stalls   node.Stalls
	// recorders write each controller's events, by service account.
	recorders map[string]*events.Recorder
	ingress   *ingress.Controllers
	measurer  *verdict.Measurer
	snapshots *volumesnapshot.Controller
	volumes   *localvolume.Controller
	leading   atomic.Bool
	// collector runs the garbage collector. It is nil unless this instance is the leader.
	collector atomic.Pointer[controller.Runner]
	// crdsChanged signals a change of CRDs.
	crdsChanged   chan struct{}
	deletedOwners *garbagecollector.DeletedOwners
}

func (c *Config) check() error {
	if c.Client == nil || c.Identity == "" {
		return errors.New("controller manager: client and identity are required")
	}
	if err := settings.CheckComponents(c.Disable); err != nil {
		return fmt.Errorf("controller manager: %w", err)
	}
	return nil
}

// New creates the controllers; Run runs them. They ignore the cluster settings, which a Supervisor applies.
func New(cfg Config) (*Manager, error) {
	if err := cfg.check(); err != nil {
		return nil, err
	}
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	if slices.Contains(cfg.Disable, settings.LoadBalancer) && !cfg.LoadBalancerPool.IsEmpty() {
		cfg.Logger.Warn("the load balancer pool is unused because the load balancer is disabled: remove one of the two settings",
			lbpool.PoolFlag, cfg.LoadBalancerPool.String(), "disable", settings.LoadBalancer)
	}
	m := &Manager{cfg: cfg, crdsChanged: make(chan struct{}, 1), deletedOwners: garbagecollector.NewDeletedOwners()}
	m.caches = controller.NewCaches(controller.CachesConfig{Client: cfg.Client, Logger: cfg.Logger, TrackMutations: cfg.TrackMutations})
	agents := cfg.agentDialer()
	prober := node.NewProber(cfg.ProbeTLS, agents.Dial)
	m.liveness = node.NewLiveness(cfg.Client, cfg.Logger)
	m.monitor = node.NewMonitor(m.client(nodeAccount), m.caches, m.recorder(nodeAccount), prober, cfg.Logger).
		WithLiveness(m.liveness).WithStalls(&m.stalls).WithTunnels(agents)
	m.recorder(collectorAccount) // The collector starts later, but Run starts only the recorders that exist.
	selected, err := selectControllers(cfg.Controllers, m.controllers())
	if err != nil {
		return nil, err
	}
	m.runner, err = controller.NewRunner(controller.RunnerConfig{
		Controllers: selected, Caches: m.caches, SpareWorkers: spareWorkers, Logger: cfg.Logger,
	})
	if err != nil {
		return nil, fmt.Errorf("controller manager: %w", err)
	}
	if cfg.Metrics != nil {
		cfg.Metrics.MustRegister(metricsCollector{m, &monotonic{}})
	}
	return m, nil
}

func (m *Manager) controllers() []controller.Controller {
	client, caches := m.cfg.Client, m.caches
	m.nodes = node.New(m.client(nodeAccount), caches, m.recorder(nodeAccount), m.cfg.PodCIDR, cmp.Or(m.cfg.NodeMaskSize, defaultMaskSize), m.cfg.SecondPart).
		WithLiveness(m.liveness).WithStalls(&m.stalls).WithUnreachableSeconds(m.cfg.UnreachableSeconds)
	m.ingress = ingress.New(ingress.Config{
		Client: client, Caches: caches, Network: m.cfg.Network, API: m.cfg.API, Metrics: m.cfg.Metrics, Logger: m.cfg.Logger,
		Disabled: slices.Contains(m.cfg.Disable, settings.Ingress), NodePorts: slices.Contains(m.cfg.Disable, settings.LoadBalancer),
	})
	m.measurer = verdict.NewMeasurer(verdict.ClusterOf(caches, m.cfg.API))
	dialAgent := localvolume.NewDial(m.cfg.ProbeTLS, m.cfg.agentDialer().Dial)
	m.volumes = localvolume.New(localvolume.Config{
		Client: m.client(localVolumeAccount), Caches: caches, Events: m.recorder(localVolumeAccount),
		Dial: dialAgent, Logger: m.cfg.Logger,
	})
	m.snapshots = volumesnapshot.New(volumesnapshot.Config{
		Client: m.client(snapshotAccount), Caches: caches, Events: m.recorder(snapshotAccount), Logger: m.cfg.Logger,
		Dial: dialAgent, NoClass: slices.Contains(m.cfg.Disable, settings.LocalStorage),
	})
	return append(m.ingress.All(),
		deployment.New(m.as("deployment-controller")).WithMeasurer(m.measurer),
		daemonset.New(m.as("daemon-set-controller")).WithMeasurer(m.measurer),
		cronjob.New(m.as("cronjob-controller")),
		statefulset.New(m.as("statefulset-controller")).WithMeasurer(m.measurer),
		replicaset.New(m.client(replicaSetAccount), caches, m.recorder(replicaSetAccount), m.nodes),
		replicaset.NewForReplicationControllers(m.client(replicationAccount), caches, m.recorder(replicationAccount), m.nodes),
		restartonchange.New(m.as("restart-on-change-controller")),
		job.New(m.as("job-controller")),
		ttlafterfinished.New(m.client("ttl-after-finished-controller"), caches),
		endpointslice.New(m.client("endpointslice-controller"), caches),
		endpointslicemirroring.New(m.client("endpointslicemirroring-controller"), caches),
		endpoints.New(m.client("endpoint-controller"), caches),
		namespace.New(client, caches, m.cfg.rootCA()),
		clustertrustbundle.New(m.client("kube-apiserver-serving-clustertrustbundle-publisher"), caches, m.cfg.rootCA()),
		customresourcedefinition.New(client, caches, m.kindsChanged),
		storageversionmigration.New(m.client("storage-version-migrator-controller"), caches),
		m.nodes,
		podgc.New(m.client("pod-garbage-collector"), caches, m.cfg.TerminatedPodThreshold),
		disruption.New(m.as("disruption-controller")),
		resourcequota.New(m.client("resourcequota-controller"), caches),
		persistentvolumeclaim.New(m.client(binderAccount), caches, m.recorder(binderAccount), m.snapshots),
		persistentvolume.New(m.as(binderAccount)),
		m.volumes,
		ephemeralvolume.New(m.as("ephemeral-volume-controller")),
		attachdetach.New(m.as("attachdetach-controller")),
		volumeattributesclass.New(m.client("volumeattributesclass-protection-controller"), caches),
		resourceclaim.New(m.client(resourceClaimAccount), caches),
		resourceclaim.NewForPods(m.as(resourceClaimAccount)),
		devicetainteviction.New(m.as("device-taint-eviction-controller")),
		horizontalpodautoscaler.New(m.as("horizontal-pod-autoscaler")).WithAPI(m.cfg.API),
		loadbalancer.New(m.client(serviceAccount), caches, m.recorder(serviceAccount), loadbalancer.Config{
			Disabled: slices.Contains(m.cfg.Disable, settings.LoadBalancer), Pool: m.cfg.LoadBalancerPool, Outages: m.monitor.Outages(),
		}),
	)
}

// Run runs the caches and, while this instance is the leader, the controllers. It returns after ctx is
// canceled and everything has stopped.
func (m *Manager) Run(ctx context.Context) error {
	g, ctx := errgroup.WithContext(batch.WithPool(ctx))
	g.Go(func() error { return m.caches.Run(ctx) })
	for _, recorder := range m.recorders {
		g.Go(func() error { return recorder.Run(ctx) })
	}
	g.Go(func() error { return m.ingress.Run(ctx) })
	g.Go(func() error { return m.liveness.Run(ctx) })
	g.Go(func() error { return m.stalls.Run(ctx, m.cfg.Logger.With("component", "nodemonitor")) })
	g.Go(func() error { return m.elect(ctx) })
	if err := g.Wait(); err != nil {
		return fmt.Errorf("controller manager: %w", err)
	}
	return nil
}

// Load balancer addresses fail over within 5 s even if the failed machine was the leader: a new leader is
// elected within the lease duration plus one retry, which leaves 0.7 s.
const (
	leaseDuration = 4 * time.Second
	renewDeadline = 3 * time.Second
	retryPeriod   = 300 * time.Millisecond
)

// stepDownDelay is how long an instance that stepped down waits before it competes for the Lease again.
const stepDownDelay = 3 * time.Second

func (m *Manager) elect(ctx context.Context) error {
	for {
		err := election.Run(ctx, election.Config{
			Client: m.cfg.Client, Name: leaseName, Identity: m.cfg.Identity, Leading: &m.leading, Logger: m.cfg.Logger,
			LeaseDuration: cmp.Or(m.cfg.LeaseDuration, leaseDuration), RenewDeadline: cmp.Or(m.cfg.RenewDeadline, renewDeadline),
			RetryPeriod: retryPeriod, Peers: m.cfg.Peers,
		}, m.lead)
		if !errors.Is(err, node.ErrIsolated) {
			return err
		}
		m.cfg.Logger.Warn("releasing the controller manager lease so that another server can take over", "identity", m.cfg.Identity, "cause", err)
		if !wait.Sleep(ctx, stepDownDelay) {
			return nil
		}
	}
}

func (m *Manager) lead(ctx context.Context) error {
	m.nodes.Lead()
	defer m.volumes.Wait()
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return m.ingress.Lead(ctx, m.runner.Run) })
	g.Go(func() error { return m.measurer.Run(ctx) })
	if Selects(m.cfg.Controllers, m.volumes.Name()) {
		g.Go(func() error { return m.snapshots.Run(ctx) })
	}
	if m.cfg.Controllers == nil {
		g.Go(func() error { return m.monitor.Run(ctx) })
	}
	// After a restart, nothing is scheduled until the pods are cached, and the collector's lists would delay that.
	if Selects(m.cfg.Controllers, collectorName) && controller.Cache[*corev1.Pod](m.caches).WaitSynced(ctx) == nil {
		g.Go(func() error { return m.collect(ctx) })
	}
	return g.Wait()
}

// Leading reports whether this instance is the leader.
func (m *Manager) Leading() bool { return m.leading.Load() }

// Modified returns the names of cached objects that a controller modified; it
// needs Config.TrackMutations.
func (m *Manager) Modified() []string { return m.caches.CheckUnmodified() }

func (c *Config) rootCA() rootca.Source {
	if c.WatchRootCA == nil {
		return rootca.Fixed(c.RootCA)
	}
	return c.WatchRootCA
}
