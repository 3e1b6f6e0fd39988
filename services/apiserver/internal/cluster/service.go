// Package cluster implements ClusterService: server membership, join tokens, certificate issuance and
// renewal, feature levels, and node liveness from gossip.
package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"
	"golang.org/x/sync/errgroup"

	"github.com/musterhq/muster/internal/membership/gossip"
	"github.com/musterhq/muster/internal/model/clusternetwork"
	"github.com/musterhq/muster/internal/model/settings"
	"github.com/musterhq/muster/internal/process/retention"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/internal/security/pki"
	agentv1 "github.com/musterhq/muster/proto/muster/agent/v1"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// State reads and writes the state. It is safe for concurrent use, and blocks until the cluster responds or the context ends.
type State interface {
	Apply(ctx context.Context, tx *storev1.Transaction) (*storev1.Result, error)
	Read(ctx context.Context) (state.View, error)
}

// Replica is the replicated store. It is safe for concurrent use. Methods with a context block until the
// cluster responds or the context ends.
type Replica interface {
	State
	Store() *state.Store
	AddVoter(ctx context.Context, id, address string) error
	AddNonvoter(ctx context.Context, id, address string) error
	// Promote makes a second member a voter without waiting for a third.
	Promote(ctx context.Context, id string) error
	RemoveServer(ctx context.Context, id string) error
	// TransferLeadership returns the new leader.
	TransferLeadership(ctx context.Context, id string) (string, error)
	// RaiseLevel raises the feature level, to the highest possible if level is 0, and returns the new level.
	RaiseLevel(ctx context.Context, level uint32) (uint32, error)
	// MemberStatuses returns the members' statuses, with state hashes as of hashIndex.
	MemberStatuses(ctx context.Context) (members []*clusterv1.Member, hashIndex uint64)
	// Silent returns the members that do not respond to the leader. It is meaningful only on the leader.
	Silent() map[string]time.Duration
	IsLeader() bool
	// Epoch returns how many times the cluster has been recovered.
	Epoch() uint64
}

// RaftMember is a member of the Raft configuration.
type RaftMember struct {
	ID, Address   string
	Leader, Voter bool
}

// Addresses is a server's record: its host:port addresses and its version.
type Addresses struct {
	Raft    string `json:"raft"`
	API     string `json:"api"`
	REST    string `json:"rest"`
	Gossip  string `json:"gossip"`
	Version string `json:"version,omitempty"`
	// ExternalIP is a public address that forwards to the server.
	ExternalIP netip.Addr `json:"externalIP,omitzero"`
	// Level is the highest feature level that the server supports, and LevelSince when it first announced
	// that. The service sets both.
	Level      uint32    `json:"level,omitempty"`
	LevelSince time.Time `json:"levelSince,omitzero"`
}

// Config is what the service needs.
type Config struct {
	// Name of this server, its Raft ID.
	Name      string
	ClusterID string
	// HasTunnel reports whether a node has a working tunnel to this server. It may be nil.
	HasTunnel func(node string) bool
	// Addresses of this server, as the others reach it.
	Addresses Addresses
	// Authority is the cluster CA. Every server has it.
	Authority *pki.CA
	// SigningKeys returns the ServiceAccount signing keys in PEM, for joining servers.
	SigningKeys func() []byte
	// Networking is the cluster's network plan. Founder is set if this server bootstraps the cluster, and
	// thus stores the plan.
	Networking clusternetwork.Plan
	Founder    bool
	Replica    Replica
	// Membership holds the servers' records. Unlike Replica, it works below level.Floor, so that an administrator can
	// remove a lost server of an older release. The default is Replica.
	Membership State
	// Members lists the Raft configuration; it does not block.
	Members func() []RaftMember
	// GossipKey encrypts gossip. GossipListen is the host:port to bind; without it or GossipTransport, gossip
	// is disabled.
	GossipKey       []byte
	GossipKeyring   *gossip.Keyring // replaces GossipKey if the key can be rotated
	GossipListen    string
	GossipAdvertise netip.Addr
	GossipTransport memberlist.Transport
	// GossipSeeds are the addresses that a joining server received. They are used until the state lists other
	// servers.
	GossipSeeds []string
	// Bearers issues bearer tokens.
	Bearers Bearers
	// Agents queries nodes.
	Agents Agents
	// RemoveDeadAfter is how long a voter must be unresponsive before it is removed in favour of a
	// replacement; 0 is never.
	RemoveDeadAfter time.Duration
	// RaiseLevelAfter is how long all servers must have supported a higher feature
	// level before the cluster is raised to it; 0 waits for an administrator.
	RaiseLevelAfter time.Duration
	// NoSeccompDefault is passed on to the nodes.
	NoSeccompDefault bool
	// Settings override RemoveDeadAfter, RaiseLevelAfter and NoSeccompDefault.
	Settings *settings.Live
	// NetworkSettings is first called when the server runs. Without it, nodes learn nothing about pod traffic.
	NetworkSettings func() NetworkSettings
	Logger          *slog.Logger
}

// Bearers issues bearer tokens, which package auth verifies.
type Bearers interface {
	Issue(ctx context.Context, user access.User, ttl time.Duration) (string, error)
}

// Agents calls the agent API of nodes.
type Agents interface {
	InspectService(ctx context.Context, node string, request *agentv1.InspectServiceRequest) (*agentv1.InspectServiceResponse, error)
}

// Service implements ClusterService.
type Service struct {
	clusterv1.UnimplementedClusterServiceServer

	config Config
	pool   *gossip.Pool // nil when this server does not gossip
	logger *slog.Logger
	absent absences
	clock  *retention.Clock
	// settled is closed once the state holds config.Networking.
	settled chan struct{}
	// plainNodes marks Nodes of which not all use WireGuard, so that an idle server does not decode them again.
	plainNodes atomic.Pointer[state.Mark]
}

// New binds the gossip sockets. Run must follow.
func New(config Config) (*Service, error) {
	if config.Name == "" || config.Authority == nil || config.Replica == nil || config.Members == nil {
		return nil, errors.New("cluster service: name, authority, replica and members are required")
	}
	config.Membership = cmp.Or[State](config.Membership, config.Replica)
	config.Addresses.Level = config.Replica.Store().Supports()
	config.Networking = config.Networking.OrDefault()
	s := &Service{config: config, clock: retention.New(nil), logger: config.Logger.With("component", "cluster"), settled: make(chan struct{})}
	if config.GossipListen == "" && config.GossipTransport == nil {
		return s, nil
	}
	var err error
	s.pool, err = gossip.New(gossip.Config{
		Role: gossip.Server, Name: config.Name,
		Listen: config.GossipListen, Advertise: config.GossipAdvertise, Transport: config.GossipTransport,
		Key: config.GossipKey, Keyring: config.GossipKeyring, Seeds: s.gossipSeeds, Logger: config.Logger,
		MissingNodes: func(alive func(string) bool) []string { return missingNodes(config.Replica.Store().View(), alive) },
	})
	if err != nil {
		return nil, fmt.Errorf("cluster service: %w", err)
	}
	return s, nil
}

// Run runs gossip, announces this server and maintains the membership, until ctx ends.
func (s *Service) Run(ctx context.Context) error {
	group, ctx := errgroup.WithContext(ctx)
	if s.pool != nil {
		group.Go(func() error { return s.pool.Run(ctx) })
	}
	group.Go(func() error { return s.syncNetworking(ctx) })
	group.Go(func() error { return s.announce(ctx) })
	group.Go(func() error { return s.maintain(ctx) })
	return group.Wait()
}

// announce writes this server's record as soon as the cluster accepts writes.
func (s *Service) announce(ctx context.Context) error {
	const retry = 200 * time.Millisecond
	for {
		err := s.writeServer(ctx)
		if err == nil || ctx.Err() != nil {
			return nil
		}
		s.logger.Debug("announcing the server's addresses failed", "server", s.config.Name, "error", err)
		if !wait.Sleep(ctx, retry) {
			return nil
		}
	}
}
