package gossip_test

import (
	"context"
	"log/slog"
	"net/netip"
	"testing"
	"time"

	"github.com/musterhq/muster/internal/membership/gossip"
	"github.com/musterhq/muster/internal/testing/loopaddr"
	"github.com/musterhq/muster/internal/testing/poll"
)

func run(t *testing.T, config gossip.Config) {
	config.Key, config.Logger = make([]byte, 32), slog.New(slog.DiscardHandler)
	config.Advertise = netip.MustParseAddrPort(config.Listen).Addr()
	pool, err := gossip.New(config)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- pool.Run(ctx) }()
	t.Cleanup(func() { cancel(); <-done })
}

func TestNodeWithoutSeedsFindsAServer(t *testing.T) {
	for _, name := range []string{"the server knows the node's address", "the node broadcasts"} {
		t.Run(name, func(t *testing.T) {
			found := make(chan netip.Addr, 100)
			server := gossip.Config{Role: gossip.Server, Name: "s1", Listen: loopaddr.Free().String()}
			node := gossip.Config{Role: gossip.Node, Name: "n1", Listen: loopaddr.Free().String()}
			node.Search.Found = func(a netip.Addr) { found <- a }
			if name == "the node broadcasts" {
				node.Search.Broadcast = server.Listen
				run(t, server)
				run(t, node)
			} else {
				server.MissingNodes = func(func(string) bool) []string { return []string{node.Listen} }
				run(t, node)
				run(t, server)
			}
			select {
			case address := <-found:
				if !address.IsLoopback() {
					t.Errorf("found %v", address)
				}
			case <-time.After(poll.Limit):
				t.Error("the node found no server")
			}
		})
	}
}
