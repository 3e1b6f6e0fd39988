package memnet_test

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/musterhq/muster/integration/framework/memnet"
	"github.com/musterhq/muster/internal/membership/gossip"
	"github.com/musterhq/muster/internal/testing/randtest"
)

const latency = 150 * time.Millisecond

func TestLossDelaysAConnectionAndKeepsItsOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := memnet.New()
		l, err := n.Listen("b:1")
		if err != nil {
			t.Fatal(err)
		}
		near, err := n.DialFrom(t.Context(), "a", "b:1")
		if err != nil {
			t.Fatal(err)
		}
		far, _ := l.Accept()
		n.SetLink(memnet.Link{Latency: latency, Loss: 0.2, Seed: randtest.Seed(t)})
		start, sent := time.Now(), ""
		for i := range 200 {
			sent += fmt.Sprint(i)
			fmt.Fprint(near, i)
		}
		near.Close()
		got, err := io.ReadAll(far)
		if took := time.Since(start); err != nil || string(got) != sent || took < 3*latency {
			t.Errorf("received %q after %v, error %v", got, took, err)
		}
	})
}

// Gossip reports no live member as failed on slow links, and is fast again once the links are.
func TestGossipFollowsTheRoundTripTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := memnet.New()
		n.SetLink(memnet.Link{Latency: latency, Loss: 0.02, Seed: randtest.Seed(t)})
		pool := startGossip(t, n, 4)[3]
		failsWithin := func(member int, limit time.Duration) {
			t.Helper()
			members, _ := pool.Members()
			if len(members) != 4 || members[member].State != gossip.Alive {
				t.Fatalf("members: %v", members)
			}
			n.Cut(members[member].Name)
			time.Sleep(limit)
			members, _ = pool.Members()
			if members[member].State != gossip.Failed {
				t.Errorf("after %v: %v", limit, members[member])
			}
		}
		time.Sleep(time.Minute)
		_, changed := pool.Members()
		select {
		case <-changed:
			members, _ := pool.Members()
			t.Fatalf("members changed: %v", members)
		case <-time.After(5 * time.Minute):
		}
		failsWithin(1, 20*time.Second)
		n.SetLink(memnet.Link{})
		time.Sleep(5 * time.Minute)
		failsWithin(2, 2500*time.Millisecond)
	})
}

// Members that replace their memberlist at the same moment do not report each other as failed.
func TestGossipChangesPaceWithoutFailures(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := memnet.New()
		pools := startGossip(t, n, 12)
		time.Sleep(20 * time.Second)
		var changes []<-chan struct{}
		for _, p := range pools {
			_, changed := p.Members()
			changes = append(changes, changed)
		}
		n.SetLink(memnet.Link{Latency: 60 * time.Millisecond}) // Probes still succeed.
		time.Sleep(20 * time.Second)
		for i, changed := range changes {
			select {
			case <-changed:
				t.Errorf("the members of pool %d changed", i)
			default:
			}
		}
	})
}

// startGossip runs pools until the test ends.
func startGossip(t *testing.T, n *memnet.Network, count int) (pools []*gossip.Pool) {
	var running sync.WaitGroup
	t.Cleanup(func() {
		running.Wait()
		time.Sleep(time.Minute) // memberlist's Shutdown does not wait for its probes.
	})
	for i := range count {
		host := fmt.Sprintf("10.0.0.%d", i+1)
		transport, err := n.Gossip(host, 7946)
		if err != nil {
			t.Fatal(err)
		}
		p, err := gossip.New(gossip.Config{
			Role: gossip.Node, Name: host, Key: make([]byte, 16), Transport: transport, Logger: slog.New(slog.DiscardHandler),
			Seeds: func(context.Context) []string { return []string{"10.0.0.1:7946"} },
		})
		if err != nil {
			t.Fatal(err)
		}
		pools = append(pools, p)
		running.Go(func() { _ = p.Run(t.Context()) })
	}
	return pools
}
