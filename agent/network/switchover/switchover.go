// Package switchover verifies that WireGuard reaches a peer, before a node stops sending to that peer unencrypted.
//
// A probe comes first, from a new port, so that it fails if a firewall blocks WireGuard's port. A handshake would not show
// that: two nodes that send to each other's port open a stateful firewall for a while. After the probe, a handshake prepares
// the session, so that the first packets are not delayed.
package switchover

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"

	"github.com/musterhq/muster/internal/process/wait"
)

const (
	// maxProbes limits the peers that are probed at the same time.
	maxProbes = 8
	// blockedAfter is the number of failed probes after which a peer counts as blocked. A peer that has just published
	// its key may not listen yet.
	blockedAfter = 3
	// The delay between the attempts for one peer.
	minDelay, maxDelay = 250 * time.Millisecond, 15 * time.Second
)

// Peer is a node with a key.
type Peer struct {
	Node    string
	Key     wgtypes.Key
	Address netip.Addr
}

// Config configures a Verifier. Its functions are called concurrently.
type Config struct {
	// Probe returns an error unless WireGuard responds at the peer's address.
	Probe func(ctx context.Context, peer Peer) error
	// Greet reports whether there is a session with the peer, and otherwise starts a handshake.
	Greet func(key wgtypes.Key) (bool, error)
	// Changed is called after the result of Verified or Blocked has changed. It must not block.
	Changed func()
}

// Verifier verifies peers in the background. It is safe for concurrent use.
type Verifier struct {
	cfg     Config
	probes  chan struct{}
	running sync.WaitGroup

	mu       sync.Mutex
	verified map[string]bool
	attempts map[Peer]*attempt
}

type attempt struct {
	stop      context.CancelFunc
	isBlocked bool
}

// New returns a Verifier for which the named nodes are verified already.
func New(cfg Config, verified []string) *Verifier {
	v := &Verifier{cfg: cfg, probes: make(chan struct{}, maxProbes), verified: map[string]bool{}, attempts: map[Peer]*attempt{}}
	for _, node := range verified {
		v.verified[node] = true
	}
	return v
}

// SetPeers starts to verify the new peers, until ctx ends, and forgets all nodes that are not listed.
func (v *Verifier) SetPeers(ctx context.Context, peers []Peer) {
	v.mu.Lock()
	defer v.mu.Unlock()
	listed := make(map[string]Peer, len(peers))
	for _, peer := range peers {
		listed[peer.Node] = peer
	}
	maps.DeleteFunc(v.verified, func(node string, _ bool) bool { return listed[node] == Peer{} })
	for peer, a := range v.attempts {
		if listed[peer.Node] != peer {
			a.stop()
			delete(v.attempts, peer)
		}
	}
	for _, peer := range peers {
		if !v.verified[peer.Node] && v.attempts[peer] == nil {
			v.start(ctx, peer)
		}
	}
}

// start verifies one peer. The caller holds v.mu.
func (v *Verifier) start(ctx context.Context, peer Peer) {
	ctx, stop := context.WithCancel(ctx)
	a := &attempt{stop: stop}
	v.attempts[peer] = a
	v.running.Go(func() {
		defer stop()
		if v.probe(ctx, peer, a) && v.greet(ctx, peer) {
			v.update(ctx, func() {
				v.verified[peer.Node] = true
				delete(v.attempts, peer)
			})
		}
	})
}

// probe repeats until the peer responds. It returns false if ctx ends first.
func (v *Verifier) probe(ctx context.Context, peer Peer, a *attempt) bool {
	backoff := wait.Backoff{Initial: minDelay, Max: maxDelay}
	for failures := 1; ; failures++ {
		select {
		case v.probes <- struct{}{}:
		case <-ctx.Done():
			return false
		}
		err := v.cfg.Probe(ctx, peer)
		<-v.probes
		if err == nil {
			return true
		}
		if failures == blockedAfter {
			v.update(ctx, func() { a.isBlocked = true })
		}
		if !wait.Sleep(ctx, backoff.Next()) {
			return false
		}
	}
}

// greet repeats until there is a session. It returns false if ctx ends first.
func (v *Verifier) greet(ctx context.Context, peer Peer) bool {
	backoff := wait.Backoff{Initial: minDelay, Max: maxDelay}
	for {
		hasSession, _ := v.cfg.Greet(peer.Key) // The repair of the interface reports an error.
		if hasSession {
			return true
		}
		if !wait.Sleep(ctx, backoff.Next()) {
			return false
		}
	}
}

// update makes a change, unless the attempt with this context was stopped.
func (v *Verifier) update(ctx context.Context, change func()) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if ctx.Err() == nil {
		change()
		v.cfg.Changed()
	}
}

// Verified reports whether WireGuard is known to reach a node.
func (v *Verifier) Verified(node string) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.verified[node]
}

// Blocked returns the peers that do not respond to probes, sorted by name.
func (v *Verifier) Blocked() (peers []Peer) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for peer, a := range v.attempts {
		if a.isBlocked {
			peers = append(peers, peer)
		}
	}
	slices.SortFunc(peers, func(a, b Peer) int { return strings.Compare(a.Node, b.Node) })
	return peers
}

// Wait waits for the attempts, whose contexts must have ended.
func (v *Verifier) Wait() { v.running.Wait() }
