package machine

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/grpccall"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/memberaddr"
	"github.com/musterhq/muster/cmd/muster/internal/machine/departure"
	"github.com/musterhq/muster/cmd/muster/internal/machine/login"
	"github.com/musterhq/muster/cmd/muster/internal/machine/ssh"
	"github.com/musterhq/muster/internal/membership/quorum"
	"github.com/musterhq/muster/internal/model/nodelink"
	"github.com/musterhq/muster/internal/model/nodestate"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/internal/text/shell"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
	"github.com/musterhq/muster/sdk"
)

const (
	// directTimeout is how long to try the API before opening a tunnel.
	directTimeout = 4 * time.Second
	callTimeout   = 15 * time.Second
	pollInterval  = 250 * time.Millisecond
)

var (
	errUnreachable = errors.New("the cluster's API does not respond")
	errNoQuorum    = errors.New("the cluster has lost its quorum")
)

// ownAPI returns the address at which a server reaches itself.
func ownAPI() []string { return []string{memberaddr.Join("127.0.0.1", memberaddr.RESTPort)} }

// connect reaches the API directly, or else through SSH.
func (r *run) connect(ctx context.Context) error {
	r.disconnect()
	config := r.access.Client()
	if r.Via != "" {
		return r.connectThrough(ctx, kubeconfig.Login{Destination: r.Via}, ownAPI())
	}
	err := r.dial(ctx, config, directTimeout)
	servers := remoteAddresses(config.Servers)
	for _, m := range r.machines {
		switch {
		case !errors.Is(err, errUnreachable) || ctx.Err() != nil:
			return err
		case m == r.first || m.serving:
			err = r.connectThrough(ctx, kubeconfig.Login{Destination: m.Destination}, ownAPI())
		case len(servers) > 0:
			err = r.connectThrough(ctx, kubeconfig.Login{Destination: m.Destination}, servers)
		}
	}
	return err
}

// remoteAddresses returns the addresses at which another machine may reach the servers of a kubeconfig.
func remoteAddresses(servers []string) (addresses []string) {
	for _, server := range servers {
		host, port, _ := net.SplitHostPort(server) // appendAddress skips an empty host.
		if host == "localhost" || net.ParseIP(host).IsLoopback() {
			continue
		}
		if port == strconv.Itoa(memberaddr.RESTPort) {
			addresses = appendAddress(addresses, host, memberaddr.GRPCPort)
		}
		if !slices.Contains(addresses, server) {
			addresses = append(addresses, server)
		}
	}
	return addresses
}

func (r *run) connectThrough(ctx context.Context, at kubeconfig.Login, addresses []string) (err error) {
	r.disconnect()
	_, _ = fmt.Fprintf(r.Progress, "%s: opening an SSH tunnel to the API\n", at.Destination)
	r.tunnel, err = login.Client(r.SSH, at).Tunnel(ctx, at.Destination, addresses)
	if err != nil {
		return fmt.Errorf("%w: %w", errUnreachable, err)
	}
	config := r.access.Client()
	config.Servers = addresses
	config.Dialer = r.tunnel.Dial
	return r.dial(ctx, config, callTimeout)
}

func (r *run) dial(ctx context.Context, config sdk.Config, timeout time.Duration) (err error) {
	if config.Token != nil {
		if _, err := config.Token(ctx); err != nil { // A login in a browser outlasts the timeout.
			return fmt.Errorf("log in to the cluster: %w", err)
		}
	}
	sawOtherCA := watchCA(&config)
	r.client, err = sdk.Dial(config)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	_, err = r.members(ctx)
	switch status.Code(err) {
	case codes.OK:
		return nil
	case codes.DeadlineExceeded, codes.Unavailable:
		if sawOtherCA() {
			return fmt.Errorf("%w with a certificate from the kubeconfig's CA: check the current context. "+
				"After a restore or a CA rotation, get a new kubeconfig with `muster machine init SERVER`, which keeps that server's cluster", errUnreachable)
		}
		return fmt.Errorf("%w: check that the servers are running. If a firewall blocks their port 6443, list a server as the first machine, "+
			"or use `muster machine add --via SERVER`. The server's sshd must allow TCP forwarding",
			errUnreachable)
	}
	return grpccall.Wrap("list members", err)
}

// watchCA returns a function that reports whether a server had an unknown CA. gRPC keeps only the text of that error.
func watchCA(config *sdk.Config) (sawOtherCA func() bool) {
	var seen atomic.Bool
	if config.TLS == nil || config.TLS.VerifyConnection == nil {
		return seen.Load
	}
	verify := config.TLS.VerifyConnection
	config.TLS = config.TLS.Clone()
	config.TLS.VerifyConnection = func(state tls.ConnectionState) error {
		err := verify(state)
		if errors.As(err, &x509.UnknownAuthorityError{}) {
			seen.Store(true)
		}
		return err
	}
	return seen.Load
}

// disconnect keeps the closed client, whose calls fail.
func (r *run) disconnect() {
	if r.client != nil {
		r.client.Close()
	}
	if r.tunnel != nil {
		r.tunnel.Close()
		r.tunnel = nil
	}
}

func (r *run) members(ctx context.Context) (*clusterv1.ListMembersResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	return clusterv1.NewClusterServiceClient(r.client.Conn()).ListMembers(ctx, &clusterv1.ListMembersRequest{WithState: true}, grpc.WaitForReady(true))
}

// readCluster connects to the cluster and reads its state.
func (r *run) readCluster(ctx context.Context) error {
	if err := r.connect(ctx); err != nil {
		return err
	}
	return r.refreshCluster(ctx)
}

func (r *run) refreshCluster(ctx context.Context) error {
	list, err := r.members(ctx)
	if err != nil {
		return grpccall.Wrap("list members", err)
	}
	if voters := quorum.Of(list.GetMembers()); voters.Spare() < 0 {
		return fmt.Errorf("%w: %s. Start the servers that are down. If they have lost their data, recover a surviving server with "+
			"`muster server recover`, and repeat this command: see docs/how-to/disaster-recovery.md", errNoQuorum, voters)
	}
	state := clusterState{id: list.GetClusterId(), level: list.GetLevel(), nodes: map[string]*corev1.Node{}}
	for _, member := range list.GetMembers() {
		raft, _ := netip.ParseAddrPort(member.GetRaftAddress()) // An invalid address matches no machine.
		state.peers = append(state.peers, peer{name: member.GetId(), address: raft.Addr(), server: true, healthy: isHealthy(member), down: departure.IsUnreachable(member)})
		state.versions = append(state.versions, member.GetVersion())
	}
	service, err := sdk.Get[*discoveryv1.EndpointSlice](ctx, r.client, corev1.NamespaceDefault, "kubernetes")
	if err == nil {
		external := nodelink.ParseExternalIPs(service.Annotations[nodelink.ServersAnnotation])
		for i := range state.peers {
			state.peers[i].external = external[state.peers[i].address]
		}
	}
	for node, err := range sdk.All[*corev1.Node](ctx, r.client, sdk.ListOptions{}) {
		if err != nil {
			return fmt.Errorf("list nodes: %w", err)
		}
		agent, _ := netip.ParseAddrPort(nodelink.DirectAgentAddress(node))
		state.peers = append(state.peers, peer{name: node.Name, address: agent.Addr(), down: nodestate.Unreachable(node)})
		state.nodes[node.Name] = node
		state.wireGuard = state.wireGuard || nodelink.Of(node).Key != ""
		// A node that is still starting may not have published its key.
		state.hasNodes = state.hasNodes || state.wireGuard || nodestate.Ready(node)
	}
	r.cluster = state
	return nil
}

// checkReach tests that a new node can connect to a server, and a new server to every healthy server.
func (r *run) checkReach(ctx context.Context, m *machine) error {
	if m.member != nil {
		return nil
	}
	var blocked []string
	for _, p := range r.cluster.peers {
		if !p.healthy {
			continue
		}
		script := connectCommand(p.address)
		if m.Role == Node && p.external.IsValid() {
			script = connectCommand(p.external) + " || " + script
		}
		err := m.session.Do(ctx, script)
		if ssh.HasFailed(err) {
			blocked = append(blocked, p.name)
		} else if err != nil || m.Role == Node {
			return err
		}
	}
	if len(blocked) == 0 {
		return nil
	}
	return fmt.Errorf("the machine cannot connect to the TCP ports %d and %d of the servers %q: check the route and the provider's firewall. "+
		"To open the servers' own firewalls, list the servers in this command too, with --firewall, or with --tunnel-from CIDR for a node behind NAT",
		memberaddr.GRPCPort, memberaddr.RESTPort, blocked)
}

func connectCommand(server netip.Addr) string {
	return fmt.Sprintf("{ can_connect %[1]s %[2]d && can_connect %[1]s %[3]d; }", shell.Quote(server.String()), memberaddr.GRPCPort, memberaddr.RESTPort)
}

func isHealthy(member *clusterv1.Member) bool {
	return member.GetState() == clusterv1.MemberState_MEMBER_STATE_HEALTHY
}

// awaitReady waits until the machine's server is healthy and its Node is Ready.
func (r *run) awaitReady(ctx context.Context, m *machine) error {
	limited, cancel := context.WithTimeout(ctx, r.Timeout)
	defer cancel()
	for !r.isReady(limited, m) {
		if r.hasLostTunnel(ctx) {
			return ssh.ErrClosed
		}
		if !wait.Sleep(limited, pollInterval) {
			return fmt.Errorf("the cluster does not report the machine as Ready: run `muster status` and `muster machine doctor %s`", m.Destination)
		}
	}
	r.say(m, "Ready")
	return nil
}

func (r *run) hasLostTunnel(ctx context.Context) bool {
	return r.tunnel != nil && r.tunnel.Do(ctx, "true") != nil
}

func (r *run) isReady(ctx context.Context, m *machine) bool {
	if m.Role != Server {
		node, err := sdk.Get[*corev1.Node](ctx, r.client, "", m.Name)
		if err != nil || !nodestate.Ready(node) {
			return false
		}
	}
	if m.Role == Node {
		return true
	}
	list, err := r.members(ctx)
	return err == nil && slices.ContainsFunc(list.GetMembers(), func(member *clusterv1.Member) bool {
		return member.GetId() == m.Name && isHealthy(member)
	})
}
