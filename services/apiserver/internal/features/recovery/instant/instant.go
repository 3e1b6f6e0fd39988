// Package instant captures volumes on several nodes at one instant, between the hooks of their pods.
package instant

import (
	"context"
	"log/slog"
	"sync"

	"google.golang.org/grpc"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/transport/stream"
	agentv1 "github.com/musterhq/muster/proto/muster/agent/v1"
)

// Agents calls the nodes' agents, concurrently. agentclient.Client implements it.
type Agents interface {
	ConnectNode(node *corev1.Node) (*grpc.ClientConn, error)
	Exec(ctx context.Context, node, address string, start *agentv1.ExecStart) (stream.Command, error)
}

// Coordinator runs captures. It is safe for concurrent use.
type Coordinator struct {
	Agents Agents
	Logger *slog.Logger
}

// Request describes a capture.
type Request struct {
	// Nodes has each node once.
	Nodes []*corev1.Node
	// Pods are the pods whose hooks run. Those that are not running on one of the nodes are skipped.
	Pods []*corev1.Pod
	// Capture is called concurrently for each index of Nodes. It makes one request to that node, which passes barrier
	// to its snapshot.Manager. It keeps its own result, and may continue after the capture, as an upload does.
	Capture func(ctx context.Context, node int, barrier string)
}

// Capture runs the pre hooks, the captures and the post hooks, and returns when all have ended. together reports whether
// the successful captures show one instant. Otherwise each node has captured alone. An error is the failure of a hook: the
// captures were not started, or must be discarded.
func (c Coordinator) Capture(ctx context.Context, r Request) (together bool, err error) {
	hooks := hooksOf(r)
	reached, err := c.runPre(ctx, hooks)
	if err != nil {
		_ = c.runPost(ctx, reached) // The first failure is the one to report.
		return false, err
	}
	// With one node, a barrier only reports when the post hooks can run.
	var b *barrier
	if len(r.Nodes) > 1 || len(hooks) > 0 {
		b, err = c.open(ctx, r.Nodes)
	}
	var captures sync.WaitGroup
	defer captures.Wait()
	for i := range r.Nodes {
		captures.Go(func() {
			r.Capture(ctx, i, b.name())
			b.hangUp(i)
		})
	}
	if b == nil {
		captures.Wait()
	} else {
		err = b.lead()
	}
	together = err == nil || len(r.Nodes) == 1
	if !together && ctx.Err() == nil {
		c.Logger.Warn("capturing volumes at one instant failed; each node captured its volumes separately",
			"node", namesOf(r.Nodes), "error", err)
	}
	return together, c.runPost(ctx, hooks)
}

func namesOf(nodes []*corev1.Node) (names []string) {
	for _, node := range nodes {
		names = append(names, node.Name)
	}
	return names
}
