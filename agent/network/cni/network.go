// Package cni attaches pods to the network with CNI plugins (https://www.cni.dev/docs/spec), as Kubernetes'
// container runtimes do. It supports Cilium, Calico, flannel, Multus and the reference plugins.
//
// A pod's attachment is written to disk before the first ADD and kept until the last DEL has succeeded, so a
// crash of the agent leaks nothing.
package cni

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/containernetworking/cni/libcni"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/network/podnetwork"
	"github.com/musterhq/muster/internal/linux/nsfile"
)

const (
	// DefaultDir is where plugins' installers write configurations.
	DefaultDir = "/etc/cni/net.d"
	// defaultNamespaces is the directory of `ip netns`. Plugins that run in a pod, as Multus can, mount only
	// this directory of the host.
	defaultNamespaces = "/run/netns"
	// timeout is the default for one plugin call. It equals kubelet's runtime request timeout.
	timeout = 2 * time.Minute
)

// pluginDirs are where installers and Linux distributions put plugin binaries.
var pluginDirs = []string{"/opt/cni/bin", "/usr/lib/cni", "/usr/libexec/cni"}

// Config configures a Network. Empty fields have defaults.
type Config struct {
	// Dir holds the network configurations. The first by name is used.
	Dir        string
	PluginDirs []string
	// StateDir holds the records of attachments.
	StateDir string
	// Namespaces is where plugins find the pods' network namespaces.
	Namespaces string
	// Pod returns a pod of this node by UID, or nil.
	Pod func(uid string) *corev1.Pod
	// PodRanges are the node's pod CIDRs, one per family.
	PodRanges []netip.Prefix
	// Timeout bounds one plugin call.
	Timeout time.Duration
	Logger  *slog.Logger
}

// Network attaches pods with CNI plugins. It is safe for concurrent use, but calls for the same pod must not
// overlap.
type Network struct {
	cfg     Config
	plugins *libcni.CNIConfig

	mu     sync.Mutex
	pods   map[string]*attachment // by UID
	status error                  // result of the last STATUS call
}

// New loads the attachments that earlier processes recorded.
func New(cfg Config) (*Network, error) {
	cfg.Dir = cmp.Or(cfg.Dir, DefaultDir)
	cfg.Namespaces = cmp.Or(cfg.Namespaces, defaultNamespaces)
	if len(cfg.PluginDirs) == 0 {
		cfg.PluginDirs = pluginDirs
	}
	cfg.Timeout = cmp.Or(cfg.Timeout, timeout)
	n := &Network{cfg: cfg, plugins: libcni.NewCNIConfigWithCacheDir(cfg.PluginDirs, cfg.StateDir, &runner{timeout: cfg.Timeout})}
	var err error
	if n.pods, err = n.load(); err != nil {
		return nil, fmt.Errorf("load CNI attachments: %w", err)
	}
	return n, nil
}

// Attach connects the pod whose network namespace is pinned at netnsPath, and returns its addresses. It is
// idempotent: an attached pod keeps its addresses, and a partial attachment is deleted first. The sysctls are
// those of the pod's interface.
func (n *Network) Attach(ctx context.Context, podUID, netnsPath string, sysctls map[string]string) ([]netip.Addr, error) {
	a := n.known(podUID)
	if a == nil || len(a.addresses) == 0 || !isSame(n.pin(podUID), netnsPath) {
		if err := n.Detach(ctx, podUID, netnsPath); err != nil {
			return nil, fmt.Errorf("delete previous CNI attachment: %w", err)
		}
		var err error
		if a, err = n.add(ctx, podUID, netnsPath); err != nil {
			return nil, err
		}
	}
	return a.addresses, podnetwork.SetInside(netnsPath, sysctls)
}

func (n *Network) add(ctx context.Context, podUID, netnsPath string) (*attachment, error) {
	list, err := loadConfig(n.cfg.Dir)
	if err != nil {
		return nil, err
	}
	pod := n.cfg.Pod(podUID)
	if pod == nil {
		return nil, errors.New("the pod was deleted")
	}
	a := &attachment{Pod: podUID, Configuration: list.Bytes, Arguments: arguments(pod)}
	if a.Capabilities, err = capabilities(pod, n.cfg.PodRanges); err != nil {
		return nil, err
	}
	if err := n.save(a); err != nil {
		return nil, err
	}
	if err := pin(netnsPath, n.pin(podUID)); err != nil {
		return nil, err
	}
	result, err := n.plugins.AddNetworkList(ctx, list, a.runtime(n.pin(podUID)))
	if err == nil {
		err = a.setAddresses(result)
	}
	if err == nil {
		n.keep(a)
		return a, nil
	}
	if ctx.Err() == nil {
		// Undo the plugins that ran before the failure. If that fails, it is retried on the next attempt, and
		// when the pod terminates.
		if undo := n.Detach(ctx, podUID, netnsPath); undo != nil {
			n.cfg.Logger.Warn("cleanup of a partial CNI attachment failed", "pod", podUID, "error", undo)
		}
	}
	return nil, err
}

// Detach runs DEL for a pod. It is idempotent. If the pod's namespace is gone, the plugins get an empty path.
func (n *Network) Detach(ctx context.Context, podUID, _ string) error {
	a := n.known(podUID)
	if a == nil {
		return nil
	}
	namespace := n.pin(podUID)
	if !nsfile.Pinned(namespace) {
		namespace = ""
	}
	if err := n.del(ctx, a, namespace); err != nil {
		return err
	}
	if err := nsfile.Unpin(n.pin(podUID)); err != nil {
		return err
	}
	return n.forget(podUID)
}

// del runs DEL with the plugins that attached the pod. If those are missing or broken, it uses the current
// configuration, as Kubernetes' runtimes do. Otherwise the pod could neither terminate nor get another
// network.
func (n *Network) del(ctx context.Context, a *attachment, namespace string) error {
	list, err := libcni.NetworkConfFromBytes(a.Configuration)
	if err != nil {
		return err
	}
	if err = n.plugins.DelNetworkList(ctx, list, a.runtime(namespace)); err == nil || ctx.Err() != nil {
		return err
	}
	current, errCurrent := loadConfig(n.cfg.Dir)
	if errCurrent != nil || bytes.Equal(current.Bytes, a.Configuration) || n.plugins.DelNetworkList(ctx, current, a.runtime(namespace)) != nil {
		return err
	}
	n.cfg.Logger.Warn("CNI DEL failed with the pod's original plugins; resources may have leaked", "pod", a.Pod, "network", list.Name, "error", err)
	if err := os.Remove(n.result(list.Name, a.Pod)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// DetachAll detaches all pods, before the node's network is replaced or removed. It unpins every namespace,
// even if plugins fail.
func (n *Network) DetachAll(ctx context.Context) error {
	n.mu.Lock()
	all := slices.Collect(maps.Keys(n.pods))
	n.mu.Unlock()
	var errs []error
	for _, uid := range all {
		if err := n.Detach(ctx, uid, ""); err != nil {
			errs = append(errs, fmt.Errorf("detach pod %s: %w", uid, err), nsfile.Unpin(n.pin(uid)))
		}
	}
	return errors.Join(errs...)
}

// PolicyTargets returns the addresses, by UID, of the pods whose plugins do not enforce NetworkPolicies.
func (n *Network) PolicyTargets() (map[string][]netip.Addr, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	out := map[string][]netip.Addr{}
	for uid, a := range n.pods {
		if !*a.EnforcesPolicies && len(a.addresses) > 0 {
			out[uid] = a.addresses
		}
	}
	return out, nil
}

// MapsHostPorts reports whether the plugins implement the pod's host ports.
func (n *Network) MapsHostPorts(podUID string) bool {
	a := n.known(podUID)
	return a != nil && a.mapsPorts
}

func (n *Network) known(podUID string) *attachment {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.pods[podUID]
}

func (n *Network) pin(podUID string) string { return filepath.Join(n.cfg.Namespaces, "cni-"+podUID) }
