//go:build long

package dashboard_test

import (
	"context"
	"fmt"
	"net/netip"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/time/rate"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/musterhq/muster/integration/bench/fleet"
	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/kubeconfig"
)

func must[T any](value T, err error) func(testing.TB) T {
	return func(t testing.TB) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return value
	}
}

var (
	teams    = []string{"accounts", "analytics", "media", "search", "shipping"}
	services = []string{"api", "cache", "indexer", "notifier", "scheduler", "worker"}
)

// simulate adds simulated nodes, and Deployments with that many pods in total. The nodes fail when the test ends.
func (b *browser) simulate(t testing.TB, nodes, pods int) *sdk.Client {
	t.Helper()
	rest := must(clientcmd.BuildConfigFromFlags("", b.cluster.Kubeconfig()))(t)
	rest.QPS = -1
	clientset := must(kubernetes.NewForConfig(rest))(t)
	client := must(sdk.Dial(must(kubeconfig.Load(b.cluster.Kubeconfig()))(t)))(t)

	gateway := netip.MustParseAddr(b.address).As4()
	gateway[3] = 1 // This machine, as the servers see it.
	agents := must(fleet.Start(t.Context(), clientset, b.cluster.Token(t, "--role", "node"), netip.AddrFrom4(gateway), nodes))(t)
	var running errgroup.Group
	running.Go(func() error { return fleet.RunPods(t.Context(), client) })
	t.Cleanup(func() { _, _, _ = running.Wait(), agents.Stop(), client.Close() })

	for _, team := range teams {
		must(sdk.Create(t.Context(), client, &corev1.Namespace{Name: team}))(t)
		for i, name := range services {
			share := (i + 1) * pods / len(teams) / 21 // The shares 1 to 6 add up to 21.
			must(sdk.Create(t.Context(), client, deployment(team, name, int32(share)+1)))(t)
		}
	}
	for _, team := range teams {
		must(b.cluster.Kubectl(t.Context(), harness.OwnKubectl(), "", "rollout", "status", "deployment", "-n", team, "--timeout=5m"))(t)
	}
	return client
}

func deployment(namespace, name string, replicas int32) *appsv1.Deployment {
	labels := map[string]string{"app": name}
	requests := corev1.ResourceList{corev1.ResourceCPU: resource.MustParse("250m"), corev1.ResourceMemory: resource.MustParse("2Gi")}
	simulated := corev1.NodeSelectorTerm{MatchExpressions: []corev1.NodeSelectorRequirement{{Key: corev1.LabelTopologyZone, Operator: corev1.NodeSelectorOpExists}}}
	return &appsv1.Deployment{
		Namespace: namespace, Name: name,
		Spec: appsv1.DeploymentSpec{Replicas: &replicas, Selector: &metav1.LabelSelector{MatchLabels: labels}, Template: corev1.PodTemplateSpec{
			ObjectMeta: metav1.ObjectMeta{Labels: labels},
			Spec: corev1.PodSpec{
				Containers: []corev1.Container{{Name: name, Image: fmt.Sprintf("shop.example/%s-%s:1.4", namespace, name), Resources: corev1.ResourceRequirements{Requests: requests}}},
				Affinity: &corev1.Affinity{NodeAffinity: &corev1.NodeAffinity{
					RequiredDuringSchedulingIgnoredDuringExecution: &corev1.NodeSelector{NodeSelectorTerms: []corev1.NodeSelectorTerm{simulated}},
				}},
			},
		}},
	}
}

// churn changes the status of 1,000 pods a second until ctx ends, and returns the rate that it achieved. Each change
// counts a restart, and alternates the pod between ready and unready.
func churn(ctx context.Context, client *sdk.Client) (float64, error) {
	var pods []*corev1.Pod
	for pod, err := range sdk.All[*corev1.Pod](ctx, client, sdk.ListOptions{}) {
		if err != nil {
			return 0, err
		}
		pods = append(pods, pod)
	}
	const batch, writers = 20, 8
	var next, done atomic.Int64
	var group errgroup.Group
	limiter, start := rate.NewLimiter(1000, 10*batch), time.Now()
	for range writers {
		group.Go(func() error {
			for limiter.WaitN(ctx, batch) == nil {
				var ops []sdk.Operation
				for range batch {
					n := next.Add(1)
					// The stride spreads the changes over the list.
					pod := pods[int(n*7919)%len(pods)].DeepCopy()
					status := corev1.ContainerStatus{Name: pod.Spec.Containers[0].Name, RestartCount: int32(n), Ready: int(n)/len(pods)%2 == 1}
					status.State.Running = &corev1.ContainerStateRunning{StartedAt: metav1.Now()}
					pod.ResourceVersion, pod.Status.ContainerStatuses = "", []corev1.ContainerStatus{status}
					pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionFalse, LastTransitionTime: metav1.Now()}}
					if status.Ready {
						pod.Status.Conditions[0].Status = corev1.ConditionTrue
					}
					ops = append(ops, sdk.UpdateStatusOp(pod))
				}
				if _, err := client.Transact(ctx, ops...); err != nil && ctx.Err() == nil {
					return err
				}
				done.Add(batch)
			}
			return nil
		})
	}
	err := group.Wait()
	return float64(done.Load()) / time.Since(start).Seconds(), err
}

// BenchmarkDashboard prints the measurements of dashboard/e2e/benchmark.spec.ts for 20,000 pods on 200 nodes.
func BenchmarkDashboard(t *testing.B) {
	b := newBrowser(t, 1, 0)
	client := b.simulate(t, 200, 20_000)
	b.test(t, "--grep", "@benchmark")

	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var changes errgroup.Group
	changes.Go(func() error {
		achieved, err := churn(ctx, client)
		t.ReportMetric(achieved, "changes/s")
		return err
	})
	b.test(t, "--grep", "@churn")
	stop()
	if err := changes.Wait(); err != nil {
		t.Fatal(err)
	}
}
