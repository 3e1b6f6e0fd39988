package apiserver

import (
	"net"
	"net/netip"
	"path/filepath"

	"github.com/musterhq/muster/internal/model/nodelink"
	"github.com/musterhq/muster/internal/model/settings"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/internal/version"
	"github.com/musterhq/muster/services/apiserver/internal/admission"
	"github.com/musterhq/muster/services/apiserver/internal/admission/typecheck"
	"github.com/musterhq/muster/services/apiserver/internal/aggregation"
	"github.com/musterhq/muster/services/apiserver/internal/auth/csrsigner"
	"github.com/musterhq/muster/services/apiserver/internal/auth/defaultroles"
	"github.com/musterhq/muster/services/apiserver/internal/cluster"
	"github.com/musterhq/muster/services/apiserver/internal/cluster/bootstrap"
	"github.com/musterhq/muster/services/apiserver/internal/conversion"
	"github.com/musterhq/muster/services/apiserver/internal/fairness/defaults"
	"github.com/musterhq/muster/services/apiserver/internal/fieldmanager"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/podproxy"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/registry/catalog"
	"github.com/musterhq/muster/services/apiserver/internal/registry/customresource"
	"github.com/musterhq/muster/services/apiserver/internal/store/expiry"
	"github.com/musterhq/muster/services/apiserver/internal/store/floor"
	"github.com/musterhq/muster/services/apiserver/internal/store/replica"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

func (s *Server) raftDir() string { return filepath.Join(s.config.DataDir, "raft") }

func (s *Server) openReplica() error {
	limits := state.DefaultLimits()
	limits.Level = s.config.Level
	peers := s.config.KeyPair.PeerTLS(pki.IsServer)
	config := replica.Config{
		ID: s.config.Name, ClusterID: s.config.ClusterID, Dir: s.raftDir(),
		Advertise: s.config.advertised(s.config.RaftListener), Listener: s.config.RaftListener, Dial: s.config.Dial,
		ServerTLS: peers, ClientTLS: peers, Bootstrap: s.config.Bootstrap, InMemory: s.config.InMemory,
		NonVoter: s.config.NonVoter, Epoch: s.config.Epoch, KeyFiles: s.config.KeyFiles,
		Store: state.NewWithLimits(limits), Version: version.Version, Announced: cluster.AnnouncedLevel, Logger: s.config.Logger,
		BeforeRaise: s.migrateBeforeRaise,
		Timing: replica.Timing{
			SnapshotInterval:  s.config.SnapshotInterval,
			SnapshotThreshold: s.config.SnapshotEntries, TrailingLogs: s.config.SnapshotEntries,
		},
	}
	if err := s.copyBelowFloor(config); err != nil {
		return err
	}
	member, err := replica.Open(config)
	if err != nil {
		return err
	}
	s.replica = floor.New(member, s.migrateToFloor)
	return nil
}

// wire creates the Kubernetes API on top of the replica, then the features, and then the servers for both.
func (s *Server) wire() error {
	kinds := catalog.New(s.config.registryOptions())
	if err := s.wireCore(kinds); err != nil {
		return err
	}
	if err := s.wireFeatures(kinds); err != nil {
		return err
	}
	if err := s.wireREST(); err != nil {
		return err
	}
	return s.wireGRPC()
}

func (s *Server) wireCore(kinds *registry.Table) error {
	s.gate.Follow(s.replica.Store())
	s.startup = &startupGate{waitReady: s.waitCurrent, obstacle: s.Obstacle, catchingUp: make(chan struct{})}
	s.wireAgents()
	if err := s.wireAccess(); err != nil {
		return err
	}
	if err := s.wireObjects(kinds); err != nil {
		return err
	}
	s.backends = podproxy.New(s.objects, s.agents)
	if err := s.wireCluster(); err != nil {
		return err
	}
	s.wireRotation()
	s.wireHeartbeats()
	return s.wireControllers()
}

func (s *Server) wireObjects(kinds *registry.Table) error {
	virtual, err := s.virtualHandlers()
	if err != nil {
		return err
	}
	fields := fieldmanager.New(kinds.Kinds())
	hooks, err := s.hooks(fields)
	if err != nil {
		return err
	}
	converters, err := conversion.New(services{s})
	if err != nil {
		return err
	}
	config := objects.Config{
		Kinds: kinds, Define: customresource.Decoder(converters.Converter), Replica: s.replica, Authorizer: s.authorizer,
		Accounts: s.charges, VirtualHandlers: virtual, Fields: fields, Now: s.config.Now, Logger: s.logger, DeletionPause: s.config.TestCluster.DeletionPause,
		Admission: admission.Options{
			TokenVolume: s.accounts != nil, DefaultTolerations: s.config.DefaultTolerations, Hooks: hooks,
			DashboardPort: admission.DashboardPort(s.config.DashboardPort), Selection: s.config.TestCluster.Plugins,
			ServedPort: s.features.dashboard.port, Settings: s.config.Settings,
		},
	}
	s.features.extendObjects(&config, s.config.History)
	s.objects, err = objects.New(config)
	return err
}

// wireControllers creates the server's background controllers.
func (s *Server) wireControllers() (err error) {
	s.roles, err = defaultroles.New(defaultroles.Config{
		Objects: s.objects, Store: s.replica.Store(), Name: s.config.Name, Leading: s.replica.IsLeader, Logger: s.config.Logger,
	})
	if err != nil {
		return err
	}
	s.types, err = typecheck.New(typecheck.Config{
		Objects: s.objects, Store: s.replica.Store(), Name: s.config.Name, Leading: s.replica.IsLeader, Logger: s.config.Logger,
	})
	if err != nil {
		return err
	}
	s.flows, err = defaults.New(defaults.Config{
		Objects: s.objects, Store: s.replica.Store(), Name: s.config.Name, Leading: s.replica.IsLeader, Logger: s.config.Logger,
	})
	if err != nil {
		return err
	}
	s.bootstrap, err = bootstrap.New(bootstrap.Config{
		Objects: s.objects, Name: s.config.Name, ServiceCIDRs: s.config.Networking.ServiceCIDRs(), Addresses: s.addresses, Leading: s.replica.IsLeader,
		Roles: s.roles.Ensure, Flows: s.flows.TryReconcile, LocalStorage: s.localStorage, Authority: s.config.Authority, Logger: s.config.Logger,
		ExternalIPs: func() nodelink.ExternalIPs { return s.cluster.ExternalIPs() },
		NoDNS:       s.config.TestCluster.NoDNS,
		Dashboard:   s.publishedDashboard,
	})
	if err != nil {
		return err
	}
	if s.sweeper, err = expiry.New(expiry.Config{Name: s.config.Name, Replica: s.replica, Now: s.config.Now, Logger: s.config.Logger}); err != nil {
		return err
	}
	s.signer, err = csrsigner.New(csrsigner.Config{
		Name: s.config.Name, Authority: s.config.Authority, Objects: s.objects, Replica: s.replica, Logger: s.config.Logger,
	})
	if err != nil {
		return err
	}
	s.aggregator, err = aggregation.New(aggregation.Config{
		Objects: s.objects, Store: s.replica.Store(), Finder: s.backends, Authority: s.config.Authority,
		Name: s.config.Name, Leading: s.replica.IsLeader, OnUnavailable: s.unavailabilityCounter(), Logger: s.config.Logger,
	})
	return err
}

// localStorage reports whether the default StorageClass is enabled.
func (s *Server) localStorage() bool {
	return !s.config.Settings.Get().Disables(settings.LocalStorage, s.config.NoLocalStorage)
}

func (s *Server) wireCluster() (err error) {
	advertise, err := netip.ParseAddr(s.config.AdvertiseAddress)
	if err != nil {
		return err
	}
	s.cluster, err = cluster.New(cluster.Config{
		Name: s.config.Name, ClusterID: s.config.ClusterID, Authority: s.config.Authority, Replica: s.replica, Membership: s.replica.Replica,
		Addresses: cluster.Addresses{
			Raft: s.config.advertised(s.config.RaftListener), API: s.config.advertised(s.config.GRPCListener),
			REST: s.config.advertised(s.config.RESTListener), Gossip: s.gossipAddress(), Version: version.Version,
			ExternalIP: s.config.ExternalIP,
		},
		Networking: s.config.Networking, Founder: s.config.Bootstrap, NoSeccompDefault: s.config.NoSeccompDefault,
		NetworkSettings: func() cluster.NetworkSettings { return s.features.settings },
		SigningKeys:     s.signingKeys, GossipKeyring: s.config.GossipKeyring, Members: s.members, Bearers: s.tokens, HasTunnel: s.tunnels.IsConnected,
		Agents:    nodeAgents{s.objects, s.agents},
		GossipKey: s.config.GossipKey, GossipListen: s.config.GossipListen, GossipAdvertise: advertise,
		GossipSeeds: s.config.GossipSeeds, GossipTransport: s.config.GossipTransport,
		RemoveDeadAfter: s.config.RemoveDeadAfter, RaiseLevelAfter: s.config.RaiseLevelAfter, Settings: s.config.Settings, Logger: s.config.Logger,
	})
	return err
}

func (s *Server) gossipAddress() string {
	_, port, err := net.SplitHostPort(s.config.GossipListen)
	if err != nil {
		return ""
	}
	return net.JoinHostPort(s.config.AdvertiseAddress, port)
}

func (s *Server) members() []cluster.RaftMember {
	var out []cluster.RaftMember
	for _, m := range s.replica.Members() {
		out = append(out, cluster.RaftMember{ID: m.ID, Address: m.Address, Leader: m.Leader, Voter: m.Voter})
	}
	return out
}

func (s *Server) memberNames() (names []string) {
	for _, m := range s.replica.Members() {
		names = append(names, m.ID)
	}
	return names
}

// addresses returns the REST addresses of the live Raft members, skipping any that are not IP addresses.
func (s *Server) addresses() []netip.AddrPort {
	members := map[netip.Addr]bool{}
	for _, m := range s.replica.Members() {
		if a, err := netip.ParseAddrPort(m.Address); err == nil {
			members[a.Addr()] = true
		}
	}
	var out []netip.AddrPort
	for _, text := range s.cluster.LiveRESTAddresses() {
		// A loopback address would route every node to itself.
		if a, err := netip.ParseAddrPort(text); err == nil && members[a.Addr()] && !a.Addr().IsLoopback() {
			out = append(out, a)
		}
	}
	return out
}
