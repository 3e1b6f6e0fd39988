package api

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/integration/bench/fleet"
	"github.com/musterhq/muster/integration/bench/load"
	"github.com/musterhq/muster/integration/bench/report"
	"github.com/musterhq/muster/internal/membership/join"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/sdk/kubeconfig"
)

const (
	// podsPerAgent is the number of pods that run on each node throughout.
	podsPerAgent = 2
	// churnRate is the number of pods that are created, and deleted, per second. One of them is the
	// endpoint of a Service, so its changes reach every agent.
	churnRate = 50
	// churnTimeout limits the life of a pod. A step that fails counts as having taken this long.
	churnTimeout = 30 * time.Second
)

// agents measures Kubernetes' scalability SLOs with an agent for each node.
func agents(ctx context.Context, b *bed) ([]Figure, error) {
	ca, err1 := pki.LoadCA(join.PKIDir(filepath.Dir(b.kubeconfig)))
	config, err2 := kubeconfig.Load(b.kubeconfig)
	namespace, err3 := b.namespace(ctx)
	if err := errors.Join(err1, err2, err3); err != nil {
		return nil, err
	}
	b.progress("creating pods")
	if err := b.bind(ctx, namespace, podsPerAgent*b.shape.simulated); err != nil {
		return nil, err
	}
	all := &fleet.Agents{Servers: config.Servers, CA: ca, Report: b.progress}
	defer all.Wait()
	running, stop := context.WithCancel(ctx)
	defer stop()
	connected, err := b.observe(ctx, "/connect", func() error {
		return load.Each(ctx, 2, b.shape.simulated, func(_ context.Context, i int) error {
			if i%500 == 0 {
				b.progress(fmt.Sprintf("%d of %d agents are connected", i, b.shape.simulated))
			}
			return all.Connect(running, i)
		})
	})
	if err := errors.Join(err, load.Pause(ctx, b.options.Settle)); err != nil {
		return nil, err
	}
	b.progress("churning pods")
	c := &churn{bed: b, times: map[string][]time.Duration{}}
	u, err := b.observe(ctx, "", func() error { return c.run(ctx) })
	p99 := func(step string) float64 { return report.Quantile(c.times[step], 0.99) }
	return append([]Figure{
		{"/api-p99", "ms", max(p99("create"), p99("get"), p99("delete"))},
		{"/startup-p50", "ms", report.Quantile(c.times["startup"], 0.5)},
		{"/startup-p99", "ms", p99("startup")},
		{"/watch-lag-p99", "ms", report.Quantile(all.Lags(), 0.99)},
		{"/failed", "pods", float64(c.failed)},
		{"/agent-errors", "errors", float64(all.Errors.Load())},
		{"/connect", "s", connected.elapsed.Seconds()},
		{"/cpu", "% of a core", u.percent(u.servers)},
		{"/generator-cpu", "% of a core", u.percent(u.client)},
	}, u.memory()...), err
}

// churn creates pods on a fixed schedule, so that a slow server does not reduce the load.
type churn struct {
	*bed
	mu     sync.Mutex
	times  map[string][]time.Duration // by step
	failed int
}

func (c *churn) run(ctx context.Context) error {
	endpoint := map[string]string{"app": "endpoint"}
	if _, err := c.client.CoreV1().Services(metav1.NamespaceDefault).Create(ctx, &corev1.Service{
		ObjectMeta: metav1.ObjectMeta{Name: "churn"}, Spec: corev1.ServiceSpec{Selector: endpoint, Ports: []corev1.ServicePort{{Port: 8080}}},
	}, metav1.CreateOptions{}); err != nil {
		return err
	}
	count := int(c.options.Churn.Seconds() * churnRate)
	started := map[string]chan struct{}{}
	for i := range count {
		started[podName(i)] = make(chan struct{}, 1)
	}
	watching, stop := context.WithCancel(ctx)
	var watcher errgroup.Group
	watcher.Go(func() error {
		err := load.Watch(watching, c.client.CoreV1().Pods(metav1.NamespaceDefault).Watch, func(p *corev1.Pod) bool {
			if p.Status.Phase == corev1.PodRunning && len(started[p.Name]) == 0 {
				started[p.Name] <- struct{}{}
			}
			return false
		})
		if watching.Err() != nil {
			return ctx.Err()
		}
		return err
	})
	var lives sync.WaitGroup
	begin := time.Now()
	for i := range count {
		p, due := pod(podName(i)), begin.Add(time.Duration(i)*time.Second/churnRate)
		if i%churnRate == 0 {
			p.Labels = endpoint
		}
		if load.Pause(ctx, time.Until(due)) == nil {
			lives.Go(func() { c.live(ctx, p, due, started[p.Name]) })
		}
	}
	lives.Wait()
	stop()
	return watcher.Wait()
}

// live creates a pod, lets it run for a second, reads it and deletes it.
func (c *churn) live(ctx context.Context, p *corev1.Pod, due time.Time, started <-chan struct{}) {
	ctx, cancel := context.WithTimeout(ctx, churnTimeout)
	defer cancel()
	pods := c.client.CoreV1().Pods(metav1.NamespaceDefault)
	if _, err := pods.Create(ctx, p, metav1.CreateOptions{}); !c.record("create", due, err) {
		return
	}
	select {
	case <-started:
	case <-ctx.Done():
	}
	if !c.record("startup", due, ctx.Err()) || load.Pause(ctx, time.Second) != nil {
		return
	}
	begin := time.Now()
	if _, err := pods.Get(ctx, p.Name, metav1.GetOptions{}); c.record("get", begin, err) {
		c.record("delete", time.Now(), pods.Delete(ctx, p.Name, metav1.DeleteOptions{}))
	}
}

// record records the duration of a step, and reports whether it succeeded.
func (c *churn) record(step string, begin time.Time, err error) bool {
	took := time.Since(begin)
	c.mu.Lock()
	defer c.mu.Unlock()
	if err != nil {
		if took, c.failed = churnTimeout, c.failed+1; c.failed == 1 {
			c.progress(fmt.Sprintf("pod %s failed: %v", step, err))
		}
	}
	c.times[step] = append(c.times[step], took)
	return err == nil
}
