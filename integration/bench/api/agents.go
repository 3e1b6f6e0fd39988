package api

import (
	"context"
	"errors"
	"runtime"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/integration/bench/fleet"
	"github.com/musterhq/muster/integration/bench/load"
	"github.com/musterhq/muster/integration/bench/report"
	"github.com/musterhq/muster/sdk/kubeconfig"
)

// podsPerAgent is the number of pods that run on each node throughout.
const podsPerAgent = 2

// connected is the state of a cluster with an agent for each node.
type connected struct {
	*fleet.Agents
	residents string        // the namespace of the pods that run throughout
	took      time.Duration // to connect all agents
}

// connect creates the resident pods and the churn's Service, and starts all agents, unless an earlier case has done so.
func (b *bed) connect(ctx context.Context) error {
	return b.connectWith(ctx, podsPerAgent*b.shape.simulated)
}

// connectWith is connect with a number of resident pods.
func (b *bed) connectWith(ctx context.Context, pods int) error {
	defer runtime.GC() // A collection of the agents' heap would delay the churn's requests, which share the process.
	if b.agents != nil {
		return nil
	}
	config, err1 := kubeconfig.Load(b.kubeconfig)
	namespace, err2 := b.namespace(ctx)
	_, err3 := b.client.CoreV1().Services(metav1.NamespaceDefault).Create(ctx, &corev1.Service{
		Name: "churn", Spec: corev1.ServiceSpec{Selector: endpointLabels, Ports: []corev1.ServicePort{{Port: 8080}}},
	}, metav1.CreateOptions{})
	if err := errors.Join(err1, err2, err3); err != nil {
		return err
	}
	b.progress("creating pods")
	if err := b.bind(ctx, namespace, pods); err != nil {
		return err
	}
	all := b.fleet.NewAgents(config.Servers)
	b.agents = &connected{Agents: all, residents: namespace}
	b.progress("starting all agents")
	u, err := b.observe(ctx, "/connect", func() error {
		if err := all.Start(ctx); err != nil {
			return err
		}
		_, err := b.steady(ctx, 0, func() error { return all.Synced(time.Time{}) })
		return err
	})
	b.agents.took = u.elapsed
	return errors.Join(err, load.Pause(ctx, b.options.Settle))
}

// agents measures Kubernetes' scalability SLOs with an agent for each node.
func agents(ctx context.Context, b *bed) ([]Figure, error) {
	if err := b.connect(ctx); err != nil {
		return nil, err
	}
	b.progress("churning pods")
	c, before := newChurn(b), b.agents.Errors.Load()
	u, err := b.observe(ctx, "", func() error { return c.during(ctx, func() error { return load.Pause(ctx, b.options.Churn) }) })
	p99 := func(step string) float64 { return report.Quantile(c.times[step], 0.99) }
	return append([]Figure{
		{"/api-p99", "ms", max(p99("create"), p99("get"), p99("delete"))},
		{"/startup-p50", "ms", report.Quantile(c.times["startup"], 0.5)},
		{"/startup-p99", "ms", p99("startup")},
		{"/watch-lag-p99", "ms", report.Quantile(b.agents.Lags(), 0.99)},
		{"/failed", "pods", float64(c.failed)},
		{"/agent-errors", "errors", float64(b.agents.Errors.Load() - before)},
		{"/connect", "s", b.agents.took.Seconds()},
		{"/cpu", "% of a core", u.percent(u.servers)},
		{"/generator-cpu", "% of a core", u.percent(u.client)},
	}, u.memory()...), err
}
