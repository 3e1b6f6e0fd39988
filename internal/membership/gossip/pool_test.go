package gossip_test

import (
	"bytes"
	"context"
	"log/slog"
	"net/netip"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/musterhq/muster/internal/membership/gossip"
	"github.com/musterhq/muster/internal/testing/loopaddr"
	"github.com/musterhq/muster/internal/testing/poll"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

type member struct {
	pool *gossip.Pool
	stop context.CancelFunc
	done chan error
}

func start(t *testing.T, role gossip.Role, name, listen string, key []byte, seeds ...string) *member {
	t.Helper()
	pool, err := gossip.New(gossip.Config{
		Role: role, Name: name, Listen: listen, Advertise: netip.MustParseAddrPort(listen).Addr(),
		AgentAddress: name + ":10250", Key: key,
		Seeds:  func(context.Context) []string { return seeds },
		Logger: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	m := &member{pool: pool, stop: cancel, done: make(chan error, 1)}
	go func() { m.done <- pool.Run(ctx) }()
	t.Cleanup(func() {
		cancel()
		if err := <-m.done; err != nil {
			t.Error(err)
		}
	})
	return m
}

// await waits until the pool says what want says of the member.
func (m *member) await(t *testing.T, name string, want gossip.State) {
	t.Helper()
	deadline := time.After(poll.Limit)
	for {
		members, changed := m.pool.Members()
		for _, other := range members {
			if other.Name == name && other.State == want {
				if other.AgentAddress != name+":10250" {
					t.Fatalf("agent address of %s: %q", name, other.AgentAddress)
				}
				return
			}
		}
		select {
		case <-changed:
		case <-deadline:
			t.Fatalf("%s is not in state %v: %v", name, want, members)
		}
	}
}

func TestPool(t *testing.T) {
	key := bytes.Repeat([]byte{7}, 32)
	seed := loopaddr.Free().String()
	// The node comes first and keeps asking for its seed.
	node := start(t, gossip.Node, "n1", loopaddr.Free().String(), key, seed)
	server := start(t, gossip.Server, "s1", seed, key)
	server.await(t, "n1", gossip.Alive)
	node.await(t, "s1", gossip.Alive)
	node.stop()
	server.await(t, "n1", gossip.Left)
}

func TestPoolRefusesAnotherKey(t *testing.T) {
	seed := loopaddr.Free().String()
	server := start(t, gossip.Server, "s1", seed, bytes.Repeat([]byte{1}, 32))
	start(t, gossip.Node, "stranger", loopaddr.Free().String(), bytes.Repeat([]byte{2}, 32), seed)
	start(t, gossip.Node, "friend", loopaddr.Free().String(), bytes.Repeat([]byte{1}, 32), seed)
	server.await(t, "friend", gossip.Alive)
	members, _ := server.pool.Members()
	for _, m := range members {
		if m.Name == "stranger" {
			t.Error("a member with another key is in the pool")
		}
	}
}

func TestNewRefusesNoKey(t *testing.T) {
	_, err := gossip.New(gossip.Config{Role: gossip.Node, Name: "n", Listen: loopaddr.Free().String(), Logger: slog.New(slog.DiscardHandler)})
	if err == nil {
		t.Error("a pool without encryption is made")
	}
}
