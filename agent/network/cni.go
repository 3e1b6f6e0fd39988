package network

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/network/cni"
	"github.com/musterhq/muster/agent/network/podnetwork"
	"github.com/musterhq/muster/agent/network/watch"
)

// pluginSettings are the sysctls that CNI plugins rely on. Packets between pods on one bridge must also pass
// the Service and NetworkPolicy rules.
var pluginSettings = []string{"net/ipv4/ip_forward=1", "net/bridge/bridge-nf-call-iptables=1", "net/bridge/bridge-nf-call-ip6tables=1"}

func (m *Manager) pluginNetwork(ctx context.Context, group *errgroup.Group) (podNetwork, error) {
	if podnetwork.IsOwned(podnetwork.DefaultBridge, networkDir(m.cfg.DataDir)) {
		if err := Remove(ctx, m.cfg.DataDir); err != nil {
			return nil, fmt.Errorf("remove the built-in pod network: %w", err)
		}
	}
	// The module may be built into the kernel, so a failure is not fatal.
	if err := exec.CommandContext(ctx, "modprobe", "br_netfilter").Run(); err != nil {
		m.cfg.Logger.Debug("load br_netfilter", "error", err)
	}
	repairs := m.repairs.kernel.Subscribe("forwarding", func(e watch.Event) bool {
		return e.Kind == watch.SettingChanged && e.Link.Name == ""
	})
	m.repairs.keep(repairs, m.applyPluginSettings)
	if err := m.applyPluginSettings(); err != nil {
		return nil, err
	}
	plugins, err := cni.New(cni.Config{
		Dir: m.cfg.CNIDir, StateDir: pluginsDir(m.cfg.DataDir), Pod: m.cfg.podOf,
		PodRanges: valid(m.podCIDR, m.secondaryCIDRs().PodCIDR), Logger: m.cfg.Logger.With("component", "network"),
	})
	if err != nil {
		return nil, err
	}
	m.plugins = plugins
	group.Go(func() error { return plugins.Run(ctx) })
	return plugins, nil
}

func (m *Manager) applyPluginSettings() error {
	for _, setting := range pluginSettings {
		if err := sysctls(m.cfg.DataDir).Set(setting); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// CNIError returns why the CNI plugins cannot attach pods, or nil if they can or are not used. The network
// must be ready.
func (m *Manager) CNIError() error {
	if m.plugins == nil {
		return nil
	}
	return m.plugins.Ready()
}

// podOf returns the pod with this UID, or nil if it is not on this node.
func (c *Config) podOf(uid string) *corev1.Pod {
	for _, p := range c.Pods.List() {
		if string(p.UID) == uid {
			return p
		}
	}
	return nil
}

// HasPlugins reports whether CNI plugins attach the pods of the agent with this DataDir.
func HasPlugins(dataDir string) bool {
	_, err := os.Stat(pluginsDir(dataDir))
	return err == nil
}

func pluginsDir(dataDir string) string { return filepath.Join(dataDir, "cni") }

// removePlugins runs CNI DEL for all of this node's pods.
func removePlugins(ctx context.Context, dataDir string) error {
	if !HasPlugins(dataDir) {
		return nil
	}
	dir := pluginsDir(dataDir)
	plugins, err := cni.New(cni.Config{StateDir: dir, Logger: slog.New(slog.DiscardHandler)})
	if err == nil {
		err = plugins.DetachAll(ctx)
	}
	if err != nil {
		return fmt.Errorf("detach pods from CNI plugins (if the plugins were removed permanently, delete %s): %w", dir, err)
	}
	return os.RemoveAll(dir)
}
