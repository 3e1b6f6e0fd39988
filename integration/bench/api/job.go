package api

import (
	"context"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/musterhq/muster/integration/bench/load"
)

// jobs measures how soon so many Jobs of one pod each are done, created by 64 callers.
func jobs(count, nodes int) Case {
	return Case{Name: fmt.Sprintf("job/jobs=%d/nodes=%d", count, nodes), shape: shape{simulated: nodes}, alone: true, measure: withPods(
		func(ctx context.Context, b *bed, client kubernetes.Interface) ([]Figure, error) {
			namespace, err := b.namespace(ctx)
			if err != nil {
				return nil, err
			}
			begin, used := time.Now(), b.used()
			group, ctx := errgroup.WithContext(ctx)
			group.Go(func() error { return untilComplete(ctx, client, namespace, count) })
			group.Go(func() error { return createJobs(ctx, client, namespace, count) })
			err = group.Wait()
			return []Figure{
				{Unit: "s", Value: time.Since(begin).Seconds()},
				{Suffix: "/cpu", Unit: "µs", Value: float64((b.used() - used).Microseconds()) / float64(count)},
			}, err
		})}
}

func createJobs(ctx context.Context, client kubernetes.Interface, namespace string, count int) error {
	spec := pod("").Spec
	spec.RestartPolicy = corev1.RestartPolicyNever
	return load.Each(ctx, concurrency, count, func(ctx context.Context, i int) error {
		_, err := client.BatchV1().Jobs(namespace).Create(ctx, &batchv1.Job{
			Name: fmt.Sprintf("job-%d", i),
			Spec: batchv1.JobSpec{Template: corev1.PodTemplateSpec{Spec: spec}},
		}, metav1.CreateOptions{})
		return err
	})
}

func untilComplete(ctx context.Context, client kubernetes.Interface, namespace string, count int) error {
	done := map[string]bool{}
	return load.Watch(ctx, client.BatchV1().Jobs(namespace).Watch, func(job *batchv1.Job) bool {
		if job.Status.CompletionTime != nil {
			done[job.Name] = true
		}
		return len(done) == count
	})
}
