package api

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/musterhq/muster/integration/bench/load"
	"github.com/musterhq/muster/internal/process/wait"
)

const (
	// One in podsPerEndpoint pods is the endpoint of a Service, so its changes reach every agent.
	podsPerEndpoint = 50
	// churnTimeout limits the life of a pod. A step that fails counts as having taken this long.
	churnTimeout = 30 * time.Second
	// apiSLO and startupSLO are Kubernetes' objectives for the 99th percentile.
	apiSLO, startupSLO = time.Second, 5 * time.Second
)

var endpointLabels = map[string]string{"app": "endpoint"}

// churn creates pods on a fixed schedule, so that a slow server does not reduce the load.
type churn struct {
	*bed
	started sync.Map // chan struct{} by pod name

	mu     sync.Mutex
	times  map[string][]time.Duration // by step
	failed int
	missed error                   // the last step that missed its objective since the last call of healthy
	steps  map[*corev1.Pod]podStep // in progress
}

type podStep struct {
	name  string
	begin time.Time
}

// late returns an error if the step has missed its objective.
func (s podStep) late() error {
	if took := time.Since(s.begin); took > startupSLO || (took > apiSLO && s.name != "startup") {
		return fmt.Errorf("a pod's %s took %v", s.name, took.Round(time.Millisecond))
	}
	return nil
}

func newChurn(b *bed) *churn {
	return &churn{bed: b, times: map[string][]time.Duration{}, steps: map[*corev1.Pod]podStep{}}
}

// timeFor returns the time in which a number of pods are created.
func (c *churn) timeFor(pods int) time.Duration {
	return time.Duration(pods) * time.Second / time.Duration(c.options.ChurnRate)
}

// during creates pods until f returns, and waits until they have been deleted.
func (c *churn) during(ctx context.Context, f func() error) error {
	watching, stopWatching := context.WithCancel(ctx)
	creating, stopCreating := context.WithCancel(ctx)
	var watcher, lives sync.WaitGroup
	watcher.Go(func() { c.watch(watching) })
	watcher.Go(func() { c.removeAbandonedEndpoints(watching) })
	prefix, begin := c.newName(), time.Now()
	lives.Go(func() {
		for i := 0; ; i++ {
			p, due := pod(prefix+"-"+podName(i)), begin.Add(c.timeFor(i))
			if i%podsPerEndpoint == 0 {
				p.Labels = endpointLabels
			}
			if !wait.Sleep(creating, time.Until(due)) {
				return
			}
			lives.Go(func() { c.live(ctx, p, due) })
		}
	})
	err := f()
	stopCreating()
	lives.Wait()
	stopWatching()
	watcher.Wait()
	// The pods of failed requests may remain.
	return errors.Join(err, c.client.CoreV1().Pods(metav1.NamespaceDefault).DeleteCollection(ctx, metav1.DeleteOptions{}, metav1.ListOptions{}))
}

// watch reports running pods. It ignores its errors, which show as pods that do not start.
func (c *churn) watch(ctx context.Context) {
	for again := true; again; again = wait.Sleep(ctx, time.Second) {
		_ = load.Watch(ctx, c.client.CoreV1().Pods(metav1.NamespaceDefault).Watch, func(p *corev1.Pod) bool {
			if started, ok := c.started.Load(p.Name); ok && p.Status.Phase == corev1.PodRunning {
				wait.Notify(started.(chan struct{}))
			}
			return false
		})
	}
}

// removeAbandonedEndpoints deletes the Service's pods that failed requests have left. They would make every change
// of the EndpointSlice larger, so that the load after a trigger would exceed the load before it.
func (c *churn) removeAbandonedEndpoints(ctx context.Context) {
	pods := c.client.CoreV1().Pods(metav1.NamespaceDefault)
	for wait.Sleep(ctx, 2*time.Second) {
		list, err := pods.List(ctx, metav1.ListOptions{LabelSelector: labels.FormatLabels(endpointLabels)})
		for i := 0; err == nil && i < len(list.Items); i++ {
			p := &list.Items[i]
			if _, live := c.started.Load(p.Name); !live && p.DeletionTimestamp == nil {
				err = pods.Delete(ctx, p.Name, metav1.DeleteOptions{})
			}
		}
	}
}

// live creates a pod, lets it run for a second, reads it and deletes it.
func (c *churn) live(ctx context.Context, p *corev1.Pod, due time.Time) {
	ctx, cancel := context.WithTimeout(ctx, churnTimeout)
	defer cancel()
	pods, started := c.client.CoreV1().Pods(metav1.NamespaceDefault), make(chan struct{}, 1)
	c.started.Store(p.Name, started)
	defer c.started.Delete(p.Name)
	_ = c.step(p, podStep{"create", due}, func() error {
		_, err := pods.Create(ctx, p, metav1.CreateOptions{})
		return err
	}) && c.step(p, podStep{"startup", due}, func() error {
		wait.For(ctx, started, wait.Forever)
		return ctx.Err()
	}) && wait.Sleep(ctx, time.Second) && c.step(p, podStep{"get", time.Now()}, func() error {
		_, err := pods.Get(ctx, p.Name, metav1.GetOptions{})
		return err
	}) && c.step(p, podStep{"delete", time.Now()}, func() error { return pods.Delete(ctx, p.Name, metav1.DeleteOptions{}) })
}

// step records the duration of a step, and reports whether it succeeded.
func (c *churn) step(p *corev1.Pod, s podStep, do func() error) bool {
	c.mu.Lock()
	c.steps[p] = s
	c.mu.Unlock()
	err := do()
	took := time.Since(s.begin)
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.steps, p)
	if err != nil {
		took, c.failed, c.missed = churnTimeout, c.failed+1, fmt.Errorf("a pod's %s failed: %w", s.name, err)
	} else if late := s.late(); late != nil {
		c.missed = late
	}
	c.times[s.name] = append(c.times[s.name], took)
	return err == nil
}

// healthy returns an error if a step is overdue, or has missed its objective since the last call.
func (c *churn) healthy() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	missed := c.missed
	c.missed = nil
	for _, s := range c.steps {
		if err := s.late(); err != nil {
			return err
		}
	}
	return missed
}
