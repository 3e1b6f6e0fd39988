package gossip

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/musterhq/muster/internal/process/tick"
)

const (
	// rejoinInterval is how often a member contacts the seeds that are not known to be alive. Nothing else
	// merges the two sides after a long partition.
	rejoinInterval = 2 * time.Second
	// firstInterval replaces rejoinInterval while a member is alone, unless it is a server that knows no other.
	firstInterval = 200 * time.Millisecond
	leaveTimeout  = 500 * time.Millisecond
	// probeInterval and tcpTimeout apply on a LAN, and grow on slow links.
	probeInterval = 300 * time.Millisecond
	tcpTimeout    = 2 * time.Second
)

// Config configures a Pool.
type Config struct {
	Role Role
	Name string
	// Listen is the address to bind, host:port, UDP and TCP. Not used with Transport.
	Listen string
	// Advertise is the address that others reach this member at.
	Advertise netip.Addr
	// AgentAddress is advertised to other members (nodes only).
	AgentAddress string
	// Key is the encryption key: 16, 24 or 32 bytes.
	Key []byte
	// Keyring replaces Key if keys are rotated while the member runs.
	Keyring *Keyring
	// Seeds returns the host:port addresses of members to join. It is called repeatedly, and may block until
	// its context ends.
	Seeds func(ctx context.Context) []string
	// MissingNodes, on a server, returns the host:port addresses of the nodes that are not alive.
	MissingNodes func(alive func(node string) bool) []string
	// Search is for a node.
	Search Search
	// Transport replaces the network, in tests.
	Transport memberlist.Transport
	Logger    *slog.Logger
}

// Pool is this process's membership.
type Pool struct {
	config Config
	logger *slog.Logger
	// current and greeted belong to Run.
	current *instance
	greeted time.Time // when hellos were last due
	// searching has the addresses of the nodes whose hellos await a response.
	searching chan string
	// accompanied is closed when a member with another name, and thus another machine, first appears.
	accompanied chan struct{}
	// leaving is advertised in the metadata, because memberlist's events do not distinguish a member that
	// left from one that failed.
	leaving atomic.Bool

	mu      sync.Mutex
	members map[string]Member // by memberlist name; includes failed and departed members
	changed chan struct{}     // closed and replaced on each change
	// unconfirmed holds the live members that a new instance has not reported yet.
	unconfirmed map[string]Member
}

// New binds the sockets. Run joins the others.
func New(config Config) (*Pool, error) {
	if config.Name == "" || (config.Role != Server && config.Role != Node) {
		return nil, fmt.Errorf("gossip: role %q, name %q: both are required", config.Role, config.Name)
	}
	if config.Keyring == nil {
		var err error
		if config.Keyring, err = NewKeyring(config.Key); err != nil {
			return nil, err
		}
	}
	p := &Pool{
		config:      config,
		logger:      config.Logger.With("component", "gossip"),
		members:     make(map[string]Member),
		changed:     make(chan struct{}),
		accompanied: make(chan struct{}),
		searching:   make(chan string, maxSearching),
	}
	if len(config.AgentAddress) > 255 {
		return nil, fmt.Errorf("gossip: agent address is too long (%d bytes)", len(config.AgentAddress))
	}
	transport, err := p.listen()
	if err != nil {
		return nil, err
	}
	if err := p.start(transport, 1); err != nil {
		return nil, errors.Join(err, transport.Shutdown())
	}
	return p, nil
}

func (p *Pool) listen() (memberlist.NodeAwareTransport, error) {
	if p.config.Transport != nil {
		transport, ok := p.config.Transport.(memberlist.NodeAwareTransport)
		if !ok {
			return nil, errors.New("gossip: the transport is not a memberlist.NodeAwareTransport")
		}
		return transport, nil
	}
	transport, err := listen(p.config.Listen, p.logger)
	if err != nil {
		return nil, fmt.Errorf("gossip on %s: %w", p.config.Listen, err)
	}
	return transport, nil
}

// start creates the current instance.
func (p *Pool) start(transport memberlist.NodeAwareTransport, slowdown int) (err error) {
	p.current = &instance{NodeAwareTransport: transport, slowdown: slowdown, tooSlow: make(chan string, 1), started: time.Now(), created: make(chan struct{})}
	defer close(p.current.created)
	if p.current.list, err = memberlist.Create(p.settings(p.current)); err != nil {
		return fmt.Errorf("gossip on %s: %w", p.config.Listen, err)
	}
	return nil
}

func (p *Pool) settings(in *instance) *memberlist.Config {
	slowdown := time.Duration(in.slowdown)
	c := memberlist.DefaultLANConfig()
	c.Name = string(p.config.Role) + "/" + p.config.Name
	// On a LAN, a failure is detected in one to two seconds. An overloaded machine may cause false positives,
	// so consumers verify with a probe.
	c.ProbeInterval = slowdown * probeInterval
	c.ProbeTimeout = slowdown*lanRoundTrip + 50*time.Millisecond
	c.SuspicionMult = 2
	c.SuspicionMaxTimeoutMult = 3
	c.GossipInterval = 100 * time.Millisecond
	c.PushPullInterval = 15 * time.Second
	c.TCPTimeout = slowdown * tcpTimeout
	if in.slowdown == resting {
		c.GossipInterval, c.TCPTimeout = c.ProbeInterval, tcpTimeout
	}
	// Let a machine that returns with another address reclaim its name.
	c.DeadNodeReclaimTime = time.Second
	// Probes are only a few bytes, and compressing them took a tenth of an idle machine's CPU time.
	// Compressed messages from other members are still accepted.
	c.EnableCompression = false
	c.Keyring = p.config.Keyring.ring
	c.Delegate = delegate{p}
	c.Events = events{p, in}
	c.Transport, c.Ping = in, in
	c.Logger = log.New(logWriter{p.logger, &p.leaving}, "", 0)
	if p.config.Advertise.IsValid() {
		c.AdvertiseAddr = p.config.Advertise.String()
	}
	return c
}

// Run joins the pool, and leaves it gracefully when ctx ends.
func (p *Pool) Run(ctx context.Context) error {
	for {
		tried := p.rejoin(ctx)
		p.sayHello()
		wait := tick.Until(rejoinInterval)
		if p.current.list.NumMembers() < 2 && (tried || p.config.Role == Node) {
			wait = firstInterval
		}
		var wake <-chan struct{}
		if p.current.slowdown == resting {
			wake = p.accompanied
		}
		slowdown := 1
		select {
		case <-ctx.Done():
			return p.stop(context.WithoutCancel(ctx))
		case <-wake:
		case address := <-p.current.tooSlow:
			slowdown = p.current.measure(address)
		case <-time.After(wait):
			slowdown = p.sufficient(tried)
		}
		if err := p.setPace(ctx, slowdown); err != nil {
			return err
		}
	}
}

// stop leaves the pool. An unacknowledged leave is not an error: the others then consider the member failed.
func (p *Pool) stop(ctx context.Context) error {
	if p.current.slowdown == resting { // A resting instance would not send the leave in time.
		if err := p.setPace(ctx, 1); err != nil {
			return err
		}
	}
	p.leaving.Store(true)
	err := p.current.list.UpdateNode(leaveTimeout)
	if err == nil {
		err = p.current.list.Leave(leaveTimeout)
	}
	if err != nil {
		p.logger.Debug("gossip leave was not acknowledged", "error", err)
	}
	if err := p.current.list.Shutdown(); err != nil {
		return fmt.Errorf("stop gossip: %w", err)
	}
	return nil
}

// rejoin contacts the seeds that are not known to be alive, and reports whether there were any.
func (p *Pool) rejoin(ctx context.Context) bool {
	if p.config.Seeds == nil {
		return false
	}
	// memberlist's own list is not safe to use, because it keeps modifying the nodes that it returns.
	members, _ := p.Members()
	alive := make(map[string]bool)
	for _, member := range members {
		alive[member.Address] = alive[member.Address] || member.State == Alive
	}
	var missing []string
	for _, seed := range p.config.Seeds(ctx) {
		if !alive[seed] {
			missing = append(missing, seed)
		}
	}
	if len(missing) == 0 || ctx.Err() != nil {
		return false
	}
	if _, err := p.current.list.Join(missing); err != nil {
		p.logger.Debug("gossip seeds are unreachable", "seeds", missing, "error", err)
	}
	return true
}

// Members returns all current and former members, and a channel that is closed at the next change.
func (p *Pool) Members() ([]Member, <-chan struct{}) {
	p.mu.Lock()
	defer p.mu.Unlock()
	out := make([]Member, 0, len(p.members))
	for _, member := range p.members {
		out = append(out, member)
	}
	return sorted(out), p.changed
}

func (e events) note(n *memberlist.Node, state State) {
	role, name, ok := strings.Cut(n.Name, "/")
	if !ok {
		return
	}
	member := Member{Role: Role(role), Name: name, AgentAddress: readMeta(n).Agent, Address: n.Address(), State: state}
	e.pool.mu.Lock()
	defer e.pool.mu.Unlock()
	if !e.from.replaced.Load() { // The timers of a replaced instance still fire.
		e.pool.set(n.Name, member)
	}
}

// set records a member. The caller holds the lock.
func (p *Pool) set(name string, member Member) {
	delete(p.unconfirmed, name)
	if p.members[name] == member {
		return
	}
	if member.Name != p.config.Name && p.alone() {
		close(p.accompanied)
	}
	p.members[name] = member
	close(p.changed)
	p.changed = make(chan struct{})
}

// events receives memberlist's notifications.
type events struct {
	pool *Pool
	from *instance
}

func (e events) NotifyJoin(n *memberlist.Node)   { e.note(n, Alive) }
func (e events) NotifyUpdate(n *memberlist.Node) { e.note(n, Alive) }

func (e events) NotifyLeave(n *memberlist.Node) {
	state := Failed
	if readMeta(n).Leaving {
		state = Left
	}
	e.note(n, state)
}

// delegate advertises our metadata, and receives hellos.
type delegate struct{ pool *Pool }

func (d delegate) NodeMeta(int) []byte {
	return meta{Agent: d.pool.config.AgentAddress, Leaving: d.pool.leaving.Load()}.encode()
}
func (delegate) GetBroadcasts(int, int) [][]byte { return nil }
func (delegate) LocalState(bool) []byte          { return nil }
func (delegate) MergeRemoteState([]byte, bool)   {}

// logWriter converts memberlist's log lines to slog records.
type logWriter struct {
	logger  *slog.Logger
	leaving *atomic.Bool
}

func (w logWriter) Write(line []byte) (int, error) {
	text := string(bytes.TrimSpace(line))
	level := slog.LevelDebug
	for prefix, l := range map[string]slog.Level{"[ERR] ": slog.LevelInfo, "[WARN] ": slog.LevelInfo, "[INFO] ": slog.LevelDebug, "[DEBUG] ": slog.LevelDebug} {
		if rest, ok := strings.CutPrefix(text, prefix); ok {
			text, level = rest, l
		}
	}
	if w.leaving.Load() {
		level = slog.LevelDebug // A leaving member closes its sockets while messages are in flight.
	}
	w.logger.Log(context.Background(), level, strings.TrimPrefix(text, "memberlist: "))
	return len(line), nil
}

// checkKey rejects invalid key lengths. Without a key, gossip would be unencrypted.
func checkKey(key []byte) error {
	switch len(key) {
	case 16, 24, 32:
		return nil
	}
	return errors.New("gossip key must be 16, 24 or 32 bytes")
}
