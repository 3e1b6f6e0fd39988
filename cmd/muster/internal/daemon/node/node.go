// Package node runs the agent (`muster agent`): it enrolls the machine, connects containerd, follows address
// changes, and cleans up after a removed node.
package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent"
	"github.com/musterhq/muster/agent/image"
	"github.com/musterhq/muster/agent/logs/archive"
	"github.com/musterhq/muster/agent/logs/losses"
	"github.com/musterhq/muster/agent/network"
	"github.com/musterhq/muster/agent/network/podnetwork"
	agentnode "github.com/musterhq/muster/agent/node"
	"github.com/musterhq/muster/agent/pod"
	"github.com/musterhq/muster/agent/pressure"
	"github.com/musterhq/muster/agent/runtime/containerd"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/memberaddr"
	"github.com/musterhq/muster/cmd/muster/internal/daemon/lock"
	"github.com/musterhq/muster/cmd/muster/internal/identity/certificates"
	"github.com/musterhq/muster/cmd/muster/internal/identity/enroll"
	"github.com/musterhq/muster/cmd/muster/internal/identity/provision"
	"github.com/musterhq/muster/cmd/muster/internal/reexec"
	"github.com/musterhq/muster/internal/membership/join"
	"github.com/musterhq/muster/internal/model/clusternetwork"
	"github.com/musterhq/muster/internal/process/badflag"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/internal/security/pki"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
	rotationv1 "github.com/musterhq/muster/proto/muster/rotation/v1"
)

// DefaultContainerd is containerd's default socket.
const DefaultContainerd = "/run/containerd/containerd.sock"

// Config configures a node.
type Config struct {
	// NodeIP may be a comma-separated IPv4 and IPv6 address.
	Name, NodeIP, DataDir string
	// ExternalIP, if valid, is a public address that forwards to the node.
	ExternalIP netip.Addr
	// Tunnel is one of nodelink's tunnel modes.
	Tunnel string
	// Snapshotter is containerd's snapshotter; the default if empty.
	Snapshotter string
	// ImagesDir holds image archives to load; none if empty.
	ImagesDir string
	// Join is the join token. It is not needed once the directory contains an identity.
	Join string
	// ServerAddress is the host to try when no known server responds; none if empty.
	ServerAddress string
	// Containerd is the address of containerd's socket.
	Containerd string
	ProxyMode  string
	// Overlay is the node's own choice; empty for the cluster's.
	Overlay      string
	CNIDir       string // for CNI plugins; empty for the built-in pod network
	CgroupParent string
	// Network adapts the pod network to the host.
	Network network.Options
	// Mirrors are registry mirrors, https://host[:port], tried for every image after the built-in registry.
	Mirrors []string
	// RegistryConfig is the directory of the registries' hosts.toml files.
	RegistryConfig string
	// CRISocket is the path of the read-only CRI socket; none if empty.
	CRISocket string
	// ProviderConfig and ProviderBinDir locate kubelet's image credential providers; none if empty.
	ProviderConfig, ProviderBinDir string
	// Eviction configures node-pressure eviction.
	Eviction pressure.Settings
	// Reserved is the resources withheld from pods, and MaxPods the node's pod capacity.
	Reserved agentnode.Reservation
	MaxPods  int
	// MetricsHistoryMiB limits the metrics history on disk; 0 disables and deletes it.
	MetricsHistoryMiB uint32
	// TrashDays is how long the data of deleted volumes stays.
	TrashDays int
	// LogArchiveMiB and LogRetention limit the log archive; 0 disables and deletes it.
	LogArchiveMiB uint32
	LogRetention  time.Duration
	// Shutdown lists the grace periods for graceful node shutdown, by pod priority.
	Shutdown []pod.ShutdownPeriod
	// GossipPort is the node's gossip port; 0 selects the default.
	GossipPort int
	// BesideServer is true if a server runs on this machine, at the node's address.
	BesideServer bool
	// UnsafeSysctls are names and patterns of sysctls that pods may set besides the safe ones.
	UnsafeSysctls []string
	// Labels of the Node.
	Labels map[string]string
	// Taints apply only when the Node is first registered.
	Taints []corev1.Taint
	Cloud  agentnode.Cloud
	// Ready, if not nil, is called whenever the node has registered, or has learned that it was revoked.
	Ready  func()
	Logger *slog.Logger
}

// Run runs the agent until ctx ends. Pods keep running unless the machine is shutting down. If the machine's
// address changes and --node-ip is not set, the agent restarts with the new address. A local server must
// restart too, so in that case Run returns an error that satisfies Moved.
func Run(ctx context.Context, config Config) error {
	err := run(ctx, config, false)
	if errors.Is(err, errRejoin) && ctx.Err() == nil {
		return run(ctx, config, true)
	}
	return err
}

// run is Run with one identity. revoked is true if the servers have rejected the node's certificate.
func run(ctx context.Context, config Config, revoked bool) error {
	ip, second, err := config.complete()
	if err != nil {
		return err
	}
	if config.mayEncrypt() {
		if err := podnetwork.ClampServerConnections(ip, config.Logger); err != nil {
			return fmt.Errorf("overlay wireguard: %w", err)
		}
	}
	self, err := enroll.Ensure(ctx, enroll.Request{
		Kind: kind, Name: config.Name, DataDir: config.DataDir, Token: config.Join, Same: Address(config.DataDir) == ip.String(), Logger: config.Logger,
		Revoked: revoked,
	})
	if err != nil {
		return err
	}
	if err := self.Networking.CheckAddress(ip); err != nil {
		return badflag.Errorf("node-ip", "--node-ip: %w", err)
	}
	release, err := lock.Take(self.DataDir)
	if err != nil {
		return fmt.Errorf("node %s: %w", self.Name, err)
	}
	defer release()
	config.DataDir = self.DataDir
	if config.CNIDir == "" { // CNI plugins route pod addresses to their own interfaces.
		warnOverlaps(config.Logger, self.Networking)
	}
	config.CgroupParent = containerd.ParentCgroup(config.CgroupParent)
	if err := (Locations{Containerd: config.Containerd, CgroupParent: config.CgroupParent, CRISocket: config.CRISocket}).save(config.DataDir); err != nil {
		return err
	}
	n := &node{config: config, second: second, pair: self.KeyPair}
	n.member.Store(&self.Membership)
	if n.runtime, err = config.runtime(n.member.Load, n.pair); err != nil {
		return err
	}
	defer n.runtime.Close()
	if config.Snapshotter != "" { // checkHost reports the default snapshotter, with which pods may have started.
		if err := n.runtime.CheckSnapshotter(ctx); err != nil {
			return err
		}
	}
	for {
		err := n.runAt(ctx, ip)
		var moved movedError
		if ctx.Err() != nil {
			n.terminatePods(ctx, ip)
			return err
		}
		if errors.Is(err, errOverlayChanged) {
			continue
		}
		if servers := (serversMovedError{}); errors.As(err, &servers) {
			n.adopt(servers.to)
			continue
		}
		if !errors.As(err, &moved) || config.BesideServer {
			return err
		}
		ip = moved.to
	}
}

// node is a machine that has joined a cluster.
type node struct {
	config  Config
	second  netip.Addr // the second address in --node-ip, if any
	pair    *pki.KeyPair
	member  atomic.Pointer[join.Membership]
	runtime *containerd.Runtime
	agent   *agent.Agent // the most recent agent
}

// runAt runs the agent at an address until ctx ends or the address changes.
func (n *node) runAt(ctx context.Context, ip netip.Addr) error {
	config, m := n.config, *n.member.Load()
	if config.BesideServer {
		m.APIAddresses = withOwn(m.APIAddresses, ip)
	}
	config.saveAddress(ip)
	ring, err := m.Keyring(config.DataDir)
	if err != nil {
		return err
	}
	providers, err := config.CredentialProviders()
	if err != nil {
		return err
	}
	overlay := config.overlayFor(m.Traffic)
	config.warnOfIgnoredOverlay(m.Traffic)
	forNetwork, forOverlay := make(chan struct{}, 1), make(chan struct{}, 1)
	config.Network.OverlayFlag, config.Network.TrafficChanged = config.Overlay, forNetwork
	config.Network.Traffic = func() clusternetwork.Traffic { return n.member.Load().Traffic }
	search, found := searchFrom(ip)
	registered := make(chan struct{})
	a, err := agent.New(agent.Config{
		ServerSearch: search, Registered: func() { close(registered); config.ready() },
		NodeName: m.Name, NodeIP: ip, SecondIP: n.second, DataDir: config.agentDir(), PublicLogs: publicLogs, KubeletDir: kubeletDir, Servers: m.APIAddresses,
		ExternalIP: config.ExternalIP, Tunnel: config.Tunnel, CurrentServers: func() []string { return n.member.Load().APIAddresses }, ImagesDir: config.ImagesDir,
		Network: config.Network,
		KeyPair: n.pair, GossipKeyring: ring, GossipListen: config.gossipAddress(ip), GossipJoin: func() []string { return n.member.Load().GossipAddresses }, Runtime: n.runtime,
		CRISocket: config.CRISocket, CRIRuntime: n.runtime, CredentialProviders: providers, MetricsHistoryBytes: int64(config.MetricsHistoryMiB) << 20,
		TrashDays:  config.TrashDays,
		LogArchive: archive.Limits{MaxBytes: int64(config.LogArchiveMiB) << 20, Retention: config.LogRetention},
		ProxyMode:  config.ProxyMode, Overlay: overlay, CNIDir: config.CNIDir, CgroupParent: config.CgroupParent, UnsafeSysctls: config.UnsafeSysctls, Labels: config.Labels, Taints: config.Taints, Cloud: config.Cloud, Eviction: config.Eviction,
		ClusterDomain: m.Networking.Domain, ClusterDNS: m.Networking.DNSAddress(), ServiceCIDR: m.Networking.ServiceCIDR, ClusterCIDR: m.Networking.PodCIDR,
		Plan: m.Networking, PodsMax: m.Networking.PodsPerNode(), MaxPods: config.MaxPods, Reserved: config.Reserved, Logger: config.Logger,
		NoSeccompDefault: func() bool { return n.member.Load().NoSeccompDefault },
		CheckHost:        n.checkHost, PodsKeepRunning: func(ctx context.Context) bool { return !isShuttingDown(ctx) },
	})
	if err != nil {
		return err
	}
	n.agent = a
	process := ctx
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return n.runAgent(process, ctx, a) })
	group.Go(func() error { return n.serveLocalAPI(ctx) })
	group.Go(func() error { return n.followServers(ctx, found) })
	group.Go(func() error { return n.awaitRegistration(ctx, registered, m.APIAddresses) })
	group.Go(func() error { return losses.Listen(ctx, config.logLosses(), config.Logger) })
	group.Go(func() error {
		return join.KeepServers(ctx, config.Logger, config.DataDir, ip.String(), m, clusterv1.NewClusterServiceClient(a.Conn()),
			func(m join.Membership) {
				n.member.Store(&m)
				wait.Notify(forNetwork)
				wait.Notify(forOverlay)
			})
	})
	group.Go(func() error { return n.followOverlay(ctx, overlay, forOverlay) })
	servers := join.Servers{Addresses: func() []string { return n.member.Load().APIAddresses }, KeyPair: n.pair}
	group.Go(func() error { return join.KeepRenewed(ctx, config.Logger, n.pair, servers) })
	holder := join.Holder{DataDir: config.DataDir, Membership: m, KeyPair: n.pair, Renewer: servers, Keyring: ring, RenewTokens: a.RenewTokens}
	group.Go(func() error {
		return join.KeepKeys(ctx, config.Logger, holder, rotationv1.NewRotationServiceClient(a.Conn()))
	})
	group.Go(func() error {
		return certificates.Maintain(ctx, config.Logger, config.DataDir, map[string]*pki.KeyPair{provision.NodePair: n.pair})
	})
	machine := thisMachine(ctx, config.Logger, ip)
	machine.route = func() (netip.Addr, error) { return provision.SourceAddress(provision.KnownServers(config.DataDir, "")) }
	if config.NodeIP != "" {
		first, _, _ := addresses(config.NodeIP) // complete has checked the value.
		configured, _ := netip.ParseAddr(first)
		machine = machine.fixed(configured, func() netip.Addr { return provision.Substitute(ip, false) })
	}
	group.Go(func() error { return followAddress(ctx, config.Logger, ip, machine) })
	return group.Wait()
}

// warnOverlaps logs the machine's networks that overlap the cluster's CIDRs, which can no longer be changed.
func warnOverlaps(logger *slog.Logger, plan clusternetwork.Plan) {
	machine, err := podnetwork.Reached()
	if err != nil {
		logger.Warn("CIDR overlap check failed", "cidr", plan.PodCIDR, "error", err)
	}
	for _, c := range plan.Clashes(machine) {
		if !c.Wide {
			logger.Warn("host network overlaps a cluster CIDR, so pods on this node cannot reach one of them; renumber the network or create a new cluster", "network", c, "with", c.Instead())
		}
	}
}

// withOwn adds the local server to the known servers. After an address change or a recovery, it may be the
// only valid entry.
func withOwn(servers []string, ip netip.Addr) []string {
	own := memberaddr.Join(ip.String(), memberaddr.GRPCPort)
	if slices.Contains(servers, own) {
		return servers
	}
	return append([]string{own}, servers...)
}

// SetUmask sets the umask of the process to 0022, as kubelet does, so that containers of any user
// can read /etc/hosts and their volumes. Secret files do not depend on it: they have mode
// 0600, or are in a directory with mode 0700.
func SetUmask() { syscall.Umask(0o022) }

// CheckRoot returns an error unless the process runs as root.
func CheckRoot() error {
	if os.Geteuid() != 0 {
		return errors.New("the agent creates network namespaces and containers: run it as root")
	}
	return nil
}

// gossipAddress returns the gossip listen address, or "" for the agent's default.
func (c *Config) gossipAddress(ip netip.Addr) string {
	if c.GossipPort == 0 {
		return ""
	}
	return memberaddr.Join(ip.String(), c.GossipPort)
}

func (c *Config) complete() (ip, second netip.Addr, err error) {
	if err := CheckRoot(); err != nil {
		return ip, second, err
	}
	servers := provision.KnownServers(c.DataDir, c.Join)
	hints := provision.AddressHints{Servers: servers}
	if had := Address(c.DataDir); had != "" {
		hints.Before = []string{had}
	}
	if c.BesideServer {
		hints.Before = append(hints.Before, servers...) // one of these is the local server's
	}
	given, second, err := addresses(c.NodeIP)
	if err != nil {
		return ip, second, err
	}
	given = provision.MemberAddress(c.memberDir(), given, true)
	if ip, err = provision.HostAddress("node-ip", given, hints); err != nil {
		return ip, second, err
	}
	if second.IsValid() {
		err = CheckAddress(second)
	}
	return ip, second, badflag.Mark("node-ip", errors.Join(CheckAddress(ip), err))
}

// memberDir returns the directory whose membership shows that the machine has joined. A server joins before its node.
func (c *Config) memberDir() string {
	if c.BesideServer {
		return filepath.Join(filepath.Dir(c.DataDir), "server")
	}
	return c.DataDir
}

// addresses parses --node-ip, which may include a second address of the other IP family.
func addresses(given string) (first string, second netip.Addr, err error) {
	first, other, both := strings.Cut(given, ",")
	if !both {
		return given, second, nil
	}
	first = strings.TrimSpace(first)
	ip, err := netip.ParseAddr(first)
	if err == nil {
		second, err = netip.ParseAddr(strings.TrimSpace(other))
	}
	if err != nil || second.Is6() == ip.Is6() {
		return first, second, badflag.Errorf("node-ip", "--node-ip %s: specify one address, or one IPv4 and one IPv6 address", given)
	}
	return first, second, nil
}

// CheckAddress returns an error if the address is not on this machine.
func CheckAddress(ip netip.Addr) error {
	if device, err := deviceOf(ip); err != nil || device != "" || ip.IsLoopback() {
		return err
	}
	return fmt.Errorf("node address %s is not on any network interface: use an address that `ip address` lists, not a NAT address", ip)
}

// kind is what a node joins as.
var kind = enroll.Kind{
	Name: "node", Role: clusterv1.CertificateRole_CERTIFICATE_ROLE_NODE,
	Pair: provision.NodePair, Identity: pki.NodeIdentity,
}

func (c *Config) agentDir() string { return filepath.Join(c.DataDir, "agent") }

func (c *Config) runtimeDir() string { return filepath.Join(c.DataDir, "runtime") }

// logLosses is the pipe through which log writers reach the agent.
func (c *Config) logLosses() string { return filepath.Join(c.runtimeDir(), "log-losses") }

// runtime connects to containerd.
func (c *Config) runtime(member func() *join.Membership, pair *pki.KeyPair) (*containerd.Runtime, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, fmt.Errorf("find own binary: %w", err)
	}
	return containerd.New(containerd.Config{
		Address: c.Containerd, StateDir: c.runtimeDir(), LogWriter: []string{self, reexec.LogWriter}, LogLosses: c.logLosses(),
		StandaloneLogWriter: standaloneLogWriter, Reaper: []string{self, reexec.Reaper}, Snapshotter: c.Snapshotter,
		Mirrors: func() []containerd.Mirror { return c.mirrors(member(), pair) }, RegistryConfig: c.RegistryConfig, Logger: c.Logger,
		MirrorCredentials: image.NewNodeCredentials(kubeletDir, c.Logger).ForMirror,
	})
}

// CredentialProviders reads and validates the configuration of the image credential providers.
func (c *Config) CredentialProviders() ([]image.Provider, error) {
	if c.ProviderConfig == "" {
		return nil, nil
	}
	providers, err := image.ReadProviders(c.ProviderConfig, c.ProviderBinDir)
	if err != nil {
		return nil, badflag.Errorf("image-credential-provider-config", "--image-credential-provider-config: %w", err)
	}
	return providers, nil
}

// mirrors lists the built-in registry of each current server, followed by the configured mirrors.
func (c *Config) mirrors(m *join.Membership, pair *pki.KeyPair) []containerd.Mirror {
	var mirrors []containerd.Mirror
	for _, address := range restAddresses(m) {
		mirrors = append(mirrors, containerd.Mirror{URL: "https://" + address, TLS: pair.PeerTLS(pki.IsServer)})
	}
	for _, url := range c.Mirrors {
		mirrors = append(mirrors, containerd.Mirror{URL: url})
	}
	return mirrors
}
