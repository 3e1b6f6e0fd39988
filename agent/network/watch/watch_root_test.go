//go:build root && !vm

package watch_test

import (
	"context"
	"fmt"
	"log/slog"
	"os/exec"
	"strings"
	"sync"
	"testing"

	"github.com/google/nftables"

	"github.com/musterhq/muster/agent/network/nettest"
	"github.com/musterhq/muster/agent/network/watch"
)

func open(t *testing.T) (node *nettest.Namespace, w *watch.Watcher) {
	node = nettest.New(t, "node")
	node.Do(t, func() (err error) { w, err = watch.Open(slog.New(slog.DiscardHandler)); return err })
	return node, w
}

func shell(script string) error {
	if out, err := exec.Command("sh", "-ec", script).CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", script, err, out)
	}
	return nil
}

func run(t *testing.T, w *watch.Watcher) {
	var group sync.WaitGroup
	t.Cleanup(group.Wait)
	group.Go(func() {
		if err := w.Run(t.Context()); err != nil {
			t.Error(err)
		}
	})
}

// await returns after the subscription's first repair.
func await(t *testing.T, s *watch.Subscription) {
	ctx, cancel := context.WithCancel(t.Context())
	s.Urgent = true
	s.Run(ctx, func() error { cancel(); return nil })
}

func TestEvents(t *testing.T) {
	node, w := open(t)
	run(t, w)
	for _, step := range []struct {
		script string
		kind   watch.Kind
		name   string
	}{
		{"nft add table ip own", watch.TableChanged, "own"},
		{"ip link add br0 up type bridge", watch.LinkChanged, "br0"},
		{"ip address add 192.0.2.1/24 dev br0", watch.AddressAdded, "br0"},
		{"ip route add 198.51.100.0/24 dev br0; ip route replace 198.51.100.0/24 via 192.0.2.2", watch.RouteReplaced, "br0"},
		{"ip route flush dev br0", watch.RouteDeleted, "br0"},
		{"ip neighbour add 192.0.2.2 lladdr 2:0:0:0:0:1 dev br0; ip neighbour del 192.0.2.2 dev br0", watch.NeighbourDeleted, "br0"},
		{"ip rule add table 7; ip rule del table 7", watch.RuleDeleted, ""},
		{"for v in 0 1; do echo $v >/proc/sys/net/ipv4/ip_forward; done", watch.SettingChanged, ""},
		{"ip address flush dev br0", watch.AddressDeleted, "br0"},
		{"ip link del br0", watch.LinkChanged, "br0"},
	} {
		t.Log(step.script)
		s := w.Subscribe("test", func(e watch.Event) bool { return e.Kind == step.kind && e.Table+e.Link.Name == step.name })
		node.Shell(t, step.script)
		await(t, s)
	}
}

func TestOverflowWakesAllSubscriptions(t *testing.T) {
	node, w := open(t)
	s := w.Subscribe("test", func(watch.Event) bool { return false })
	node.Do(t, func() error {
		var batch strings.Builder
		for i := range 5000 {
			fmt.Fprintf(&batch, "route add 10.0.%d.%d dev lo\nroute del 10.0.%[1]d.%[2]d\n", i/256, i%256)
		}
		ip := exec.Command("ip", "-batch", "-")
		ip.Stdin = strings.NewReader(batch.String())
		return ip.Run()
	})
	run(t, w)
	await(t, s)
	s = w.Subscribe("test", func(e watch.Event) bool { return e.On("br0") })
	node.Shell(t, "ip link add br0 type bridge")
	await(t, s)
}

func TestOnlyForeignTransactionsChangeTheVersion(t *testing.T) {
	node, w := open(t)
	run(t, w)
	node.Do(t, func() error {
		quietly := func(script string) func() error {
			return func() error { return w.Quietly(func() error { return shell(script) }) }
		}
		for i, step := range []struct {
			do   func() error
			want watch.Version
		}{
			{quietly("nft add table ip own"), watch.Version{}},
			{func() error { return shell("nft add table ip other; nft add table ip6 own") }, watch.Version{}},
			{quietly("nft add chain ip own a"), watch.Version{}},
			{func() error { return shell("nft add chain ip own b") }, watch.Version{Changes: 1}},
			{quietly("nft add chain ip own c; nft add chain ip own d"), watch.Version{Changes: 1, Losses: 1}},
		} {
			if err := step.do(); err != nil {
				return err
			}
			if got := w.Version(uint8(nftables.TableFamilyIPv4), "own"); got != step.want {
				t.Errorf("step %d: version %+v, want %+v", i, got, step.want)
			}
		}
		return nil
	})
}
