package memnet_test

import (
	"context"
	"log/slog"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/musterhq/muster/integration/framework/memnet"
	"github.com/musterhq/muster/internal/membership/gossip"
)

// gossiper is a pool and its transport, which counts the packets that the pool sends.
type gossiper struct {
	memberlist.NodeAwareTransport

	pool  *gossip.Pool
	leave context.CancelFunc
	sent  atomic.Int64
}

func (g *gossiper) WriteToAddress(packet []byte, to memberlist.Address) (time.Time, error) {
	g.sent.Add(1)
	return g.NodeAwareTransport.WriteToAddress(packet, to)
}

func startGossiper(t *testing.T, n *memnet.Network, role gossip.Role, host string) *gossiper {
	transport, err := n.Gossip(host, map[gossip.Role]int{gossip.Server: 7946, gossip.Node: 7947}[role])
	if err != nil {
		t.Fatal(err)
	}
	ctx, leave := context.WithCancel(t.Context())
	g := &gossiper{NodeAwareTransport: transport, leave: leave}
	g.pool, err = gossip.New(gossip.Config{
		Role: role, Name: host, Key: make([]byte, 16), Transport: g, Logger: slog.New(slog.DiscardHandler),
		Seeds: func(context.Context) []string { return []string{"10.0.0.1:7946"} },
	})
	if err != nil {
		t.Fatal(err)
	}
	go func() { _ = g.pool.Run(ctx) }()
	t.Cleanup(func() { time.Sleep(time.Minute) }) // memberlist's Shutdown does not wait for its probes.
	return g
}

func (g *gossiper) wantNode(t *testing.T, name string, state gossip.State) {
	t.Helper()
	members, _ := g.pool.Members()
	if !slices.ContainsFunc(members, func(m gossip.Member) bool { return m.Role == gossip.Node && m.Name == name && m.State == state }) {
		t.Errorf("node %s is not in state %v: %v", name, state, members)
	}
}

func (g *gossiper) packetsPerMinute() int64 {
	before := g.sent.Load()
	time.Sleep(time.Minute)
	return g.sent.Load() - before
}

func TestGossipRestsUntilASecondMachineJoins(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := memnet.New()
		server, node := startGossiper(t, n, gossip.Server, "10.0.0.1"), startGossiper(t, n, gossip.Node, "10.0.0.1")
		time.Sleep(time.Minute)
		if sent := server.packetsPerMinute(); sent > 40 {
			t.Errorf("a single machine sends %d packets a minute", sent)
		}
		server.wantNode(t, "10.0.0.1", gossip.Alive)
		node.leave()
		time.Sleep(time.Second)
		server.wantNode(t, "10.0.0.1", gossip.Left)

		node = startGossiper(t, n, gossip.Node, "10.0.0.1")
		time.Sleep(time.Minute)
		second := startGossiper(t, n, gossip.Node, "10.0.0.2")
		time.Sleep(time.Second)
		for _, g := range []*gossiper{server, node, second} {
			g.wantNode(t, "10.0.0.1", gossip.Alive)
			g.wantNode(t, "10.0.0.2", gossip.Alive)
			if sent := g.packetsPerMinute(); sent < 350 {
				t.Errorf("a member of two machines sends only %d packets a minute", sent)
			}
		}
	})
}
