// Package replica replicates the cluster state with Raft. It orders transactions, applies them to a
// state.Store on every member, serves linearizable reads on any member, and manages membership. See
// DESIGN.md.
package replica

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"time"

	"github.com/musterhq/muster/internal/model/level"
	"github.com/musterhq/muster/services/apiserver/internal/store/keyring"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// Config configures a member.
type Config struct {
	// ID of the member. It is unique in the cluster and never reused.
	ID string
	// ClusterID identifies the cluster. A data directory of another cluster is rejected.
	ClusterID string
	// Epoch of the cluster that a new member joins. An existing member uses its stored epoch.
	Epoch uint64
	// Dir holds the log and the snapshots. It is not used if InMemory.
	Dir string
	// KeyFiles wrap the keys that encrypt Dir. With the zero value, the keys are stored unwrapped in Dir.
	KeyFiles keyring.Files
	// Advertise is the host:port at which other members reach Listener. It defaults to the listener's
	// address.
	Advertise string
	// Listener accepts connections for Raft and the ReplicaService. Run closes it.
	Listener net.Listener
	// Dial opens a raw connection; nil uses net.Dialer.
	Dial func(ctx context.Context, address string) (net.Conn, error)
	// ServerTLS and ClientTLS authenticate peers; their ALPN protocols are overridden. Without them
	// connections are unencrypted, which is only for tests.
	ServerTLS, ClientTLS *tls.Config
	// Bootstrap creates a single-member cluster if there is no data yet. Without it, a new member waits to be
	// added.
	Bootstrap bool
	// NonVoter keeps the member from ever voting. Otherwise the leader promotes it once it has caught up.
	NonVoter bool
	// InMemory keeps nothing on disk.
	InMemory bool
	// Store is the state that the log is applied to, and must be new. It determines the supported feature
	// levels.
	Store *state.Store
	// Version of the binary, for messages that say which version to install.
	Version string
	// Announced returns the highest feature level that a member has recorded in the state. It is used for
	// members that do not respond. nil means level 1.
	Announced func(view state.View, id string) uint32
	// BeforeRaise runs on the leader when all members support a new feature level, just before the level is raised.
	// It may write to the state, and runs again if the raise is retried. An error prevents the raise. It may be nil.
	BeforeRaise func(ctx context.Context, to uint32) error
	// Logger of the member.
	Logger *slog.Logger
	// Timing of Raft; zero fields take their defaults.
	Timing Timing
}

// Timing holds Raft's timeouts and limits. Each comment ends with the default. Heartbeat, Election, Lease
// and Attempt apply on a LAN, and grow with the round-trip time between the members.
type Timing struct {
	// Heartbeat is how long a follower waits for the leader before it starts an election; 250 ms.
	Heartbeat time.Duration
	// Election is how long a candidate waits for votes; 250 ms.
	Election time.Duration
	// Lease is how long a leader remains leader without reaching a quorum; 125 ms.
	Lease time.Duration
	// Commit is how long a leader may delay announcing the commit of Raft's own entries, such as
	// configurations. Transactions are announced within 1 ms. 50 ms.
	Commit time.Duration
	// Attempt is the timeout of one attempt to reach the leader; 2 s.
	Attempt time.Duration
	// SnapshotInterval is how often a snapshot is considered; 30 s.
	SnapshotInterval time.Duration
	// SnapshotThreshold is the number of new entries that triggers a snapshot; 8192.
	SnapshotThreshold uint64
	// TrailingLogs is how many entries are kept behind a snapshot for lagging members; 8192.
	TrailingLogs uint64
	// SnapshotBytes is the size of new large entries that also triggers a snapshot. Twice as much is kept
	// behind the snapshot at most; 128 MiB.
	SnapshotBytes int
}

func (t Timing) withDefaults() Timing {
	set := func(field *time.Duration, to time.Duration) {
		*field = cmp.Or(*field, to)
	}
	set(&t.Heartbeat, 250*time.Millisecond)
	set(&t.Election, 250*time.Millisecond)
	set(&t.Lease, 125*time.Millisecond)
	set(&t.Commit, 50*time.Millisecond)
	set(&t.Attempt, 2*time.Second)
	set(&t.SnapshotInterval, 30*time.Second)
	t.SnapshotThreshold = cmp.Or(t.SnapshotThreshold, 8192)
	t.TrailingLogs = cmp.Or(t.TrailingLogs, 8192)
	t.SnapshotBytes = cmp.Or(t.SnapshotBytes, 128<<20)
	return t
}

// supports is the highest feature level that the member supports.
func (c Config) supports() uint32 {
	if c.Store == nil { // offline inspection
		return state.LevelMax
	}
	return c.Store.Supports()
}

func (c Config) withDefaults() (Config, error) {
	switch {
	case c.ID == "":
		return c, errors.New("open replica: ID is not set")
	case c.ClusterID == "":
		return c, errors.New("open replica: ClusterID is not set")
	case c.Dir == "" && !c.InMemory:
		return c, errors.New("open replica: Dir is not set")
	case c.Listener == nil:
		return c, errors.New("open replica: Listener is not set")
	case c.Store == nil:
		return c, errors.New("open replica: Store is not set")
	case (c.ServerTLS == nil) != (c.ClientTLS == nil):
		return c, errors.New("open replica: ServerTLS and ClientTLS must be set together")
	}
	if c.Advertise == "" {
		c.Advertise = c.Listener.Addr().String()
	}
	if host, _, err := net.SplitHostPort(c.Advertise); err == nil {
		if ip := net.ParseIP(host); ip != nil && ip.IsUnspecified() {
			return c, fmt.Errorf("open replica: other members cannot reach the address %s: set Advertise", c.Advertise)
		}
	}
	if c.Dial == nil {
		c.Dial = func(ctx context.Context, address string) (net.Conn, error) {
			return (&net.Dialer{}).DialContext(ctx, "tcp", address)
		}
	}
	if c.Announced == nil {
		c.Announced = func(state.View, string) uint32 { return level.First }
	}
	if c.BeforeRaise == nil {
		c.BeforeRaise = func(context.Context, uint32) error { return nil }
	}
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	c.Logger = c.Logger.With("component", "replica", "member", c.ID)
	c.Timing = c.Timing.withDefaults()
	return c, nil
}
