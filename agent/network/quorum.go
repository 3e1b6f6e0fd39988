package network

import (
	"cmp"
	"context"
	"errors"
	"net"
	"slices"
	"sync/atomic"
	"syscall"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/agent/network/announce"
	"github.com/musterhq/muster/agent/node"
	"github.com/musterhq/muster/internal/membership/join"
	"github.com/musterhq/muster/internal/model/nodelink"
	"github.com/musterhq/muster/internal/process/jitter"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/internal/transport/rtt"
	"github.com/musterhq/muster/internal/version"
	agentv1 "github.com/musterhq/muster/proto/muster/agent/v1"
	"github.com/musterhq/muster/sdk"
)

const (
	// quorumTimeout is shorter than the timeout of the node that sends the query, and grows with it.
	quorumTimeout = 800 * time.Millisecond
	// maxQuorumPeers is how many other nodes are queried.
	maxQuorumPeers = 16
)

// reachesQuorum reports whether a quorum of the servers responds. Any read shows that, because reads are
// linearizable.
func (r reachability) reachesQuorum(ctx context.Context) bool {
	_, err := sdk.Get[*corev1.Node](ctx, r.cfg.Client, "", r.cfg.NodeName)
	return err == nil || apierrors.IsNotFound(err)
}

// ReachMajority implements AgentService.
func (r reachability) ReachMajority(ctx context.Context, _ *agentv1.ReachMajorityRequest) (*agentv1.ReachMajorityResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, rtt.Share(ctx, quorumTimeout))
	defer cancel()
	return &agentv1.ReachMajorityResponse{Reached: r.reachesQuorum(ctx)}, nil
}

// queryPeers queries other nodes, ready ones first, whether they reach a quorum.
func (r reachability) queryPeers(ctx context.Context) (o announce.Opinion) {
	others := slices.DeleteFunc(r.cfg.Nodes.List(), func(n *corev1.Node) bool {
		return n.Name == r.cfg.NodeName || nodelink.AgentAddress(n) == "" || !version.IsMuster(n.Status.NodeInfo.KubeletVersion)
	})
	jitter.Shuffle(others)
	slices.SortStableFunc(others, func(x, y *corev1.Node) int { return cmp.Compare(rank(node.IsReady(y)), rank(node.IsReady(x))) })
	others = others[:min(len(others), maxQuorumPeers)]
	answers := make(chan *agentv1.ReachMajorityResponse)
	for _, n := range others {
		go func() { answers <- r.queryPeer(ctx, n) }()
	}
	for range others {
		if answer := <-answers; answer != nil {
			o.Answered++
			o.Majority = o.Majority || answer.GetReached()
		}
	}
	o.Others = len(others)
	return o
}

func rank(is bool) int {
	if is {
		return 1
	}
	return 0
}

// queryPeer returns nil if the node does not respond, or its version lacks the call. A node whose agent is
// stopped counts as having no quorum: it is reachable, but cannot take over.
func (r reachability) queryPeer(ctx context.Context, n *corev1.Node) *agentv1.ReachMajorityResponse {
	var stopped atomic.Bool
	peerTLS := r.cfg.KeyPair.PeerTLS(pki.IsNode(n.Name), "h2")
	conn, err := join.Connect(nodelink.AgentAddress(n), peerTLS, func(ctx context.Context, address string) (net.Conn, error) {
		conn, err := r.dial(ctx, address)
		stopped.Store(errors.Is(err, syscall.ECONNREFUSED))
		return conn, err
	})
	if err != nil {
		return nil
	}
	defer func() { _ = conn.Close() }() // No call is in flight.
	answer, err := agentv1.NewAgentServiceClient(conn).ReachMajority(ctx, &agentv1.ReachMajorityRequest{})
	if err != nil && stopped.Load() {
		return &agentv1.ReachMajorityResponse{}
	}
	return answer
}
