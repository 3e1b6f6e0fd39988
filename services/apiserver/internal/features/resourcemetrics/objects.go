package resourcemetrics

import (
	"context"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	metricsv1beta1 "k8s.io/metrics/pkg/apis/metrics/v1beta1"

	"github.com/musterhq/muster/internal/model/nodestate"
	"github.com/musterhq/muster/internal/model/podsleep"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

// Nodes is an objects.Measurer: NodeMetrics of the selected nodes.
func (m *Meter) Nodes(ctx context.Context, _ objects.Target, labelSelector, fieldSelector string) ([]registry.Object, error) {
	stored, err := m.list(ctx, "Node", "", labelSelector, fieldSelector)
	if err != nil {
		return nil, err
	}
	nodes, names := make([]*metav1.ObjectMeta, 0, len(stored)), make([]string, 0, len(stored))
	for _, s := range stored {
		meta, err := s.Meta()
		if err != nil {
			return nil, err
		}
		nodes, names = append(nodes, meta), append(names, meta.Name)
	}
	spans, err := m.measure(ctx, names)
	if err != nil {
		return nil, err
	}
	var out []registry.Object
	for _, n := range nodes {
		s, known := spans[n.Name]
		if !known {
			continue
		}
		if r, ok := rateOf(s.from.node, s.to.node); ok {
			out = append(out, &metricsv1beta1.NodeMetrics{
				ObjectMeta: measured(n), Timestamp: metav1.NewTime(r.at), Window: metav1.Duration{Duration: r.window}, Usage: r.list(),
			})
		}
	}
	return out, nil
}

// pod is the part of a Pod that is needed to measure it.
type pod struct {
	meta metav1.ObjectMeta
	node string
	// sleeping has the containers of a sleeping pod, and is nil otherwise.
	sleeping []string
}

// containers returns the names and usage of the pod's containers. Those of a sleeping pod use nothing. Without
// these zeros, kubectl top would fail in a namespace whose pods all sleep.
func (p pod) containers(s span) ([]string, []rate) {
	if p.sleeping != nil {
		return p.sleeping, slices.Repeat([]rate{{at: time.Now(), window: time.Second}}, len(p.sleeping))
	}
	return s.containers(string(p.meta.UID))
}

func sleepingContainers(p *corev1.Pod) (names []string) {
	if podsleep.Sleeping(p) {
		for _, c := range slices.Concat(p.Status.InitContainerStatuses, p.Status.ContainerStatuses) {
			if c.State.Waiting != nil {
				names = append(names, c.Name)
			}
		}
	}
	return names
}

// Pods is an objects.Measurer: PodMetrics of the selected pods that run.
func (m *Meter) Pods(ctx context.Context, t objects.Target, labelSelector, fieldSelector string) ([]registry.Object, error) {
	pods, err := m.running(ctx, t.Namespace, labelSelector, fieldSelector)
	if err != nil {
		return nil, err
	}
	var names []string
	for _, p := range pods {
		names = append(names, p.node)
	}
	slices.Sort(names)
	spans, err := m.measure(ctx, slices.Compact(names))
	if err != nil {
		return nil, err
	}
	var out []registry.Object
	for _, p := range pods {
		names, rates := p.containers(spans[p.node])
		if len(rates) == 0 {
			continue
		}
		obj := &metricsv1beta1.PodMetrics{
			ObjectMeta: measured(&p.meta), Timestamp: metav1.NewTime(rates[0].at), Window: metav1.Duration{Duration: rates[0].window},
		}
		for i, r := range rates {
			if r.window < obj.Window.Duration { // The pod's window is that of its newest container.
				obj.Timestamp, obj.Window = metav1.NewTime(r.at), metav1.Duration{Duration: r.window}
			}
			obj.Containers = append(obj.Containers, metricsv1beta1.ContainerMetrics{Name: names[i], Usage: r.list()})
		}
		out = append(out, obj)
	}
	return out, nil
}

func (m *Meter) running(ctx context.Context, namespace, labelSelector, fieldSelector string) ([]pod, error) {
	stored, err := m.list(ctx, "Pod", namespace, labelSelector, fieldSelector)
	if err != nil {
		return nil, err
	}
	var pods []pod
	for _, s := range stored {
		obj, err := s.Decode()
		if err != nil {
			return nil, err
		}
		p := obj.(*corev1.Pod)
		if p.Spec.NodeName != "" && !podstate.Terminal(p) {
			pods = append(pods, pod{p.ObjectMeta, p.Spec.NodeName, sleepingContainers(p)})
		}
	}
	return pods, nil
}

// ready returns which of the named nodes are Ready. A node that cannot be read counts as not Ready.
func (m *Meter) ready(ctx context.Context, names map[string]bool) map[string]bool {
	if len(names) == 0 {
		return nil
	}
	stored, err := m.list(ctx, "Node", "", "", "")
	if err != nil {
		return nil
	}
	out := map[string]bool{}
	for _, s := range stored {
		if meta, err := s.Meta(); err != nil || !names[meta.Name] {
			continue
		}
		if obj, err := s.Decode(); err == nil {
			out[obj.GetName()] = nodestate.Ready(obj.(*corev1.Node))
		}
	}
	return out
}

func (m *Meter) list(ctx context.Context, kind, namespace, labelSelector, fieldSelector string) ([]objects.Stored, error) {
	k, ok := m.objects.Kinds().ByKind(corev1.SchemeGroupVersion.WithKind(kind))
	if !ok {
		return nil, fmt.Errorf("measure: there is no kind %s", kind)
	}
	return m.objects.ReadList(ctx, objects.Target{Kind: k, Namespace: namespace}, labelSelector, fieldSelector)
}

// measured returns the metadata of an object's metrics, as metrics-server sets it.
func measured(of *metav1.ObjectMeta) metav1.ObjectMeta {
	return metav1.ObjectMeta{Name: of.Name, Namespace: of.Namespace, Labels: of.Labels, CreationTimestamp: metav1.NewTime(time.Now())}
}

func (r rate) list() corev1.ResourceList {
	return corev1.ResourceList{
		corev1.ResourceCPU:    *resource.NewScaledQuantity(r.cpu, resource.Nano),
		corev1.ResourceMemory: *resource.NewQuantity(int64(r.memory), resource.BinarySI),
	}
}
