// Package podports finds out whether a pod accepts connections on a TCP port, without connecting to its applications.
package podports

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"syscall"
	"time"

	"github.com/musterhq/muster/agent/network/proxy"
	"github.com/musterhq/muster/agent/pod"
	"github.com/musterhq/muster/internal/linux/netnamespace"
	"github.com/musterhq/muster/internal/model/podsleep"
	agentv1 "github.com/musterhq/muster/proto/muster/agent/v1"
)

const (
	maxListeners = 16
	// dialTimeout is short, because the pod is on this machine.
	dialTimeout = 200 * time.Millisecond
)

// Sockets is the network of a node's pods. Its methods are called concurrently.
type Sockets interface {
	// Listeners returns the listening TCP sockets of a network namespace. The zero Addr stands for all addresses of both
	// IP families.
	Listeners(netns string) ([]netip.AddrPort, error)
	// Refuses reports whether a connection is actively refused.
	Refuses(ctx context.Context, to netip.AddrPort) bool
}

// Kernel implements Sockets.
type Kernel struct{}

// Listeners implements Sockets.
func (Kernel) Listeners(netns string) (found []netip.AddrPort, err error) {
	err = netnamespace.Do(netns, func() error {
		found, err = proxy.TCPListeners()
		return err
	})
	return found, err
}

// Refuses implements Sockets.
func (Kernel) Refuses(ctx context.Context, to netip.AddrPort) bool {
	dialer := net.Dialer{Timeout: dialTimeout}
	conn, err := dialer.DialContext(ctx, "tcp", to.String())
	if err == nil {
		_ = conn.Close()
	}
	return errors.Is(err, syscall.ECONNREFUSED)
}

// Inspect returns the state of a port at one of a pod's IP addresses. A port without a listener is confirmed by a
// connection, because the pod's own firewall rules may redirect it, as a service mesh does.
func Inspect(ctx context.Context, sockets Sockets, p pod.Snapshot, to netip.AddrPort) *agentv1.PortResult {
	if !inspectable(p) || !to.IsValid() {
		return &agentv1.PortResult{}
	}
	listeners, err := sockets.Listeners(p.State.Sandbox.NetNS)
	if err != nil { // The pod has just been deleted, or the kernel lacks sock_diag.
		return &agentv1.PortResult{}
	}
	if slices.ContainsFunc(listeners, func(at netip.AddrPort) bool { return serves(at, to) }) || !sockets.Refuses(ctx, to) {
		return &agentv1.PortResult{Inspected: true}
	}
	return &agentv1.PortResult{Inspected: true, Refusal: &agentv1.Refusal{Listeners: describe(listeners, to.Port())}}
}

// inspectable is false for a sandbox such as gVisor, whose sockets the kernel does not know.
func inspectable(p pod.Snapshot) bool {
	if p.State == nil || p.State.Sandbox.NetNS == "" || p.Pod.Spec.RuntimeClassName != nil {
		return false
	}
	current := *p.Pod
	current.Status = *p.Status
	return !podsleep.Sleeping(&current)
}

func serves(at, to netip.AddrPort) bool {
	a := at.Addr()
	return at.Port() == to.Port() && (!a.IsValid() || a == to.Addr() || (a.IsUnspecified() && a.Is4() == to.Addr().Is4()))
}

// describe returns the first few listeners, beginning with those of a port.
func describe(listeners []netip.AddrPort, port uint16) (texts []string) {
	rank := func(at netip.AddrPort) int {
		if at.Port() == port {
			return 0
		}
		return int(at.Port())
	}
	slices.SortFunc(listeners, func(a, b netip.AddrPort) int { return cmp.Or(cmp.Compare(rank(a), rank(b)), a.Compare(b)) })
	listeners = slices.Compact(listeners)
	for _, at := range listeners[:min(len(listeners), maxListeners)] {
		texts = append(texts, netip.AddrPortFrom(cmp.Or(at.Addr(), netip.IPv6Unspecified()), at.Port()).String())
	}
	return texts
}
