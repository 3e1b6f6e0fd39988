package cni

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"strings"

	"github.com/containernetworking/cni/libcni"
	"github.com/containernetworking/cni/pkg/types"
	types100 "github.com/containernetworking/cni/pkg/types/100"

	"github.com/musterhq/muster/internal/linux/durable"
)

const (
	// device is the name of the interface in every pod.
	device = "eth0"
	// recordsDir, in the StateDir, has a file for each pod. libcni caches results in a sibling directory.
	recordsDir = "pods"
	suffix     = ".json"
)

// attachment records the parameters of a pod's ADD. DEL must get the same ones, even if the configuration has
// changed since.
type attachment struct {
	Pod           string          `json:"pod"`
	Configuration json.RawMessage `json:"configuration"`
	Arguments     [][2]string     `json:"arguments"`
	Capabilities  map[string]any  `json:"capabilities"`
	// EnforcesPolicies is true if the plugins enforce NetworkPolicies. It is stored because it may depend on
	// files that change.
	EnforcesPolicies *bool `json:"guarded,omitempty"`

	addresses []netip.Addr // empty until ADD has succeeded
	mapsPorts bool
}

func (a *attachment) runtime(namespace string) *libcni.RuntimeConf {
	return &libcni.RuntimeConf{ContainerID: a.Pod, NetNS: namespace, IfName: device, Args: a.Arguments, CapabilityArgs: a.Capabilities}
}

// setAddresses records the addresses of the pod's interface: at most one per family, IPv4 first.
func (a *attachment) setAddresses(result types.Result) error {
	r, err := types100.GetResult(result)
	if err != nil {
		return err
	}
	var four, six netip.Addr
	for _, ip := range r.IPs {
		if i := ip.Interface; i != nil && *i >= 0 && *i < len(r.Interfaces) && r.Interfaces[*i].Name != device {
			continue
		}
		addr, _ := netip.AddrFromSlice(ip.Address.IP)
		addr = addr.Unmap()
		switch {
		case addr.Is4() && !four.IsValid():
			four = addr
		case addr.Is6() && !six.IsValid():
			six = addr
		}
	}
	a.addresses = nil
	for _, addr := range []netip.Addr{four, six} {
		if addr.IsValid() {
			a.addresses = append(a.addresses, addr)
		}
	}
	if len(a.addresses) == 0 {
		return errors.New("the CNI plugins assigned no IP address to the pod")
	}
	return nil
}

// load reads the attachments of all pods.
func (n *Network) load() (map[string]*attachment, error) {
	dir := filepath.Join(n.cfg.StateDir, recordsDir)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	out := map[string]*attachment{}
	for _, e := range entries {
		if !strings.HasSuffix(e.Name(), suffix) {
			if err := os.Remove(filepath.Join(dir, e.Name())); err != nil { // left by an interrupted write
				return nil, err
			}
			continue
		}
		content, err := os.ReadFile(filepath.Join(dir, e.Name()))
		if err != nil {
			return nil, err
		}
		a := &attachment{}
		if err := json.Unmarshal(content, a); err != nil {
			return nil, fmt.Errorf("%s: %w", e.Name(), err)
		}
		list, err := a.inspect(n.cfg.Dir)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", e.Name(), err)
		}
		// Without a readable result, the pod is attached again.
		if result, err := n.plugins.GetNetworkListCachedResult(list, a.runtime("")); err == nil && result != nil {
			_ = a.setAddresses(result)
		}
		out[a.Pod] = a
	}
	return out, nil
}

// inspect derives the plugins' features from the configuration, which was loaded from dir.
func (a *attachment) inspect(dir string) (*libcni.NetworkConfigList, error) {
	list, err := libcni.NetworkConfFromBytes(a.Configuration)
	if err != nil {
		return nil, err
	}
	a.mapsPorts = mapsPorts(list)
	if a.EnforcesPolicies == nil {
		a.EnforcesPolicies = new(enforcesPolicies(list, dir))
	}
	return list, nil
}

// save records an attachment before ADD runs.
func (n *Network) save(a *attachment) error {
	if _, err := a.inspect(n.cfg.Dir); err != nil {
		return err
	}
	content, err := json.Marshal(a)
	if err != nil {
		return err
	}
	if err := durable.ReplaceFile(n.record(a.Pod), content, 0o600); err != nil {
		return err
	}
	n.keep(a)
	return nil
}

func (n *Network) keep(a *attachment) {
	n.mu.Lock()
	defer n.mu.Unlock()
	kept := *a // Other goroutines read it while the plugins run.
	n.pods[a.Pod] = &kept
}

func (n *Network) forget(podUID string) error {
	if err := os.Remove(n.record(podUID)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.pods, podUID)
	return nil
}

func (n *Network) record(podUID string) string {
	return filepath.Join(n.cfg.StateDir, recordsDir, podUID+suffix)
}

// result is the path of libcni's cached result for a pod and network.
func (n *Network) result(network, podUID string) string {
	return filepath.Join(n.cfg.StateDir, "results", network+"-"+podUID+"-"+device)
}
