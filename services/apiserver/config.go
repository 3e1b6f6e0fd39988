// Package apiserver is the API server. It stores objects in a Raft-replicated store, and serves them through
// the Kubernetes REST API and gRPC.
package apiserver

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"syscall"
	"time"

	"github.com/hashicorp/memberlist"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/musterhq/muster/internal/membership/gossip"
	"github.com/musterhq/muster/internal/model/clusternetwork"
	"github.com/musterhq/muster/internal/model/diskpolicy"
	"github.com/musterhq/muster/internal/model/settings"
	"github.com/musterhq/muster/internal/process/metrics"
	"github.com/musterhq/muster/internal/process/support"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/services/apiserver/internal/admission"
	"github.com/musterhq/muster/services/apiserver/internal/audit"
	"github.com/musterhq/muster/services/apiserver/internal/auth/csrsigner"
	"github.com/musterhq/muster/services/apiserver/internal/auth/serviceaccount"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/store/keyring"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// The default ports, used when no listener is given.
const (
	PortREST = 6443
	PortGRPC = 6442
	PortRaft = 6444
)

// PortDashboard is the usual value of Config.DashboardPort.
const PortDashboard = 6441

// FeatureLevel is the highest feature level that this version supports. A cluster at a higher level needs a
// newer version.
const FeatureLevel = state.LevelMax

// AuditConfig configures audit logging.
type AuditConfig = audit.Config

// KeyFiles name the files of the keys that wrap a server's encryption keys.
type KeyFiles = keyring.Files

// DefaultTolerations holds the default toleration seconds of pods on NotReady and unreachable nodes.
type DefaultTolerations = admission.DefaultTolerations

// ServiceAccountOptions set the issuer, audiences and lifetime of new ServiceAccount tokens.
type ServiceAccountOptions = serviceaccount.Options

// Config configures a server.
type Config struct {
	// Name of the server, unique in the cluster.
	Name string
	// DataDir holds the log, the snapshots and the images.
	DataDir string
	// KeyFiles wrap the keys of the log and snapshots. With the zero value, the keys are stored unwrapped in
	// DataDir.
	KeyFiles KeyFiles
	// AdvertiseAddress is the IP address at which other members reach this server.
	AdvertiseAddress string
	// A nil listener binds the default port on all addresses. Run closes the listeners.
	RESTListener, GRPCListener, RaftListener net.Listener
	// DashboardPort serves the dashboard on all addresses, unless DashboardListener is given. The zero values
	// disable the dashboard.
	DashboardPort     uint16
	DashboardListener net.Listener
	// DashboardHost, if not empty, publishes the dashboard through the ingress, with a certificate from the ACME
	// issuer DashboardIssuer. The leader's values apply.
	DashboardHost, DashboardIssuer string
	// ProjectWorker runs the requests of ProjectService, which fail without it.
	ProjectWorker ProjectWorker
	// Authority is the cluster CA, which signs the certificates of joining members. Every server has it.
	Authority *pki.CA
	// KeyPair is this server's certificate.
	KeyPair *pki.KeyPair
	// Networking holds the cluster's CIDRs and domain; the zero value is the default. Run fails if the
	// cluster has different ones.
	Networking clusternetwork.Plan
	// ClusterID identifies the cluster. A data directory of another cluster is rejected.
	ClusterID string
	// Bootstrap creates a single-server cluster if there is no data yet.
	Bootstrap bool
	// NonVoter makes the server serve requests without ever counting towards the quorum.
	NonVoter bool
	// Epoch of the cluster that a new server joins, as returned by Join.
	Epoch uint64
	// RemoveDeadAfter is how long a voter must be unresponsive before it is removed in favour of a
	// replacement; 0 is never.
	RemoveDeadAfter time.Duration
	// RaiseLevelAfter is how long all servers must have supported a higher feature
	// level before the cluster is raised to it; 0 waits for an administrator.
	RaiseLevelAfter time.Duration
	// Level is the highest feature level that the server supports; 0 is FeatureLevel.
	// Tests of clusters with several versions set it.
	Level uint32
	// ServiceAccountKeyPEM signs ServiceAccount tokens; joining servers get it.
	ServiceAccountKeyPEM []byte
	// ServiceAccounts configures new ServiceAccount tokens.
	ServiceAccounts ServiceAccountOptions
	// NoSeccompDefault makes all nodes run containers without a seccomp profile unconfined.
	NoSeccompDefault bool
	// GossipKey encrypts gossip, and GossipListen is its host:port; empty disables gossip. GossipSeeds are
	// tried in addition to the servers in the state. GossipTransport replaces the network in tests.
	GossipKey       []byte
	GossipListen    string
	GossipSeeds     []string
	GossipTransport memberlist.Transport
	// GossipKeyring replaces GossipKey. KeepKeys persists rotated keys and installs them in Authority,
	// KeyPair and GossipKeyring; it is never called concurrently. Key rotation requires both fields.
	GossipKeyring *gossip.Keyring
	KeepKeys      func(Keys) error
	// ExternalIP, if valid, is a public address that forwards to this server.
	ExternalIP netip.Addr
	// Dial opens raw connections to other members and agents; nil uses the network.
	Dial func(ctx context.Context, address string) (net.Conn, error)
	// Now is the clock for timestamps and expiry; nil is the system clock.
	Now func() time.Time
	// SnapshotEntries is how many log entries trigger a snapshot, and how many are kept behind it for lagging
	// members; 8192 if 0. SnapshotInterval is how often that is checked; 30 s if 0.
	SnapshotEntries  uint64
	SnapshotInterval time.Duration
	// InMemory keeps the log in memory, for tests.
	InMemory bool
	// Hold is the zero value unless the server has crashed repeatedly.
	Hold Hold
	// TestCluster is the zero value in a real cluster.
	TestCluster TestCluster
	// ActedOn lists the resources that controllers and nodes act on. Creating an object of another resource
	// returns a warning. nil disables the warnings.
	ActedOn []string
	// NoLocalStorage skips creating the default StorageClass, local.
	NoLocalStorage bool
	// CustomMetrics serves the custom and external metrics APIs from the metrics of pods and routes.
	CustomMetrics bool
	// DefaultTolerations holds the default toleration seconds; the zero value uses the Kubernetes defaults.
	DefaultTolerations DefaultTolerations
	// Audit configures audit logging; the zero value disables it.
	Audit AuditConfig
	// MetricsHistoryMiB limits the disk space of the server's metrics history; 0 disables and deletes it.
	MetricsHistoryMiB uint32
	// Eviction is the threshold of the node on this machine, to which the server's histories give way.
	Eviction diskpolicy.Threshold
	// Settings receives the cluster's settings, which override the other fields. The server creates it if it is nil.
	Settings *settings.Live
	// Flags returns this server's own values of the cluster's settings. With an error, a file's content is missing.
	Flags func() (settings.Values, error)
	// CheckSettings, if not nil, validates changed settings against what only the process knows, such as its networks.
	CheckSettings func(changed settings.Overrides) error
	// Backups configures automatic backups; the zero value disables them.
	Backups BackupConfig
	// History holds the retention limits of the change journal; the zero value disables it.
	History HistoryConfig
	// AuthenticationFile is the path of an AuthenticationConfiguration with OIDC issuers, or empty. It is
	// reloaded when it changes.
	AuthenticationFile string
	// DashboardSecretsFile is the path of a YAML map from OIDC issuer URLs to client secrets, or empty.
	DashboardSecretsFile string
	// Metrics is the registry served at /metrics, to which the server adds its collectors; nil creates one.
	Metrics *prometheus.Registry
	// Gatherers are the metrics of the other components in this process, for support dumps; may be nil.
	Gatherers *support.Gatherers
	// Logger of the server.
	Logger *slog.Logger
}

func (c Config) withDefaults() (Config, error) {
	if c.Name == "" || c.ClusterID == "" || c.KeyPair == nil || c.Authority == nil || c.Logger == nil {
		return c, errors.New("new apiserver: name, cluster ID, authority, key pair and logger are required")
	}
	if c.Settings == nil {
		c.Settings = settings.NewLive()
	}
	if c.DataDir == "" {
		return c, errors.New("new apiserver: a data directory is required")
	}
	if _, err := netip.ParseAddr(c.AdvertiseAddress); err != nil {
		return c, fmt.Errorf("new apiserver: advertise address: %w", err)
	}
	if err := c.checkDashboard(); err != nil {
		return c, err
	}
	c.Networking = c.Networking.OrDefault()
	if c.Metrics == nil {
		c.Metrics = metrics.New()
	}
	return c, nil
}

func (c Config) registryOptions() registry.Options {
	o := registry.Options{ServiceCIDRs: c.Networking.ServiceCIDRs(), PodCIDRs: c.Networking.PodCIDRs(), RootCA: c.KeyPair.CAPEM}
	o.EmptyNamespaces, o.NoStorageProtection = c.TestCluster.EmptyNamespaces, c.TestCluster.Plugins.Disables("StorageObjectInUseProtection")
	o.NodePorts = c.TestCluster.NodePorts
	o.EventTTL = c.TestCluster.EventTTL
	if c.ActedOn != nil {
		o.ActedOn = map[string]bool{ // by the server itself
			csrsigner.Resource: true, "validatingadmissionpolicies": true, "flowschemas": true, "prioritylevelconfigurations": true, "servicecidrs": true,
		}
		for _, resource := range c.ActedOn {
			o.ActedOn[resource] = true
		}
	}
	return o
}

// listen creates the listeners that were not given.
func (c *Config) listen() error {
	for _, l := range []struct {
		listener *net.Listener
		port     int
	}{{&c.RESTListener, PortREST}, {&c.GRPCListener, PortGRPC}, {&c.RaftListener, PortRaft}} {
		if *l.listener != nil {
			continue
		}
		lis, err := net.Listen("tcp", fmt.Sprintf(":%d", l.port))
		if err != nil {
			c.closeListeners()
			if errors.Is(err, syscall.EADDRINUSE) {
				err = fmt.Errorf("%w: is a server already running here? `ss -ltnp sport = :%d` shows which process uses the port", err, l.port)
			}
			return fmt.Errorf("new apiserver: %w", err)
		}
		*l.listener = lis
	}
	return nil
}

func (c *Config) closeListeners() {
	for _, lis := range []net.Listener{c.RESTListener, c.GRPCListener, c.RaftListener, c.DashboardListener} {
		if lis != nil {
			_ = lis.Close()
		}
	}
}

// advertised returns the advertised address with the listener's port. A non-TCP listener keeps its own
// address.
func (c Config) advertised(lis net.Listener) string {
	_, port, err := net.SplitHostPort(lis.Addr().String())
	if err != nil {
		return lis.Addr().String()
	}
	return net.JoinHostPort(c.AdvertiseAddress, port)
}
