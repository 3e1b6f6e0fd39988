package network

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/musterhq/muster/agent/network/announce"
	"github.com/musterhq/muster/agent/network/checkpoint"
	"github.com/musterhq/muster/agent/network/dns"
	"github.com/musterhq/muster/agent/network/forward"
	"github.com/musterhq/muster/agent/network/podnetwork"
	policies "github.com/musterhq/muster/agent/network/policy/nftables"
	"github.com/musterhq/muster/agent/network/proxy"
	"github.com/musterhq/muster/agent/network/proxy/ipvs"
	"github.com/musterhq/muster/agent/network/proxy/nftables"
	"github.com/musterhq/muster/agent/network/sysctl"
	"github.com/musterhq/muster/agent/network/wireguard"
)

func networkDir(dataDir string) string { return filepath.Join(dataDir, "network") }

func sysctls(dataDir string) sysctl.Journal {
	return sysctl.Journal{Path: filepath.Join(dataDir, "sysctls.json")}
}

// Exists reports whether the agent with this DataDir has set up a network on this host.
func Exists(dataDir string) bool {
	return podnetwork.IsOwned(podnetwork.DefaultBridge, networkDir(dataDir))
}

// Remove deletes what the agent with this DataDir has set up in the calling thread's network namespace:
// interfaces, routes, Service and forwarding rules, NetworkPolicies, DNS and sysctls. The agent must have stopped. Remove is
// idempotent, and returns a network.OwnerError if the network belongs to an agent with another DataDir.
func Remove(ctx context.Context, dataDir string) error {
	if err := podnetwork.CheckOwner(podnetwork.DefaultBridge, networkDir(dataDir)); err != nil {
		return err
	}
	if err := removePlugins(ctx, dataDir); err != nil {
		return err
	}
	errs := []error{removeServices(ctx), removePolicies(), dns.RemoveDevice(podnetwork.DNSDevice), checkpoint.Remove(checkpointPath(dataDir)), announce.Remove()}
	if err := errors.Join(append(errs, forward.Remove(ctx, forward.NodeChain))...); err != nil {
		return err
	}
	if err := podnetwork.Remove(podnetwork.DefaultBridge, networkDir(dataDir)); err != nil {
		return err
	}
	wireguard.RemoveSocketDir()
	kept, err := podnetwork.Kept()
	if err != nil {
		return err
	}
	return sysctls(dataDir).Restore(kept...)
}

// ipvsProcFile exists if the kernel has loaded IPVS. Querying IPVS itself would load it.
const ipvsProcFile = "/proc/thread-self/net/ip_vs"

// removeServices removes the rules of either proxy, for either address family: the mode may
// have changed.
func removeServices(ctx context.Context) error {
	logger := slog.New(slog.DiscardHandler)
	var appliers []func() (proxy.Applier, error)
	if _, err := os.Stat(ipvsProcFile); err == nil {
		appliers = append(appliers, func() (proxy.Applier, error) { return ipvs.New(ipvs.Config{Logger: logger}) })
	}
	for _, ipv6 := range []bool{false, true} {
		cfg := nftables.Config{IPv6: ipv6, Logger: logger}
		appliers = append(appliers,
			func() (proxy.Applier, error) { return nftables.New(cfg) },
			func() (proxy.Applier, error) { return nftables.NewHostPorts(cfg) })
	}
	for _, make := range appliers {
		applier, err := make()
		if err != nil {
			return err
		}
		if err := applier.Cleanup(ctx); err != nil {
			return err
		}
	}
	return nil
}

func removePolicies() error {
	applier, err := policies.New(nil, slog.New(slog.DiscardHandler))
	if err != nil {
		return err
	}
	return applier.Cleanup()
}
