package api

import (
	"context"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// podsPerNode gives 5,000 nodes the 150,000 pods that Kubernetes states as its limit.
const podsPerNode = 30

// growth fills a cluster with pods, lets it idle, lists the pods and restarts the server.
func growth(ctx context.Context, b *bed) ([]Figure, error) {
	pods := podsPerNode * b.shape.simulated
	namespace, err := b.namespace(ctx)
	if err != nil {
		return nil, err
	}
	b.progress("creating pods")
	created, err := b.observe(ctx, "/create", func() error { return b.bind(ctx, namespace, pods) })
	if err != nil {
		return nil, err
	}
	b.progress("idling")
	rested, err := idle(ctx, b)
	if err != nil {
		return nil, err
	}
	listed, err := b.timeLists(ctx, "/list", readList(asProtobuf, ""), namespace, pods)
	if err != nil {
		return nil, err
	}
	b.progress("restarting")
	restarted, err := b.restart(ctx)
	return slices.Concat(rested, created.placements("/create", pods), below("/create", created.memory()), listed, below("/restart", restarted)), err
}

// restart kills the server, and measures the time from its start until a new pod is bound.
func (b *bed) restart(ctx context.Context) ([]Figure, error) {
	b.plane.Stop()
	server, begin := b.plane.Processes[0], time.Now()
	if err := server.Start(); err != nil {
		return nil, err
	}
	b.pids = []int{server.PID()}
	var figures []Figure
	u, err := b.observe(ctx, "/restart", func() error {
		if err := b.plane.Await(ctx, "/api/v1/namespaces/default"); err != nil {
			return err
		}
		serving := time.Since(begin)
		err := b.bind(ctx, metav1.NamespaceDefault, 1)
		figures = []Figure{{"", "s", time.Since(begin).Seconds()}, {"/first-read", "s", serving.Seconds()}, {"/cpu", "s", b.used().Seconds()}}
		return err
	})
	return append(figures, u.memory()...), err
}

// below adds a prefix to the names of figures.
func below(prefix string, figures []Figure) []Figure {
	for i := range figures {
		figures[i].Suffix = prefix + figures[i].Suffix
	}
	return figures
}
