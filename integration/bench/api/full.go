package api

import (
	"context"
	"time"

	"k8s.io/client-go/kubernetes"

	"github.com/musterhq/muster/integration/bench/load"
)

const (
	// mostPods is how many pods a cluster may have by Kubernetes' stated limits.
	mostPods = 150_000
	// restartTime bounds the time until a server with all of them has started again.
	restartTime = 5 * time.Minute
)

// full has the most pods, and then kills the server: what it takes to start again is the time until
// a new pod has a node.
func full(ctx context.Context, b *bed, client kubernetes.Interface) ([]Figure, error) {
	begin := time.Now()
	if err := b.bind(ctx, client, mostPods); err != nil {
		return nil, err
	}
	bound := time.Since(begin)
	figures, err := atRest(ctx, b, 0, 0)
	if err != nil {
		return nil, err
	}
	leader, err := b.leader(ctx)
	if err != nil {
		return nil, err
	}
	if _, err := b.dev.Dev(ctx, "kill", leader); err != nil {
		return nil, err
	}
	begin = time.Now()
	if _, err := b.dev.Dev(ctx, "start", leader); err != nil {
		return nil, err
	}
	err = load.Until(ctx, restartTime, func() error { return b.bind(ctx, client, 1) })
	return append(figures,
		Figure{Suffix: "/bind", Unit: "pods/s", Value: mostPods / bound.Seconds()},
		Figure{Suffix: "/restart", Unit: "s", Value: time.Since(begin).Seconds()},
	), err
}
