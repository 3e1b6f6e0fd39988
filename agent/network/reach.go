package network

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"syscall"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/nodelink"
	"github.com/musterhq/muster/internal/security/pki"
	agentv1 "github.com/musterhq/muster/proto/muster/agent/v1"
)

// errUnresponsive means that a host accepts connections but its agent does not respond: the agent hangs, or
// gets no CPU time.
var errUnresponsive = errors.New("the host accepts connections, but its agent does not respond")

// reachability checks whether other nodes and a quorum of the servers respond.
type reachability struct{ cfg *Config }

// Reach connects to another node, until ctx ends. The address comes from the Node, not from the caller.
func (r reachability) Reach(ctx context.Context, req *agentv1.ReachRequest) (*agentv1.ReachResponse, error) {
	node, ok := r.cfg.Nodes.Get("", req.GetNode())
	if !ok || nodelink.AgentAddress(node) == "" {
		return nil, status.Errorf(codes.NotFound, "the address of node %q is not known here", req.GetNode())
	}
	err := r.handshake(ctx, node)
	return &agentv1.ReachResponse{Reached: err == nil || errors.Is(err, errUnresponsive) || errors.Is(err, syscall.ECONNREFUSED)}, nil
}

// handshake returns nil once the node's agent has authenticated. An open port is not enough: another host may
// have the address by now.
func (r reachability) handshake(ctx context.Context, node *corev1.Node) error {
	conn, err := r.dial(ctx, nodelink.AgentAddress(node))
	if err != nil {
		return err
	}
	secure := tls.Client(conn, r.cfg.KeyPair.PeerTLS(pki.IsNode(node.Name), "h2"))
	defer func() { _ = secure.Close() }() // No request was sent.
	err = secure.HandshakeContext(ctx)
	if ctx.Err() != nil {
		return errUnresponsive
	}
	return err
}

func (r reachability) dial(ctx context.Context, address string) (net.Conn, error) {
	if r.cfg.Dialer != nil {
		return r.cfg.Dialer(ctx, address)
	}
	return (&net.Dialer{}).DialContext(ctx, "tcp", address)
}
