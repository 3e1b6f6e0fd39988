package agent

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"path/filepath"
	"syscall"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/network/podnetwork"
	"github.com/musterhq/muster/agent/network/uplink"
	"github.com/musterhq/muster/internal/model/clusternetwork"
	"github.com/musterhq/muster/internal/model/nodelink"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/internal/transport/tunnel"
	agentv1 "github.com/musterhq/muster/proto/muster/agent/v1"
)

// shortcutTimeout bounds the attempt to reach a tunnelled node without a server.
const shortcutTimeout = 3 * time.Second

func (a *Agent) newUplink() *uplink.Uplink {
	c := &a.cfg
	mode := c.Tunnel
	if mode != nodelink.TunnelAlways && (c.Overlay != clusternetwork.OverlayWireGuard || c.CNIDir != "") {
		mode = nodelink.TunnelNever
	}
	return uplink.New(uplink.Config{
		Node: c.NodeName, Mode: mode, File: filepath.Join(c.DataDir, "tunnel"), Client: a.client, Nodes: a.nodes, Gossip: a.gossip,
		TLS: c.KeyPair.PeerTLS(pki.IsServer), Dial: c.Dialer, Servers: c.CurrentServers, Agent: c.Listener.Addr().String(),
		Status: func(ctx context.Context) tunnel.Status {
			reason, message := a.notReadyReason(ctx)
			return tunnel.Status{Ready: reason == "", Reason: reason, Message: message}
		},
		Logger: c.Logger.With("component", "tunnel"),
	})
}

// newDialer returns the dialer for other nodes' agents.
func (a *Agent) newDialer() *tunnel.Dialer {
	return &tunnel.Dialer{
		TLS: a.cfg.KeyPair.PeerTLS(pki.IsServer), Direct: a.cfg.Dialer, Shortcut: a.dialShortcut,
		Servers: func(context.Context) []string { return a.cfg.CurrentServers() },
	}
}

// agentAddressFrom returns the address at which a node dials another node's agent. A node that the servers see at
// a public address cannot reach an InternalIP that is behind a different one.
func agentAddressFrom(self nodelink.Link, n *corev1.Node) string {
	address, peer := nodelink.AgentAddress(n), nodelink.Of(n)
	remote := self.ObservedIP.IsValid() && !self.ObservedIP.IsPrivate() && self.ObservedIP != peer.ExternalIP
	if _, port, err := net.SplitHostPort(address); err == nil && remote && !peer.Tunnel && peer.ExternalIP.IsValid() {
		return net.JoinHostPort(peer.ExternalIP.String(), port)
	}
	return address
}

// dialShortcut reaches a tunnelled node in the same network, which also works while the servers are down. A
// trial handshake comes first, because a different machine may have the address here.
func (a *Agent) dialShortcut(ctx context.Context, name string) (net.Conn, error) {
	n, ok := a.nodes.Get("", name)
	if !ok {
		return nil, fmt.Errorf("node %s is not registered", name)
	}
	ctx, cancel := context.WithTimeout(ctx, shortcutTimeout)
	defer cancel()
	address := nodelink.DirectAgentAddress(n)
	trial, err := a.dialer.Direct.Dial(ctx, address)
	if err == nil {
		err = tls.Client(trial, a.cfg.KeyPair.PeerTLS(pki.IsNode(name), "h2")).HandshakeContext(ctx)
		_ = trial.Close()
	}
	if err != nil {
		// The error is not wrapped, because a refusal may not come from the node.
		return nil, errors.New(err.Error())
	}
	return a.dialer.Direct.Dial(ctx, address)
}

// reachInPodNetwork probes a node at its address in the pod network, which is unique. Nothing listens
// there, but the kernel's refusal shows that the machine runs.
func (a *Agent) reachInPodNetwork(ctx context.Context, n *corev1.Node) (*agentv1.ReachResponse, error) {
	podCIDR, err := netip.ParsePrefix(n.Spec.PodCIDR)
	if err != nil || a.cfg.CNIDir != "" || !a.network.Ready() {
		return nil, status.Errorf(codes.NotFound, "the address of node %q in the pod network is not known here", n.Name)
	}
	conn, err := a.dialer.Direct.Dial(ctx, netip.AddrPortFrom(podnetwork.Peer{PodCIDR: podCIDR}.Gateway(), DefaultPort).String())
	if err == nil {
		_ = conn.Close()
	}
	return &agentv1.ReachResponse{Reached: err == nil || errors.Is(err, syscall.ECONNREFUSED)}, nil
}
