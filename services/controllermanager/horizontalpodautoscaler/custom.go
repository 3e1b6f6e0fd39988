package horizontalpodautoscaler

import (
	"errors"
	"fmt"
	"math"
	"time"

	autoscalingv2 "k8s.io/api/autoscaling/v2"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/musterhq/muster/internal/model/podstate"
)

// holdPeriod is Kubernetes' sync period.
const holdPeriod = 15 * time.Second

// Reading is a response of the custom or external metrics API.
type Reading struct {
	Values []Value
	// Missing, if not empty, says why some values are unknown.
	Missing string
	// Adapter is true if an installed adapter was queried, even if it failed.
	Adapter bool
}

// Value is the value of one object or series, in milli-units.
type Value struct {
	Object string
	Milli  int64
	// Window is the period over which a rate was measured, or 0.
	Window time.Duration
}

// held is the result for a metric, which later decisions reuse until it expires. Reusing the value instead
// would compound: the same ratio would be applied to each new replica count.
type held struct {
	proposal
	err        error
	generation int64
	until      time.Time
}

// byCustom evaluates a Pods, Object or External metric. Adapters are queried only once per holdPeriod. A Value
// target multiplies the replicas at every evaluation, so it also acts only that often.
func (d *decision) byCustom(index int) (proposal, error) {
	if h := d.plan.History.held[index]; h.generation == d.Autoscaler.Generation && d.Now.Before(h.until) {
		return h.proposal, h.err
	}
	m := &d.spec.Metrics[index]
	reading, err := d.Read(m, d.selector)
	var p proposal
	switch m.Type {
	case autoscalingv2.PodsMetricSourceType:
		p, err = d.byPods(m.Pods, reading, err)
	case autoscalingv2.ObjectMetricSourceType:
		p, err = d.byObject(m.Object, reading, err)
	default:
		p, err = d.byExternal(m.External, reading, err)
	}
	if reading.Adapter || (err == nil && p.multiplies && p.replicas != d.current) {
		if d.plan.History.held == nil {
			d.plan.History.held = map[int]held{}
		}
		d.plan.History.held[index] = held{p, err, d.Autoscaler.Generation, d.Now.Add(holdPeriod)}
	}
	return p, err
}

func (d *decision) byPods(m *autoscalingv2.PodsMetricSource, r Reading, err error) (p proposal, _ error) {
	if err != nil {
		return p, fmt.Errorf("unable to get metric %s: %w", m.Metric.Name, err)
	}
	used := make(map[string]sample, len(r.Values))
	c := replicaCalculator{decision: d, tolerance: d.tolerance(), value: m.Target.AverageValue.MilliValue()}
	for _, v := range r.Values {
		used[v.Object] = sample{min(max(v.Milli, 0), math.MaxInt64/int64(len(d.Pods)+1)), d.Now, v.Window} // The sum must not overflow.
		c.rate = c.rate || (v.Window > 0 && !r.Adapter)
	}
	if p.replicas, err = c.replicasFor(used); err != nil {
		return p, err
	}
	if r.Missing != "" && p.replicas < d.current {
		return p, incomplete(r)
	}
	p.metric = "pods metric " + m.Metric.Name
	p.status = autoscalingv2.MetricStatus{Type: autoscalingv2.PodsMetricSourceType, Pods: &autoscalingv2.PodsMetricStatus{
		Metric: m.Metric, Current: autoscalingv2.MetricValueStatus{AverageValue: resource.NewMilliQuantity(c.average, resource.DecimalSI)},
	}}
	return p, nil
}

func (d *decision) byObject(m *autoscalingv2.ObjectMetricSource, r Reading, err error) (proposal, error) {
	if err != nil {
		return proposal{}, fmt.Errorf("unable to get metric %s on %s %s/%s: %w", m.Metric.Name, m.DescribedObject.Kind, d.Autoscaler.Namespace, m.DescribedObject.Name, err)
	}
	var target autoscalingv2.MetricTarget
	switch {
	case m.Target.Type == autoscalingv2.ValueMetricType && m.Target.Value != nil:
		target.Value = m.Target.Value
	case m.Target.Type == autoscalingv2.AverageValueMetricType && m.Target.AverageValue != nil:
		target.AverageValue = m.Target.AverageValue
	default:
		return proposal{}, errors.New("invalid object metric source: neither a value target nor an average value target was set")
	}
	p, current, err := d.byTotal(target, r)
	p.metric = fmt.Sprintf("%s metric %s", m.DescribedObject.Kind, m.Metric.Name)
	p.status = autoscalingv2.MetricStatus{Type: autoscalingv2.ObjectMetricSourceType, Object: &autoscalingv2.ObjectMetricStatus{
		Metric: m.Metric, DescribedObject: m.DescribedObject, Current: current,
	}}
	return p, err
}

func (d *decision) byExternal(m *autoscalingv2.ExternalMetricSource, r Reading, err error) (proposal, error) {
	if err != nil {
		return proposal{}, fmt.Errorf("unable to get external metric %s/%s/%+v: %w", d.Autoscaler.Namespace, m.Metric.Name, m.Metric.Selector, err)
	}
	p, current, err := d.byTotal(m.Target, r)
	p.metric = fmt.Sprintf("external metric %s(%+v)", m.Metric.Name, m.Metric.Selector)
	p.status = autoscalingv2.MetricStatus{Type: autoscalingv2.ExternalMetricSourceType, External: &autoscalingv2.ExternalMetricStatus{
		Metric: m.Metric, Current: current,
	}}
	return p, err
}

// byTotal compares the sum of a reading with a target for the whole workload or for each pod.
func (d *decision) byTotal(target autoscalingv2.MetricTarget, r Reading) (p proposal, now autoscalingv2.MetricValueStatus, err error) {
	var total float64
	for _, v := range r.Values {
		total += float64(v.Milli)
	}
	quantity := func(milli float64) *resource.Quantity {
		const limit = 1 << 62
		return resource.NewMilliQuantity(int64(max(min(math.Ceil(milli), limit), -limit)), resource.DecimalSI)
	}
	if target.AverageValue != nil {
		// Kubernetes compares with status.replicas, which includes surge pods and lags behind a scale-up.
		needed := max(total, 0) / float64(target.AverageValue.MilliValue())
		p.replicas = whole(needed)
		if d.current > 0 && d.tolerance().covers(needed/float64(d.current)) {
			p.replicas = d.current
		}
		now.AverageValue = quantity(total / float64(max(d.Scale.Status.Replicas, 1)))
	} else {
		if p.replicas, err = d.byRatio(max(total, 0) / float64(target.Value.MilliValue())); err != nil {
			return p, now, err
		}
		p.multiplies, now.Value = true, quantity(total)
	}
	if r.Missing != "" && p.replicas <= d.current {
		return p, now, incomplete(r)
	}
	return p, now, nil
}

func incomplete(r Reading) error {
	return fmt.Errorf("the metric is incomplete, so it can only add replicas: %s", r.Missing)
}

// byRatio multiplies the ready pods by the ratio of a value to its target. Unlike in Kubernetes, the result
// never moves against the ratio: pods that are still starting must not be removed while the value is too high.
func (d *decision) byRatio(ratio float64) (int32, error) {
	if d.current == 0 {
		return whole(ratio), nil
	}
	if len(d.Pods) == 0 && !d.tolerance().covers(ratio) {
		return 0, errors.New("unable to calculate ready pods: no pods returned by selector while calculating replica count")
	}
	ready := podstate.Count(d.Pods, func(pod *corev1.Pod) bool { return pod.Status.Phase == corev1.PodRunning && podstate.Serving(pod) })
	c := replicaCalculator{decision: d, tolerance: d.tolerance()}
	// Without a ready pod, only a value of zero scales to zero.
	return c.change(ratio, max(ready, 1)), nil
}

// MetricReader returns the current values of a Pods, Object or External metric. pods is the target's selector.
type MetricReader func(m *autoscalingv2.MetricSpec, pods labels.Selector) (Reading, error)
