package api

import (
	"context"
	"fmt"

	"golang.org/x/sync/errgroup"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/integration/bench/load"
	"github.com/musterhq/muster/integration/bench/report"
)

// binds creates pods with one request each, and waits until all are bound. Nomad gets one job for each pod.
func binds(ctx context.Context, b *bed) ([]Figure, error) {
	const pods = 3000
	u, err := b.place(ctx, pods, 1, func(namespace string) error { return b.bind(ctx, namespace, pods) })
	return append(u.placements("", pods), u.memory()...), err
}

// deployment creates one Deployment, and waits until its pods are bound. Nomad gets one job.
func deployment(ctx context.Context, b *bed) ([]Figure, error) {
	const replicas = 2000
	labels := map[string]string{"app": "rollout"}
	object := &appsv1.Deployment{
		Name: "rollout",
		Spec: appsv1.DeploymentSpec{
			Replicas: ptr.To[int32](replicas), Selector: &metav1.LabelSelector{MatchLabels: labels},
			Template: corev1.PodTemplateSpec{ObjectMeta: metav1.ObjectMeta{Labels: labels}, Spec: pod("").Spec},
		},
	}
	u, err := b.place(ctx, 1, replicas, func(namespace string) error {
		return b.untilBound(ctx, namespace, replicas, func(ctx context.Context) error {
			_, err := b.client.AppsV1().Deployments(namespace).Create(ctx, object, metav1.CreateOptions{})
			return err
		})
	})
	return u.placements("", replicas), err
}

// place measures bind in a new namespace or, for Nomad, the placement of jobs with count allocations each.
func (b *bed) place(ctx context.Context, jobs, count int, bind func(namespace string) error) (usage, error) {
	b.progress("placing pods")
	if err := b.quiesce(ctx); err != nil {
		return usage{}, err
	}
	if b.system == report.Nomad {
		return b.observe(ctx, "", func() error { return b.plane.PlaceNomadJobs(ctx, b.newName(), concurrency, jobs, count) })
	}
	namespace, err := b.namespace(ctx)
	if err != nil {
		return usage{}, err
	}
	return b.observe(ctx, "", func() error { return bind(namespace) })
}

func (u usage) placements(suffix string, pods int) []Figure {
	return []Figure{{suffix, "pods/s", float64(pods) / u.elapsed.Seconds()}, {suffix + "/cpu", "µs", microsEach(u.servers, pods)}}
}

// bind creates pods in an empty namespace, and waits until all are bound.
func (b *bed) bind(ctx context.Context, namespace string, pods int) error {
	return b.untilBound(ctx, namespace, pods, func(ctx context.Context) error {
		return b.createPods(ctx, namespace, pods, corev1.DefaultSchedulerName)
	})
}

func (b *bed) createPods(ctx context.Context, namespace string, pods int, scheduler string) error {
	return load.Each(ctx, concurrency, pods, func(ctx context.Context, i int) error {
		p := pod(podName(i))
		p.Spec.SchedulerName = scheduler
		_, err := b.client.CoreV1().Pods(namespace).Create(ctx, p, metav1.CreateOptions{})
		return err
	})
}

// untilBound calls create, and waits until a number of pods in the namespace have a node.
func (b *bed) untilBound(ctx context.Context, namespace string, pods int, create func(context.Context) error) error {
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return create(ctx) })
	group.Go(func() error {
		bound := map[string]bool{}
		err := load.Watch(ctx, b.client.CoreV1().Pods(namespace).Watch, func(p *corev1.Pod) bool {
			if p.Spec.NodeName != "" {
				bound[p.Name] = true
			}
			return len(bound) == pods
		})
		if err != nil {
			return fmt.Errorf("%d of %d pods are bound: %w", len(bound), pods, err)
		}
		return nil
	})
	return group.Wait()
}
