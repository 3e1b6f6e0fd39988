package podproxy

import (
	"context"
	"errors"
	"net"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/nodestate"
	"github.com/musterhq/muster/internal/process/jitter"
	"github.com/musterhq/muster/internal/process/wait"
	agentv1 "github.com/musterhq/muster/proto/muster/agent/v1"

	"github.com/musterhq/muster/services/apiserver/internal/agentclient"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
)

const (
	// agentWait is how long a dial waits for an agent to restart. It is longer than systemd's restart delay,
	// and shorter than a webhook's default timeout so that the client learns the cause.
	agentWait     = 8 * time.Second
	agentInterval = 250 * time.Millisecond
	// detourDelay is how long the pod's own agent may be silent before detours start, and detourTimeout how
	// long each detour may take. A NetworkPolicy drops a relayed connection silently.
	detourDelay, detourTimeout = 500 * time.Millisecond, time.Second
	// maxDetours is how many other endpoints are tried, and how many other nodes.
	maxDetours = 3
)

// route is a way to a pod: the node whose agent is called, and the request to that agent.
type route struct {
	node  string
	start *agentv1.DialStart
}

// dialWithFailover connects to the first endpoint, which must be a pod. Pods keep running while their node's
// agent restarts, and Kubernetes does not need kubelet to reach them. So while that agent is unavailable, it
// also tries the other endpoints, and then other nodes as relays. The first connection wins.
func (f *Finder) dialWithFailover(ctx context.Context, endpoints []Endpoint) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	unavailable := make(chan struct{})
	var detour net.Conn
	var searching sync.WaitGroup
	searching.Go(func() {
		if !wait.For(ctx, unavailable, detourDelay) {
			return
		}
		detour = f.dialDetours(ctx, endpoints)
		if detour != nil {
			cancel()
		}
	})
	conn, err := f.dialOwnAgent(ctx, endpoints[0], sync.OnceFunc(func() { close(unavailable) }))
	cancel()
	searching.Wait()
	if detour == nil {
		return conn, plain(err)
	}
	if err == nil {
		_ = conn.Close()
	}
	return detour, nil
}

// dialOwnAgent connects through the agent of the endpoint's node. It retries, and calls unavailable, while
// the agent is down or has not loaded its pods yet.
func (f *Finder) dialOwnAgent(ctx context.Context, e Endpoint, unavailable func()) (net.Conn, error) {
	for deadline := time.Now().Add(agentWait); ; {
		conn, err := f.dialVia(ctx, e.pod.Node, e.pod.start(e.port))
		restarting := errors.As(err, &agentclient.UnreachableError{}) || status.Code(err) == codes.NotFound
		if !restarting || time.Now().After(deadline) {
			return conn, err
		}
		unavailable()
		if !wait.Sleep(ctx, agentInterval) {
			return nil, err
		}
	}
}

// dialDetours returns a connection that avoids the first endpoint's agent, or nil.
func (f *Finder) dialDetours(ctx context.Context, endpoints []Endpoint) net.Conn {
	first := endpoints[0]
	var routes []route
	for _, e := range endpoints[1:] {
		if e.pod != nil && e.pod.Node != first.pod.Node && len(routes) < maxDetours {
			routes = append(routes, route{e.pod.Node, e.pod.start(e.port)})
		}
	}
	relayed := first.pod.start(first.port)
	relayed.PodIp = first.ip
	for _, node := range f.relays(ctx, first.pod.Node) {
		routes = append(routes, route{node, relayed})
	}
	for _, r := range routes {
		attempt, cancel := context.WithTimeout(ctx, detourTimeout)
		conn, err := f.dialVia(attempt, r.node, r.start)
		cancel()
		if err == nil {
			return conn
		}
	}
	return nil
}

// relays returns up to maxDetours random ready nodes other than except.
func (f *Finder) relays(ctx context.Context, except string) []string {
	kind, _ := f.objects.Kinds().ByKind(corev1.SchemeGroupVersion.WithKind("Node"))
	nodes, err := f.objects.ReadList(ctx, objects.Target{Kind: kind}, "", "")
	if err != nil {
		return nil
	}
	var names []string
	for _, i := range jitter.Perm(len(nodes)) {
		obj, err := nodes[i].Decode()
		if err != nil || obj.GetName() == except || !nodestate.Ready(obj.(*corev1.Node)) {
			continue
		}
		names = append(names, obj.GetName())
		if len(names) == maxDetours {
			break
		}
	}
	return names
}
