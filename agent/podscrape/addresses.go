package podscrape

import (
	"context"
	"net/netip"
	"sync"

	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/agent/pod"
)

// Addresses remembers the IP addresses that the node has assigned to its pods. The zero value is ready to use.
type Addresses struct{ byPod sync.Map }

// Get returns a pod's primary IP address.
func (a *Addresses) Get(uid types.UID) (netip.Addr, bool) {
	found, _ := a.byPod.Load(string(uid))
	ip, ok := found.(netip.Addr)
	return ip, ok
}

// Observe returns a network that reports its assignments to a.
func (a *Addresses) Observe(network pod.Network) pod.Network { return observed{network, a} }

type observed struct {
	network   pod.Network
	addresses *Addresses
}

// Attach implements pod.Network.
func (o observed) Attach(ctx context.Context, podUID, netnsPath string, sysctls map[string]string) ([]netip.Addr, error) {
	ips, err := o.network.Attach(ctx, podUID, netnsPath, sysctls)
	if err == nil && len(ips) > 0 {
		o.addresses.byPod.Store(podUID, ips[0])
	}
	return ips, err
}

// Detach implements pod.Network.
func (o observed) Detach(ctx context.Context, podUID, netnsPath string) error {
	o.addresses.byPod.Delete(podUID)
	return o.network.Detach(ctx, podUID, netnsPath)
}
