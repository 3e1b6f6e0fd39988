package api

import (
	"context"
	"errors"
	"fmt"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/client-go/kubernetes"

	"github.com/musterhq/muster/integration/bench/fleet"
	"github.com/musterhq/muster/integration/bench/load"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/kubeconfig"
)

// daemons measures how soon a DaemonSet has a pod on each of so many nodes, and how soon
// all of them are replaced at once.
func daemons(nodes int) Case {
	return Case{Name: fmt.Sprintf("daemonset/nodes=%d", nodes), shape: shape{simulated: nodes}, alone: true, measure: withPods(
		func(ctx context.Context, b *bed, client kubernetes.Interface) ([]Figure, error) {
			return b.replaceAll(ctx, client, nodes)
		})}
}

// withPods measures while the simulated nodes report their pods as running.
func withPods(then func(ctx context.Context, b *bed, client kubernetes.Interface) ([]Figure, error)) measure {
	return func(ctx context.Context, b *bed) ([]Figure, error) {
		config, err := kubeconfig.Load(b.kubeconfig)
		if err != nil {
			return nil, err
		}
		agents, err := sdk.Dial(config)
		if err != nil {
			return nil, err
		}
		defer func() { _ = agents.Close() }()
		running, stop := context.WithCancel(ctx)
		stopped := make(chan error, 1)
		go func() { stopped <- fleet.RunPods(running, agents) }()
		figures, err := then(ctx, b, b.client)
		stop()
		return figures, errors.Join(err, <-stopped)
	}
}

func (b *bed) replaceAll(ctx context.Context, client kubernetes.Interface, nodes int) ([]Figure, error) {
	namespace, err := b.namespace(ctx)
	if err != nil {
		return nil, err
	}
	labels := map[string]string{"app": "daemon"}
	spec := pod("").Spec
	sets := client.AppsV1().DaemonSets(namespace)
	begin := time.Now()
	if _, err := sets.Create(ctx, &appsv1.DaemonSet{
		Name: "daemon",
		Spec: appsv1.DaemonSetSpec{
			Selector: &metav1.LabelSelector{MatchLabels: labels}, Template: corev1.PodTemplateSpec{ObjectMeta: metav1.ObjectMeta{Labels: labels}, Spec: spec},
			UpdateStrategy: appsv1.DaemonSetUpdateStrategy{Type: appsv1.RollingUpdateDaemonSetStrategyType,
				RollingUpdate: &appsv1.RollingUpdateDaemonSet{MaxUnavailable: new(intstr.FromString("100%"))}},
		},
	}, metav1.CreateOptions{}); err != nil {
		return nil, err
	}
	if err := untilRolledOut(ctx, client, namespace, nodes); err != nil {
		return nil, err
	}
	created, used := time.Since(begin), b.used()
	begin = time.Now()
	patch := []byte(`{"spec":{"template":{"metadata":{"annotations":{"round":"2"}}}}}`)
	if _, err := sets.Patch(ctx, "daemon", types.StrategicMergePatchType, patch, metav1.PatchOptions{}); err != nil {
		return nil, err
	}
	err = untilRolledOut(ctx, client, namespace, nodes)
	return []Figure{
		{Suffix: "/create", Unit: "s", Value: created.Seconds()},
		{Suffix: "/replace", Unit: "s", Value: time.Since(begin).Seconds()},
		{Suffix: "/replace/cpu", Unit: "µs", Value: float64((b.used() - used).Microseconds()) / float64(nodes)},
	}, err
}

// untilRolledOut waits as kubectl rollout status does.
func untilRolledOut(ctx context.Context, client kubernetes.Interface, namespace string, nodes int) error {
	return load.Watch(ctx, client.AppsV1().DaemonSets(namespace).Watch, func(set *appsv1.DaemonSet) bool {
		s := set.Status
		return s.ObservedGeneration == set.Generation && int(s.UpdatedNumberScheduled) == nodes && int(s.NumberAvailable) == nodes
	})
}
