package memnet

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/musterhq/muster/internal/process/wait"
)

// Linux retransmits a SYN after a second, and data after a round trip plus minRTO. Each further loss doubles
// the delay.
const (
	synRTO = time.Second
	minRTO = 200 * time.Millisecond
)

// Link describes the path between any two hosts. The zero value has no latency and no loss.
type Link struct {
	// Latency is the delay in each direction.
	Latency time.Duration
	// Loss is the probability that a packet is lost. A lost datagram is gone. A lost write to a connection is
	// retransmitted, and delays all later writes. Congestion control is not simulated.
	Loss float64
	// Seed seeds the choice of lost packets.
	Seed uint64
}

// SetLink applies to all traffic between different hosts, also on open connections.
func (n *Network) SetLink(link Link) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.link, n.random = link, rand.New(rand.NewPCG(link.Seed, 0))
}

// dropped decides whether a packet is lost. The lock is held.
func (n *Network) dropped() bool { return n.link.Loss > 0 && n.random.Float64() < n.link.Loss }

// writeDelay returns the time until a write to a connection arrives.
func (n *Network) writeDelay(from, to string) time.Duration {
	if from == to {
		return 0
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	delay := n.link.Latency
	for rto := 2*n.link.Latency + minRTO; n.dropped(); rto *= 2 {
		delay += rto
	}
	return delay
}

// handshake waits for the response to a SYN.
func (n *Network) handshake(ctx context.Context, from, to string) error {
	if from == to {
		return nil
	}
	n.mu.Lock()
	delay := 2 * n.link.Latency
	for rto := synRTO; n.dropped() || n.dropped(); rto *= 2 { //nolint:staticcheck // Either direction may lose its packet.
		delay += rto
	}
	n.mu.Unlock()
	if delay != 0 && !wait.Sleep(ctx, delay) {
		return ctx.Err()
	}
	return nil
}

// flight is a write that has not arrived yet.
type flight struct {
	size    int
	arrival time.Time
}

// arrived returns how many buffered bytes can be read, and a channel that fires when more can. The lock is held.
func (s *stream) arrived() (n int, next <-chan time.Time) {
	for len(s.flights) > 0 && !s.flights[0].arrival.After(time.Now()) {
		s.flights = s.flights[1:]
	}
	n = len(s.buf)
	for _, f := range s.flights {
		n -= f.size
	}
	if n == 0 && len(s.flights) > 0 {
		next = time.After(time.Until(s.flights[0].arrival))
	}
	return n, next
}
