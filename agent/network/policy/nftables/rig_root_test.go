//go:build root

package nftables_test

import (
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"sigs.k8s.io/yaml"

	"github.com/musterhq/muster/agent/network/nettest"
	"github.com/musterhq/muster/agent/network/nft"
	"github.com/musterhq/muster/agent/network/podnetwork"
	"github.com/musterhq/muster/agent/network/policy/nftables"
	"github.com/musterhq/muster/agent/network/proxy"
	"github.com/musterhq/muster/internal/model/networkpolicy"
	"github.com/musterhq/muster/internal/testing/poll"
)

const (
	// silence is how long nobody answers where a packet is dropped. Refused is the proof.
	silence = 300 * time.Millisecond
	port    = 8080
)

var (
	clusterCIDR = netip.MustParsePrefix("10.244.0.0/16")
	serviceCIDR = netip.MustParsePrefix("10.96.0.0/12")
	dns         = netip.MustParseAddr("10.96.0.10")
	nodeIP      = netip.MustParseAddr("192.168.77.1")
	otherIP     = netip.MustParseAddr("192.168.77.2")
	outsideIP   = netip.MustParseAddr("192.168.77.9")
	vip         = netip.MustParseAddrPort("10.96.7.7:80")   // leads to web
	farVIP      = netip.MustParseAddrPort("10.96.7.8:80")   // leads to remote
	allPortsVIP = netip.MustParseAddrPort("10.96.7.9:8080") // an unlisted port of web
)

// rig is a node with the pods web and client, another node with the pod remote, and a
// machine outside. The policies are enforced on the first node.
type rig struct {
	testing.TB
	node, other *nettest.Namespace
	outside     *nettest.Namespace
	pods        map[string]*nettest.Namespace
	at          map[string]netip.AddrPort
	applier     *nftables.Applier
}

func newRig(t testing.TB) *rig {
	t.Helper()
	r := &rig{TB: t, node: nettest.New(t, "node"), other: nettest.New(t, "other"), outside: nettest.New(t, "outside"), pods: map[string]*nettest.Namespace{}, at: map[string]netip.AddrPort{}}
	other := r.other
	nettest.Switch(t, map[*nettest.Namespace]netip.Prefix{
		r.node: netip.PrefixFrom(nodeIP, 24), other: netip.PrefixFrom(otherIP, 24), r.outside: netip.PrefixFrom(outsideIP, 24),
	})
	near, far := netip.MustParsePrefix("10.244.1.0/24"), netip.MustParsePrefix("10.244.2.0/24")
	peers := []podnetwork.Peer{{Node: "node", NodeIP: nodeIP, PodCIDR: near}, {Node: "other", NodeIP: otherIP, PodCIDR: far}}
	nets := map[*nettest.Namespace]*podnetwork.Network{r.node: r.network(r.node, nodeIP, near, peers), other: r.network(other, otherIP, far, peers)}
	for name, on := range map[string]*nettest.Namespace{"web": r.node, "client": r.node, "remote": other} {
		pod := nettest.New(t, name)
		on.Do(t, func() error {
			ip, err := nets[on].Attach(t.Context(), name, pod.Path(), nil)
			r.at[name] = netip.AddrPortFrom(ip, port)
			return err
		})
		pod.Serve(t, r.at[name])
		r.pods[name] = pod
	}
	r.at["other"] = netip.AddrPortFrom(far.Addr(), port) // as its own programs call pods elsewhere
	r.at["outside"] = netip.AddrPortFrom(outsideIP, port)
	r.outside.Serve(t, r.at["outside"])
	r.node.Do(t, func() error {
		device := &netlink.Bridge{Name: "dns"}
		if err := netlink.LinkAdd(device); err != nil {
			return err
		}
		return netlink.LinkSetUp(device)
	})
	r.node.AddAddress(t, "dns", netip.PrefixFrom(dns, 32))
	r.at["dns"] = netip.AddrPortFrom(dns, 53)
	r.node.Serve(t, r.at["dns"])
	r.at["node"] = netip.AddrPortFrom(nodeIP, port)
	r.node.Serve(t, r.at["node"])
	r.serve()
	r.restart()
	return r
}

func (r *rig) network(at *nettest.Namespace, ip netip.Addr, cidr netip.Prefix, peers []podnetwork.Peer) *podnetwork.Network {
	r.Helper()
	n, err := podnetwork.New(podnetwork.Config{PodCIDR: cidr, ClusterCIDR: clusterCIDR, ServiceCIDR: serviceCIDR,
		NodeIP: ip, StateDir: r.TempDir(), Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		r.Fatal(err)
	}
	at.Do(r.TB, func() error { return n.Setup(r.Context()) })
	at.Do(r.TB, func() error { return n.SyncPeers(r.Context(), peers) })
	return n
}

// serve has the node's proxy lead the services' addresses to web and remote.
func (r *rig) serve() {
	r.Helper()
	rules := proxy.Rules{NodeAddresses: []netip.Addr{nodeIP}, ClusterCIDR: clusterCIDR, ServiceCIDR: serviceCIDR}
	for _, p := range []proxy.Protocol{proxy.TCP, proxy.UDP} {
		rules.Services = append(rules.Services,
			proxy.Service{Name: "x/web:" + string(p), Protocol: p, ClusterIP: vip.Addr(), Port: vip.Port(), NodePort: 30080, Endpoints: []netip.AddrPort{r.at["web"]}},
			proxy.Service{Name: "x/remote:" + string(p), Protocol: p, ClusterIP: farVIP.Addr(), Port: farVIP.Port(), Endpoints: []netip.AddrPort{r.at["remote"]}})
	}
	rules.Services = append(rules.Services, proxy.Service{Name: "x/web:*", Protocol: proxy.AnyProtocol, ClusterIP: allPortsVIP.Addr(),
		Inside: true, Endpoints: []netip.AddrPort{netip.AddrPortFrom(r.addressOf("web"), 0)}})
	r.at["all-ports"] = allPortsVIP
	r.at["service"], r.at["far-service"], r.at["node-port"] = vip, farVIP, netip.AddrPortFrom(nodeIP, 30080)
	r.node.Do(r.TB, func() error {
		a, err := newProxy()
		if err != nil {
			return err
		}
		return a.Sync(r.Context(), rules)
	})
}

// restart begins with a new applier, as an agent does.
func (r *rig) restart() {
	r.Helper()
	r.node.Do(r.TB, func() (err error) {
		r.applier, err = nftables.New(new(nft.Ledger), slog.New(slog.DiscardHandler))
		return err
	})
}

// rules are those of policies in the namespace x, which has all pods.
func (r *rig) rules(policies ...string) networkpolicy.Rules {
	r.Helper()
	c := networkpolicy.Cluster{DNS: dns, Nodes: []networkpolicy.Node{
		{Addresses: []netip.Addr{nodeIP}, PodRanges: []netip.Prefix{netip.MustParsePrefix("10.244.1.0/24")}},
		{Addresses: []netip.Addr{otherIP}, PodRanges: []netip.Prefix{netip.MustParsePrefix("10.244.2.0/24")}},
	}}
	for _, n := range []string{"x", "kube-system"} {
		c.Namespaces = append(c.Namespaces, &corev1.Namespace{Name: n, Labels: map[string]string{corev1.LabelMetadataName: n}})
	}
	for name := range r.pods {
		pod := &corev1.Pod{Namespace: "x", Name: name, Labels: map[string]string{"pod": name},
			Spec:   corev1.PodSpec{Containers: []corev1.Container{{Ports: []corev1.ContainerPort{{Name: "http", ContainerPort: port}}}}},
			Status: corev1.PodStatus{PodIPs: []corev1.PodIP{{IP: r.at[name].Addr().String()}}}}
		if name == "remote" {
			c.Peers = append(c.Peers, pod)
		} else {
			c.Local = append(c.Local, networkpolicy.Local{Pod: pod, Addresses: []netip.Addr{r.at[name].Addr()}})
		}
	}
	for i, text := range policies {
		p := &networkingv1.NetworkPolicy{Namespace: "x", Name: fmt.Sprint("p", i)}
		if err := yaml.UnmarshalStrict([]byte(text), &p.Spec); err != nil {
			r.Fatalf("%s: %v", text, err)
		}
		c.Policies = append(c.Policies, p)
	}
	return networkpolicy.Compute(c)
}

func (r *rig) enforce(policies ...string) {
	r.Helper()
	r.node.Do(r.TB, func() error { return r.applier.Sync(r.rules(policies...)) })
}

func (r *rig) from(name string) *nettest.Namespace {
	switch name {
	case "node":
		return r.node
	case "other":
		return r.other
	case "outside":
		return r.outside
	}
	return r.pods[name]
}

var networks = map[string]corev1.Protocol{"tcp4": corev1.ProtocolTCP, "udp4": corev1.ProtocolUDP}

// reaches wants answers, and returns the client's address as the server saw it.
func (r *rig) reaches(from, to string) (client netip.Addr) {
	r.Helper()
	for network := range networks {
		answer, err := r.from(from).Ask(network, r.at[to], poll.Limit)
		if err != nil {
			r.Errorf("%s from %s to %s: %v", network, from, to, err)
		}
		client = answer.Client.Addr()
	}
	return client
}

// refused wants no answer, and that it is known who was refused: the pod behind the address.
func (r *rig) refused(from, to, pod string) {
	r.Helper()
	for network, protocol := range networks {
		if answer, err := r.from(from).Ask(network, r.at[to], silence); err == nil {
			r.Errorf("%s from %s to %s: %s answered", network, from, to, answer.Server)
			continue
		}
		var refused []nftables.Refusal
		r.node.Do(r.TB, func() (err error) {
			refused, err = r.applier.Refused()
			return err
		})
		if !slices.ContainsFunc(refused, func(f nftables.Refusal) bool {
			return f.From == r.addressOf(from) && f.To == r.at[pod] && f.Protocol == protocol
		}) {
			r.Errorf("%s from %s to %s: refused were %v, want %s at %s among them", network, from, to, refused, from, r.at[pod])
		}
	}
}

func (r *rig) addressOf(name string) netip.Addr { return r.at[name].Addr() }
