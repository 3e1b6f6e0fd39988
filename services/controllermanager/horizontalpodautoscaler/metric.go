package horizontalpodautoscaler

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	autoscalingv2 "k8s.io/api/autoscaling/v2"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/musterhq/muster/internal/bounded"
	"github.com/musterhq/muster/internal/model/podstate"
)

// proposal is the replica count for one metric.
type proposal struct {
	replicas int32
	metric   string // its description
	status   autoscalingv2.MetricStatus
	// multiplies is true if replicas is a multiple of the ready pods, although the metric does not come from them.
	multiplies bool
}

// byMetrics returns the highest proposal of all metrics. It fails if every metric fails, or if some fail and
// the rest propose scaling down, which could be wrong.
func (d *decision) byMetrics() (replicas int32, metric string, statuses []autoscalingv2.MetricStatus, err error) {
	if err := d.selects(); err != nil {
		return 0, "", nil, err
	}
	statuses = make([]autoscalingv2.MetricStatus, len(d.spec.Metrics))
	var failures []error
	var failed string // the reason of the first failure
	for i := range d.spec.Metrics {
		p, reason, err := d.propose(i)
		if err != nil {
			if len(failures) == 0 {
				failed = reason
			}
			d.metricFailed(reason, errors.Unwrap(err))
			failures = append(failures, err)
			continue
		}
		if !measuresCPU(&d.spec.Metrics[i]) {
			d.nonCPUReplicas = max(d.nonCPUReplicas, p.replicas)
		}
		statuses[i] = p.status
		if metric == "" || p.replicas > replicas {
			replicas, metric = p.replicas, p.metric
		}
	}
	if len(failures) == len(d.spec.Metrics) || (len(failures) > 0 && replicas < d.current) {
		d.set(autoscalingv2.ScalingActive, false, failed, "the HPA was unable to compute the replica count: %v", errors.Unwrap(failures[0]))
		return 0, "", statuses, fmt.Errorf("invalid metrics (%d invalid out of %d), first error is: %w", len(failures), len(d.spec.Metrics), failures[0])
	}
	d.set(autoscalingv2.ScalingActive, true, "ValidMetricFound", "the HPA was able to successfully calculate a replica count from %s", metric)
	return replicas, metric, statuses, nil
}

func measuresCPU(m *autoscalingv2.MetricSpec) bool {
	return (m.Resource != nil && m.Resource.Name == corev1.ResourceCPU) ||
		(m.ContainerResource != nil && m.ContainerResource.Name == corev1.ResourceCPU)
}

// selects finds the target's active pods, and fails if another autoscaler selects any of them.
func (d *decision) selects() (err error) {
	refuse := func(event, reason, message, condition string) error {
		d.event(corev1.EventTypeWarning, event, message)
		d.set(autoscalingv2.ScalingActive, false, reason, "%s", condition)
		return errors.New(message)
	}
	if d.Scale.Status.Selector == "" {
		return refuse("SelectorRequired", "InvalidSelector", "selector is required", "the HPA target's scale is missing a selector")
	}
	if d.selector, err = bounded.LabelSelector(d.Scale.Status.Selector); err != nil {
		message := fmt.Sprintf("couldn't convert selector into a corresponding internal selector object: %v", err)
		return refuse("InvalidSelector", "InvalidSelector", message, message)
	}
	d.Pods = slices.DeleteFunc(slices.Clone(d.Pods), func(p *corev1.Pod) bool {
		return !podstate.Active(p) || !d.selector.Matches(labels.Set(p.Labels))
	})
	// Sort, so that messages always name the same pod.
	slices.SortFunc(d.Pods, func(a, b *corev1.Pod) int { return strings.Compare(a.Name, b.Name) })
	for _, name := range slices.Sorted(maps.Keys(d.Others)) {
		if !slices.ContainsFunc(d.Pods, func(p *corev1.Pod) bool { return d.Others[name].Matches(labels.Set(p.Labels)) }) {
			continue
		}
		conflicting := []string{d.Autoscaler.Namespace + "/" + d.Autoscaler.Name, d.Autoscaler.Namespace + "/" + name}
		slices.Sort(conflicting)
		message := fmt.Sprintf("pods by selector %v are controlled by more than one HPA (e.g. [%s])", d.Scale.Status.Selector, strings.Join(conflicting, " "))
		return refuse("AmbiguousSelector", "AmbiguousSelector", message, message)
	}
	return nil
}

// propose evaluates one metric. On failure, it returns the condition's reason, and an error that wraps the
// condition's message.
func (d *decision) propose(index int) (p proposal, reason string, err error) {
	m := &d.spec.Metrics[index]
	switch m.Type {
	case autoscalingv2.ResourceMetricSourceType:
		p, current, err := d.byResource(m.Resource.Name, "", m.Resource.Target)
		if err != nil {
			return p, "FailedGetResourceMetric", fmt.Errorf("failed to get %s resource metric value: %w", m.Resource.Name, err)
		}
		p.status = autoscalingv2.MetricStatus{Type: m.Type, Resource: &autoscalingv2.ResourceMetricStatus{Name: m.Resource.Name, Current: current}}
		return p, "", nil
	case autoscalingv2.ContainerResourceMetricSourceType:
		c := m.ContainerResource
		p, current, err := d.byResource(c.Name, c.Container, c.Target)
		if err != nil {
			return p, "FailedGetContainerResourceMetric", fmt.Errorf("failed to get %s container metric value: %w", c.Container, err)
		}
		p.status = autoscalingv2.MetricStatus{Type: m.Type, ContainerResource: &autoscalingv2.ContainerResourceMetricStatus{
			Name: c.Name, Container: c.Container, Current: current,
		}}
		return p, "", nil
	case autoscalingv2.PodsMetricSourceType, autoscalingv2.ObjectMetricSourceType, autoscalingv2.ExternalMetricSourceType:
		if p, err = d.byCustom(index); err != nil {
			return p, "FailedGet" + string(m.Type) + "Metric", fmt.Errorf("failed to get %s metric value: %w", strings.ToLower(string(m.Type)), err)
		}
		return p, "", nil
	}
	return p, "InvalidMetricSourceType", fmt.Errorf("invalid metric: %w", fmt.Errorf("unknown metric source type %q", m.Type))
}

// byResource compares the usage of the pods, or of one named container, with the target.
func (d *decision) byResource(name corev1.ResourceName, container string, target autoscalingv2.MetricTarget) (p proposal, now autoscalingv2.MetricValueStatus, err error) {
	c := replicaCalculator{decision: d, resource: name, container: container, tolerance: d.tolerance()}
	quantity := func(milli int64) *resource.Quantity {
		format := resource.DecimalSI
		if name == corev1.ResourceMemory {
			format = resource.BinarySI
		}
		return resource.NewMilliQuantity(milli, format)
	}
	if target.AverageValue != nil {
		c.value = target.AverageValue.MilliValue()
		if p.replicas, err = c.replicas(); err != nil {
			return p, now, fmt.Errorf("failed to get %s usage: %w", name, err)
		}
		p.metric, now.AverageValue = fmt.Sprintf("%s resource", name), quantity(c.average)
		return p, now, nil
	}
	if target.AverageUtilization == nil {
		return p, now, errors.New("invalid resource metric source: neither an average utilization target nor an average value (usage) target was set")
	}
	c.percent = *target.AverageUtilization
	if p.replicas, err = c.replicas(); err != nil {
		return p, now, fmt.Errorf("failed to get %s utilization: %w", name, err)
	}
	p.metric = fmt.Sprintf("%s resource utilization (percentage of request)", name)
	if container != "" {
		p.metric = fmt.Sprintf("%s container resource utilization (percentage of request)", name)
	}
	now.AverageUtilization, now.AverageValue = &c.utilization, quantity(c.average)
	return p, now, nil
}
