//go:build root && !vm

package network

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"strings"
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/musterhq/muster/agent/network/nettest"
	"github.com/musterhq/muster/agent/network/proxy"
	"github.com/musterhq/muster/internal/model/networkpolicy"
	"github.com/musterhq/muster/internal/testing/poll"
)

// startRepairs starts the part of an agent that needs no server.
func startRepairs(t *testing.T, node *nettest.Namespace, checkpoint []byte) (r *repairer, stop func()) {
	r = &repairer{cfg: &Config{ProxyMode: proxy.ModeNFTables, Logger: slog.New(slog.DiscardHandler)}}
	ctx, cancel := context.WithCancel(t.Context())
	var group errgroup.Group
	node.Do(t, func() error {
		r.load(checkpoint)
		r.watchKernel(ctx, &group)
		r.spawn = func(run func(context.Context)) {
			group.Go(func() error { return node.Try(func() error { run(ctx); return nil }) })
		}
		r.resume(nil)
		return nil
	})
	return r, func() { cancel(); _ = group.Wait() }
}

func applyAllRules(ctx context.Context, r *repairer) error {
	policies, err := r.policyApplier()
	if err != nil {
		return err
	}
	isolated := networkpolicy.Rules{Pods: map[netip.Addr]networkpolicy.Pod{}, DNS: netip.MustParseAddr("10.96.0.10")}
	var errs []error
	for set := range ruleSets {
		pods, services := netip.MustParsePrefix("10.244.0.0/16"), netip.MustParsePrefix("10.96.0.0/12")
		if set == secondaryServices || set == secondaryHostPorts {
			pods, services = netip.MustParsePrefix("fd00:1::/56"), netip.MustParsePrefix("fd00:2::/112")
		}
		pod := pods.Addr().Next()
		isolated.Pods[pod] = networkpolicy.Pod{Ingress: &networkpolicy.Allowed{}, Egress: &networkpolicy.Allowed{}}
		web := proxy.Service{Name: "web", Protocol: proxy.TCP, ClusterIP: services.Addr().Next(), Port: 80, NodePort: 30080,
			Endpoints: []netip.AddrPort{netip.AddrPortFrom(pod, 8080)}}
		sticky := web
		sticky.Name, sticky.Port, sticky.NodePort, sticky.Affinity, sticky.Inside = "www", 81, 30081, 1<<40, set < primaryHostPorts
		applier, err := r.applier(set)
		if err != nil {
			return err
		}
		errs = append(errs, applier.Sync(ctx, proxy.Rules{ClusterCIDR: pods, ServiceCIDR: services, Services: []proxy.Service{web, sticky}}))
	}
	return errors.Join(append(errs, policies.Sync(isolated))...)
}

func TestRulesAreRepairedWithoutServers(t *testing.T) {
	node := nettest.New(t, "node")
	r, stop := startRepairs(t, node, nil)
	defer func() { stop() }()
	node.Do(t, func() error { return applyAllRules(t.Context(), r) })
	node.Ruleset(t)
	list := func() string { return node.Shell(t, "nft list ruleset | sort") }
	want := list()
	awaitRepair := func(damage string) {
		poll.NoError(t, func() error {
			if got := list(); got != want {
				return fmt.Errorf("after %q, the ruleset has %d lines, want %d", damage, strings.Count(got, "\n"), strings.Count(want, "\n"))
			}
			return nil
		})
	}
	for range 2 { // The second process has only the checkpoint.
		for _, damage := range []string{
			"nft flush ruleset", "nft flush table ip6 muster-policies", "nft flush map ip6 muster-proxy services",
			"nft flush chain ip muster-hostports services", "nft delete table ip muster-inside",
			"nft insert rule ip muster-policies forward accept", "nft add table ip muster-policies '{ flags dormant; }'",
		} {
			node.Shell(t, damage)
			awaitRepair(damage)
		}
		stop()
		r, stop = startRepairs(t, node, r.encode())
	}
	stop()
	node.Shell(t, "nft flush ruleset")
	_, stop = startRepairs(t, node, r.encode())
	awaitRepair("a flush while the agent was stopped")
}
