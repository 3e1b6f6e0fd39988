//go:build long

package podstart_test

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/watch"
	applycorev1 "k8s.io/client-go/applyconfigurations/core/v1"
	typedcorev1 "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/musterhq/muster/integration/framework/harness"
)

// pods starts default pods: they are scheduled, and have an IP address, a service account token and a log.
type pods struct {
	client typedcorev1.PodInterface
	events <-chan watch.Event
}

func newPods(b *testing.B, c *harness.Cluster) pods {
	config, err := clientcmd.BuildConfigFromFlags("", c.Kubeconfig())
	harness.Must(b, err)
	config.QPS = -1
	client := typedcorev1.NewForConfigOrDie(config).Pods(metav1.NamespaceDefault)
	watcher, err := client.Watch(b.Context(), metav1.ListOptions{})
	harness.Must(b, err)
	b.Cleanup(watcher.Stop)
	return pods{client, watcher.ResultChan()}
}

func (p pods) start(b *testing.B, n int) {
	concurrently(b, n, func(name string) error {
		container := applycorev1.Container().WithName("main").WithImage(image).WithImagePullPolicy(corev1.PullIfNotPresent)
		pod := applycorev1.Pod(name, metav1.NamespaceDefault).WithSpec(applycorev1.PodSpec().WithContainers(container))
		_, err := p.client.Apply(b.Context(), pod, metav1.ApplyOptions{FieldManager: "benchmark"})
		return err
	})
	p.await(b, n, func(_ watch.EventType, pod *corev1.Pod) bool {
		return pod.Status.Phase == corev1.PodRunning && pod.Status.ContainerStatuses[0].State.Running != nil
	})
}

func (p pods) remove(b *testing.B, n int) {
	// A container that has only just started may not handle SIGTERM yet.
	harness.Must(b, p.client.DeleteCollection(b.Context(), *metav1.NewDeleteOptions(1), metav1.ListOptions{}))
	p.await(b, n, func(event watch.EventType, _ *corev1.Pod) bool { return event == watch.Deleted })
}

// await reads events until n pods have matched.
func (p pods) await(b *testing.B, n int, matches func(watch.EventType, *corev1.Pod) bool) {
	for matched := map[string]bool{}; len(matched) < n; {
		event := <-p.events
		pod, ok := event.Object.(*corev1.Pod)
		if !ok {
			b.Fatalf("the watch ended: %v", event.Object)
		}
		if matches(event.Type, pod) {
			matched[pod.Name] = true
		}
	}
}
