package apiserver

import (
	"cmp"
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"net/netip"
	"path/filepath"
	"strings"

	"github.com/musterhq/muster/internal/model/nodelink"
	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/internal/transport/serve"
	"github.com/musterhq/muster/internal/version"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/services/apiserver/internal/admission"
	"github.com/musterhq/muster/services/apiserver/internal/admission/typecheck"
	"github.com/musterhq/muster/services/apiserver/internal/aggregation"
	"github.com/musterhq/muster/services/apiserver/internal/auth"
	"github.com/musterhq/muster/services/apiserver/internal/auth/csrsigner"
	"github.com/musterhq/muster/services/apiserver/internal/auth/defaultroles"
	"github.com/musterhq/muster/services/apiserver/internal/cluster"
	"github.com/musterhq/muster/services/apiserver/internal/cluster/bootstrap"
	"github.com/musterhq/muster/services/apiserver/internal/conversion"
	"github.com/musterhq/muster/services/apiserver/internal/endpoints/rest"
	"github.com/musterhq/muster/services/apiserver/internal/fairness/defaults"
	"github.com/musterhq/muster/services/apiserver/internal/features/imageregistry"
	"github.com/musterhq/muster/services/apiserver/internal/features/metricshistory/promapi"
	"github.com/musterhq/muster/services/apiserver/internal/features/resourcemetrics"
	"github.com/musterhq/muster/services/apiserver/internal/features/restore"
	"github.com/musterhq/muster/services/apiserver/internal/fieldmanager"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/podproxy"
	"github.com/musterhq/muster/services/apiserver/internal/registry/catalog"
	"github.com/musterhq/muster/services/apiserver/internal/registry/customresource"
	"github.com/musterhq/muster/services/apiserver/internal/store/expiry"
	"github.com/musterhq/muster/services/apiserver/internal/store/replica"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

func (s *Server) openReplica() (err error) {
	limits := state.DefaultLimits()
	limits.Level = s.config.Level
	peers := s.config.KeyPair.PeerTLS(pki.IsServer)
	s.replica, err = replica.Open(replica.Config{
		ID: s.config.Name, ClusterID: s.config.ClusterID, Dir: filepath.Join(s.config.DataDir, "raft"),
		Advertise: s.config.advertised(s.config.RaftListener), Listener: s.config.RaftListener, Dial: s.config.Dial,
		ServerTLS: peers, ClientTLS: peers, Bootstrap: s.config.Bootstrap, InMemory: s.config.InMemory,
		NonVoter: s.config.NonVoter, Epoch: s.config.Epoch, KeyFiles: s.config.KeyFiles,
		Store: state.NewWithLimits(limits), Version: version.Version, Announced: cluster.AnnouncedLevel, Logger: s.config.Logger,
		Timing: replica.Timing{
			SnapshotInterval:  s.config.SnapshotInterval,
			SnapshotThreshold: s.config.SnapshotEntries, TrailingLogs: s.config.SnapshotEntries,
		},
	})
	return err
}

// wire creates the components on top of the replica.
func (s *Server) wire() (err error) {
	s.gate.Follow(s.replica.Store())
	s.wireAgents()
	kinds := catalog.New(s.config.registryOptions())
	if err := s.wireAccess(); err != nil {
		return err
	}
	answers, err := s.virtualHandlers()
	if err != nil {
		return err
	}
	fields := fieldmanager.New(kinds.Kinds())
	hooks, err := s.hooks(fields)
	if err != nil {
		return err
	}
	converters, err := conversion.New(services{s}, s.config.Logger)
	if err != nil {
		return err
	}
	s.objects, err = objects.New(objects.Config{
		Kinds: kinds, Define: customresource.Decoder(converters.Converter), Replica: s.replica, Authorizer: s.authorizer,
		VirtualHandlers: answers, Measures: s.metricsHandlers(), Fields: fields,
		Admission: admission.Options{
			TokenVolume: s.accounts != nil, DefaultTolerations: s.config.DefaultTolerations, Hooks: append(hooks, restore.Guard{}),
			DashboardPort: admission.DashboardPort(s.config.DashboardPort),
		},
		Now: s.config.Now, Logger: s.logger,
	})
	if err != nil {
		return err
	}
	s.meter = resourcemetrics.New(s.objects, nodeAgents{s.objects, s.agents})
	s.customMetrics = s.newCustomMetrics()
	s.backends = podproxy.New(s.objects, s.agents)
	if err := s.wireBackups(); err != nil {
		return err
	}
	if err := s.wireCluster(); err != nil {
		return err
	}
	s.wireMetricsHistory()
	if err := s.wireControllers(); err != nil {
		return err
	}
	s.aggregator, err = aggregation.New(aggregation.Config{
		Objects: s.objects, Store: s.replica.Store(), Finder: s.backends,
		Authority: s.config.Authority, Name: s.config.Name, Leading: s.replica.IsLeader, OnUnavailable: s.unavailabilityCounter(), Logger: s.config.Logger,
	})
	if err != nil {
		return err
	}
	s.wireRotation()
	if s.journal, err = s.newJournal(s.config.History, kinds); err != nil {
		return err
	}
	if err := s.wireREST(); err != nil {
		return err
	}
	return s.wireGRPC()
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
		Roles: s.roles.Ensure, Flows: s.flows.TryReconcile, Level: s.storageLevel(), Authority: s.config.Authority, Logger: s.config.Logger,
		ExternalIPs: func() nodelink.ExternalIPs { return s.cluster.ExternalIPs() },
		Dashboard:   bootstrap.Dashboard{Host: s.config.DashboardHost, Issuer: s.config.DashboardIssuer, Port: cmp.Or(s.config.DashboardPort, PortDashboard)},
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
	return err
}

// storageLevel returns the feature level source that gates the default StorageClass; nil disables the class.
func (s *Server) storageLevel() func() uint32 {
	if s.config.NoLocalStorage {
		return nil
	}
	return func() uint32 { return s.replica.Store().View().Level() }
}

func (s *Server) wireCluster() (err error) {
	advertise, err := netip.ParseAddr(s.config.AdvertiseAddress)
	if err != nil {
		return err
	}
	s.cluster, err = cluster.New(cluster.Config{
		Name: s.config.Name, ClusterID: s.config.ClusterID, Authority: s.config.Authority, Replica: s.replica,
		Addresses: cluster.Addresses{
			Raft: s.config.advertised(s.config.RaftListener), API: s.config.advertised(s.config.GRPCListener),
			REST: s.config.advertised(s.config.RESTListener), Gossip: s.gossipAddress(), Version: version.Version,
			ExternalIP: s.config.ExternalIP,
		},
		Networking: s.config.Networking, Founder: s.config.Bootstrap,
		SigningKeys: s.signingKeys, GossipKeyring: s.config.GossipKeyring, Members: s.members, Bearers: s.tokens, HasTunnel: s.tunnels.IsConnected,
		Agents:    nodeAgents{s.objects, s.agents},
		GossipKey: s.config.GossipKey, GossipListen: s.config.GossipListen, GossipAdvertise: advertise,
		GossipSeeds: s.config.GossipSeeds, GossipTransport: s.config.GossipTransport,
		RemoveDeadAfter: s.config.RemoveDeadAfter, RaiseLevelAfter: s.config.RaiseLevelAfter, Logger: s.config.Logger,
	})
	return err
}

func (s *Server) wireREST() (err error) {
	direct := &http.Transport{TLSClientConfig: s.config.KeyPair.PeerTLS(pki.IsServer), ForceAttemptHTTP2: true}
	if dial := s.config.Dial; dial != nil {
		direct.DialContext = func(ctx context.Context, _, address string) (net.Conn, error) { return dial(ctx, address) }
	}
	s.images, err = imageregistry.New(imageregistry.Config{
		Dir: filepath.Join(s.config.DataDir, "images"), Replica: s.replica, Peers: s.cluster.RESTAddresses,
		Client: &http.Client{Transport: direct}, Logger: s.config.Logger,
		Allowed: func(user access.User, r *http.Request) bool {
			allowed, _ := s.authorizer.Decide(auth.Request{User: user, Verb: strings.ToLower(r.Method), Path: r.URL.Path})
			return allowed
		},
	})
	if err != nil {
		return err
	}
	documents := s.documents()
	counted, metrics := s.instrument()
	documents["/metrics"] = metrics
	handler, err := rest.New(rest.Config{
		Objects: s.objects, Authenticator: imageregistry.WithLogin(s.authn), Agents: s.agents, Gate: s.gate,
		Anonymous: s.authn.Anonymous, While: s.tokens.While, CustomMetrics: s.customMetrics,
		Version: version.Version, Commit: version.Commit, Date: version.Date,
		Prometheus: promapi.New(s.metricsHistory.For),
		Extra:      map[string]http.Handler{"/v2/": s.images}, Documents: documents, Audit: s.audit, Aggregation: s.aggregator, Requests: counted, Logger: s.config.Logger,
	})
	if err != nil {
		return err
	}
	s.api = s.withRPC(handler)
	s.rest = newHTTPServer(s.api, s.logger)
	s.rest.TLSConfig = s.config.KeyPair.ServerTLS(tls.RequestClientCert, "h2", "http/1.1") // The authenticator verifies the certificate.
	s.handover = serve.HandOver(s.rest, sdk.ALPN, s.config.RESTListener.Addr())
	s.rest.ConnState = s.callers.ConnState
	enableDraining(s.rest)
	return nil
}
