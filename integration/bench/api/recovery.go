package api

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/integration/bench/fleet"
	"github.com/musterhq/muster/integration/bench/load"
	"github.com/musterhq/muster/internal/model/podstate"
)

const (
	// steadyTime is how long a cluster must meet all objectives to count as recovered.
	steadyTime = 10 * time.Second
	// maxLag is how late an agent of a recovered cluster may receive a new endpoint.
	maxLag = 4 * time.Second
	// recoveryTimeout fails a case whose cluster stays overloaded.
	recoveryTimeout = 5 * time.Minute
	// progressInterval is the time between reports of what a cluster still lacks.
	progressInterval = 10 * time.Second
)

// recovery applies a trigger during pod churn. It measures the time from the trigger's end until every request and pod
// start meets its objective, and every agent receives changes. It fails if a resident pod is evicted or marked not ready.
func recovery(apply trigger) measure {
	return func(ctx context.Context, b *bed) ([]Figure, error) {
		if err := b.connect(ctx); err != nil {
			return nil, err
		}
		c, before := newChurn(b), b.agents.Errors.Load()
		silence := c.timeFor(podsPerEndpoint) + maxLag
		var took time.Duration
		var u usage
		err := c.during(ctx, func() (err error) {
			if err := errors.Join(load.Pause(ctx, 2*b.options.Warmup), apply(ctx, b)); err != nil {
				return err
			}
			b.progress("the trigger has ended")
			u, err = b.observe(ctx, "", func() (err error) {
				took, err = b.steady(ctx, steadyTime, func() error { return errors.Join(c.healthy(), b.agents.Synced(time.Now().Add(-silence))) })
				return err
			})
			return err
		})
		return []Figure{
			{"", "s", took.Seconds()},
			{"/failed", "pods", float64(c.failed)},
			{"/agent-errors", "errors", float64(b.agents.Errors.Load() - before)},
			u.memory()[0],
		}, errors.Join(err, b.checkResidents(ctx))
	}
}

// steady waits until check has succeeded continuously for a duration, and returns the time until its last failure.
func (b *bed) steady(ctx context.Context, duration time.Duration, check func() error) (time.Duration, error) {
	begin := time.Now()
	failed, reported := begin, begin
	var last error
	err := load.Until(ctx, recoveryTimeout, func() error {
		if err := check(); err != nil {
			failed, last = time.Now(), err
			if time.Since(reported) >= progressInterval {
				reported = failed
				b.progress(strings.ReplaceAll(err.Error(), "\n", "; "))
			}
		} else if time.Since(failed) >= duration {
			return nil
		}
		return errors.Join(errors.New("the cluster is not steady"), last)
	})
	return failed.Sub(begin), err
}

// checkResidents checks that all nodes and resident pods are ready. Simulated agents never correct a pod that was
// marked not ready, so this also detects a node that failed only briefly.
func (b *bed) checkResidents(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	pods, err := b.client.CoreV1().Pods(b.agents.residents).List(ctx, metav1.ListOptions{})
	if err != nil {
		return err
	}
	ready := 0
	for i := range pods.Items {
		if p := &pods.Items[i]; p.Status.Phase == corev1.PodRunning && podstate.Ready(p) && p.DeletionTimestamp == nil {
			ready++
		}
	}
	if all := podsPerAgent * b.shape.simulated; ready != all {
		return fmt.Errorf("of %d healthy pods, %d were evicted and %d are not ready", all, all-len(pods.Items), len(pods.Items)-ready)
	}
	return fleet.WaitReady(ctx, b.client, b.shape.simulated)
}
