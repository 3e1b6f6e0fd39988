package doctor

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/network"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/memberaddr"
	"github.com/musterhq/muster/cmd/muster/internal/identity/datadir"
	"github.com/musterhq/muster/cmd/muster/internal/identity/provision"
	"github.com/musterhq/muster/internal/membership/join"
	"github.com/musterhq/muster/internal/model/clusternetwork"
	"github.com/musterhq/muster/internal/model/nodelink"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
	"github.com/musterhq/muster/sdk"
)

const (
	listTimeout        = 5 * time.Second
	dialTimeout        = 4 * time.Second // TCP retransmits after 1 and 3 seconds.
	maxConcurrentDials = 32
)

// Members lists the cluster endpoints that this machine must reach.
type Members struct {
	Endpoints []Endpoint
	// Unlisted is why the list is incomplete.
	Unlisted error
	// Tunnelled counts the nodes that accept no connections.
	Tunnelled int
}

// Endpoint is a port of a member.
type Endpoint struct {
	Member, Address string
	// Err is why the endpoint is unreachable.
	Err error
}

func evaluateMembers(m Members) Finding {
	if join.Revoked(m.Unlisted) {
		return Finding{Status: Failed, Detail: "The servers reject this machine: " + join.ErrRevoked.Error() + ".",
			Remedy: "To rejoin, restart with --join and a new token from `muster token create`."}
	}
	var detail, blocked []string
	for _, d := range m.Endpoints {
		if d.Err != nil {
			_, port, _ := net.SplitHostPort(d.Address)
			blocked = append(blocked, port)
			detail = append(detail, fmt.Sprintf("%s cannot be reached at %s: %s.", d.Member, d.Address, reason(d.Err)))
		}
	}
	slices.Sort(blocked)
	f := Finding{Status: Failed, Remedy: lines("Is the member running? If so, allow TCP "+strings.Join(slices.Compact(blocked), ", ")+" in the firewalls. The machines use these ports:",
		"  "+openPorts, "A node behind NAT needs the overlay wireguard, and a server behind NAT needs `external-ip`.")}
	if m.Unlisted != nil {
		if len(detail) == 0 {
			f.Remedy = lines("Check the servers: muster status", "If they are healthy, the network may drop large packets: lower the MTU of this machine's interface.")
		} else {
			f.Remedy = lines(f.Remedy, "If the servers' addresses have changed, set `server-address` in muster.yaml and restart muster-agent.")
		}
		detail = append(detail, "No server returned the lists of members and nodes.")
	}
	if len(detail) == 0 {
		f = passed(fmt.Sprintf("All members accept TCP connections (%d ports). Gossip over UDP is not tested.", len(m.Endpoints)))
		if m.Tunnelled > 0 {
			f.Detail = lines(f.Detail, fmt.Sprintf("Tunnelled nodes (%d) need no open ports and are not tested.", m.Tunnelled))
		}
		return f
	}
	f.Detail = lines(detail...)
	return f
}

// reason returns the innermost cause of a network error.
func reason(err error) string {
	if timeout := net.Error(nil); errors.As(err, &timeout) && timeout.Timeout() {
		return "timed out"
	}
	for next := errors.Unwrap(err); next != nil; next = errors.Unwrap(err) {
		err = next
	}
	return err.Error()
}

// access is this machine's credentials and its roles in the cluster.
type access struct {
	kubeconfig.Access
	server, node bool
	nodeName     string
	agentDir     string              // the node's agent.Config.DataDir
	plugins      bool                // CNI plugins provide the pod network
	plan         clusternetwork.Plan // the cluster's network configuration
}

// member determines this machine's roles from the data directory of a server, a node or both.
func member(dataDir string) (access, error) {
	var a access
	members, err := datadir.Members(dataDir)
	if err != nil {
		return a, err
	}
	for _, m := range members {
		name, is := provision.NodePair, &a.node
		switch m.Kind {
		case datadir.Node:
		case datadir.Server:
			name, is = provision.ServerPair, &a.server
		default:
			continue
		}
		pair, err := join.LoadPair(m.Dir, name)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return a, err
		}
		if m.Kind == datadir.Node {
			a.nodeName, a.agentDir = m.Name, filepath.Join(m.Dir, "agent")
		}
		a.plugins = a.plugins || (m.Kind == datadir.Node && network.HasPlugins(a.agentDir))
		*is, a.KeyPair, a.GRPC, a.plan = true, pair, m.APIAddresses, m.Networking
	}
	return a, nil
}

// members lists the cluster's members and connects to each of their ports.
func (a access) members(ctx context.Context) (Members, error) {
	client, err := sdk.Dial(a.Client())
	if err != nil {
		return Members{}, err
	}
	defer client.Close()
	listing, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	var out Members
	response, err := clusterv1.NewClusterServiceClient(client.Conn()).ListMembers(listing, &clusterv1.ListMembersRequest{}, grpc.WaitForReady(true))
	if err != nil {
		out.Unlisted = err
		for _, address := range a.GRPC {
			out.Endpoints = append(out.Endpoints, Endpoint{Member: "A server", Address: address})
		}
	} else {
		nodes := &sdk.Page[*corev1.Node]{}
		if a.server || a.node {
			if page, err := sdk.List[*corev1.Node](listing, client, sdk.ListOptions{}); err != nil {
				out.Unlisted = err
			} else {
				nodes = page
			}
		}
		out.Endpoints = a.endpoints(response.GetMembers(), nodes.Items)
		for _, n := range nodes.Items {
			if nodelink.Of(n).Tunnel {
				out.Tunnelled++
			}
		}
	}
	var group errgroup.Group
	group.SetLimit(maxConcurrentDials)
	for i := range out.Endpoints {
		group.Go(func() error {
			out.Endpoints[i].Err = dial(ctx, out.Endpoints[i].Address)
			return nil
		})
	}
	return out, group.Wait()
}

func dial(ctx context.Context, address string) error {
	dialer := net.Dialer{Timeout: dialTimeout}
	conn, err := dialer.DialContext(ctx, "tcp", address)
	if err != nil {
		return err
	}
	return conn.Close()
}

// endpoints returns the ports that this machine uses. Every client calls the API, servers and nodes gossip,
// and servers call each other and the agents. Tunnelled nodes neither gossip nor accept connections.
func (a access) endpoints(servers []*clusterv1.Member, nodes []*corev1.Node) []Endpoint {
	var out []Endpoint
	add := func(member, address string) {
		if address != "" { // A server that has never run has no address.
			out = append(out, Endpoint{Member: member, Address: address})
		}
	}
	isServer := map[string]bool{}
	gossips := a.server || (a.node && !slices.ContainsFunc(nodes, func(n *corev1.Node) bool { return n.Name == a.nodeName && nodelink.Of(n).Tunnel }))
	for _, s := range servers {
		add(s.GetId(), s.GetApiAddress())
		add(s.GetId(), s.GetRestAddress())
		if a.server {
			add(s.GetId(), s.GetRaftAddress())
		}
		if host, _, err := net.SplitHostPort(s.GetRaftAddress()); err == nil && gossips {
			isServer[host] = true
			if external, _, err := net.SplitHostPort(s.GetApiAddress()); err == nil {
				host = external
			}
			add(s.GetId(), memberaddr.Join(host, memberaddr.GossipPort))
		}
	}
	for _, n := range nodes {
		if !gossips || nodelink.Of(n).Tunnel {
			continue
		}
		for _, address := range n.Status.Addresses {
			if address.Type != corev1.NodeInternalIP {
				continue
			}
			gossip := memberaddr.GossipPort
			if isServer[address.Address] {
				gossip = memberaddr.NodeGossipPort
			}
			add(n.Name, memberaddr.Join(address.Address, gossip))
			if a.server {
				add(n.Name, memberaddr.Join(address.Address, nodelink.AgentPort))
			}
			break
		}
	}
	return out
}
