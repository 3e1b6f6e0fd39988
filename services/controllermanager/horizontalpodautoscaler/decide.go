// Package horizontalpodautoscaler implements the HorizontalPodAutoscaler controller, which scales workloads
// by resource usage and by custom and external metrics. Decide is pure; the Controller applies its plans.
// Reasons, messages and arithmetic follow Kubernetes.
package horizontalpodautoscaler

import (
	"errors"
	"fmt"
	"slices"
	"time"

	autoscalingv1 "k8s.io/api/autoscaling/v1"
	autoscalingv2 "k8s.io/api/autoscaling/v2"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	metricsv1beta1 "k8s.io/metrics/pkg/apis/metrics/v1beta1"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/finding"
)

// Observed is the input of Decide, which does not modify it.
type Observed struct {
	Autoscaler *autoscalingv2.HorizontalPodAutoscaler
	// Scale is the target's scale, unless ScaleErr is set.
	Scale    *autoscalingv1.Scale
	ScaleErr error
	// Pods are the candidates to which the target's selector is applied.
	Pods []*corev1.Pod
	// Others are the selectors of other autoscalers that may count the same pods, by their names.
	Others map[string]labels.Selector
	// Usage returns the metrics of the selected pods. It is called lazily, and at most once.
	Usage func(labels.Selector) ([]*metricsv1beta1.PodMetrics, error)
	// Read is called at most once for each Pods, Object or External metric.
	Read MetricReader
	// History is the result of the previous decision.
	History History
	Now     time.Time
}

// Event is an event to record on the autoscaler.
type Event struct {
	Type, Reason, Message string
	// Findings has the cause of a metric that cannot be read.
	Findings []finding.Finding
}

// Plan lists the changes to apply.
type Plan struct {
	// Replicas is the target's new scale, or nil.
	Replicas *int32
	// Before, if not nil, is a status to write before scaling. A target at zero replicas whose autoscaler lacks
	// the condition ScaledToZero would never be scaled up again.
	Before *autoscalingv2.HorizontalPodAutoscalerStatus
	// Status and Events are recorded after scaling.
	Status autoscalingv2.HorizontalPodAutoscalerStatus
	Events []Event
	// History is passed to the next decision.
	History History
	// Failed is the plan if the target could not be scaled.
	Failed func(error) Plan
}

// decision is the working state of Decide.
type decision struct {
	Observed
	spec     *autoscalingv2.HorizontalPodAutoscalerSpec
	min      int32
	current  int32
	selector labels.Selector
	plan     Plan
	// nonCPUReplicas is the recommendation of the metrics other than CPU.
	nonCPUReplicas int32
	// used caches the result of Usage.
	used    []*metricsv1beta1.PodMetrics
	usedErr error
	asked   bool
}

// Decide plans what an autoscaler does now.
func Decide(o Observed) Plan {
	hpa := o.Autoscaler
	d := &decision{Observed: o, spec: &hpa.Spec, min: ptr.Deref(hpa.Spec.MinReplicas, 1)}
	d.plan.Status, d.plan.History = *hpa.Status.DeepCopy(), o.History.after(o.Now)
	if o.ScaleErr != nil {
		d.event(corev1.EventTypeWarning, "FailedGetScale", o.ScaleErr.Error())
		d.set(autoscalingv2.AbleToScale, false, "FailedGetScale", "the HPA controller was unable to get the target's current scale: %v", o.ScaleErr)
		return d.plan
	}
	d.current = o.Scale.Spec.Replicas
	d.set(autoscalingv2.AbleToScale, true, "SucceededGetScale", "the HPA controller was able to get the target's current scale")
	if d.plan.History.Recommendations == nil { // The previous leader's recommendations are unknown.
		d.plan.History.recommend(d.current, o.Now)
	}
	if d.scaledToZero() || d.plan.History.scaledToZero {
		d.setScaledToZero(d.current == 0) // A user may have scaled the target up.
	}
	desired, reason, ok := d.desired()
	if !ok {
		return d.plan
	}
	if desired != d.current {
		d.rescale(desired, reason)
	} else {
		d.plan.Status.DesiredReplicas = desired
	}
	return d.plan
}

// desired returns the desired replicas and the reason. ok is false if they cannot be computed.
func (d *decision) desired() (replicas int32, reason string, ok bool) {
	switch {
	case d.current == 0 && !d.scaledToZero():
		d.set(autoscalingv2.ScalingActive, false, "ScalingDisabled", "scaling is disabled since the replica count of the target is zero")
		d.report(nil)
		return 0, "", true
	case d.current > d.spec.MaxReplicas:
		d.report(nil)
		return d.spec.MaxReplicas, "Current number of replicas above Spec.MaxReplicas", true
	case d.current < d.min:
		d.report(nil)
		return d.min, "Current number of replicas below Spec.MinReplicas", true
	}
	wanted, metric, metrics, err := d.byMetrics()
	d.report(metrics)
	if err != nil {
		d.event(corev1.EventTypeWarning, "FailedComputeMetricsReplicas", err.Error())
		return 0, "", false
	}
	if wanted > d.current {
		reason = metric + " above target"
	} else if wanted < d.current {
		reason = "All metrics below target"
	}
	return d.limit(wanted), reason, true
}

// scaledToZero reports whether the autoscaler, rather than a user, scaled the target to zero.
func (d *decision) scaledToZero() bool {
	for _, c := range d.plan.Status.Conditions {
		if c.Type == autoscalingv2.ScaledToZero {
			return c.Status == corev1.ConditionTrue
		}
	}
	return false
}

func (d *decision) setScaledToZero(zero bool) {
	d.plan.History.scaledToZero = zero
	if zero {
		d.set(autoscalingv2.ScaledToZero, true, "ScaledToZero", "the HPA controller scaled the workload to zero")
	} else {
		d.set(autoscalingv2.ScaledToZero, false, "NotScaledToZero", "the HPA controller did not scale the workload to zero")
	}
}

// report writes the current replicas and metrics to the status.
func (d *decision) report(metrics []autoscalingv2.MetricStatus) {
	s := &d.plan.Status
	s.CurrentReplicas, s.CurrentMetrics, s.ObservedGeneration = d.current, metrics, new(d.Autoscaler.Generation)
}

// rescale plans a new scale, and the status to report if scaling fails.
func (d *decision) rescale(desired int32, reason string) {
	if desired == 0 { // This also holds if scaling fails, because a failed request may still have been applied.
		d.setScaledToZero(true)
		d.plan.Before = d.plan.Status.DeepCopy()
	}
	failed := decision{plan: Plan{Status: *d.plan.Status.DeepCopy(), History: d.plan.History.clone(), Events: slices.Clone(d.plan.Events)},
		Now: d.Now}
	d.plan.Failed = func(err error) Plan {
		failed.event(corev1.EventTypeWarning, "FailedRescale", fmt.Sprintf("New size: %d; reason: %s; error: %v", desired, reason, err))
		failed.set(autoscalingv2.AbleToScale, false, "FailedUpdateScale", "the HPA controller was unable to update the target scale: %v", err)
		return failed.plan
	}
	d.plan.Replicas = &desired
	d.plan.Status.DesiredReplicas, d.plan.Status.LastScaleTime = desired, &metav1.Time{Time: d.Now}
	d.set(autoscalingv2.AbleToScale, true, "SucceededRescale", "the HPA controller was able to update the target scale to %d", desired)
	d.setScaledToZero(desired == 0)
	d.event(corev1.EventTypeNormal, "SuccessfulRescale", fmt.Sprintf("New size: %d; reason: %s", desired, reason))
	d.plan.History.Changes = append(d.plan.History.Changes, Change{desired - d.current, d.Now})
}

func (d *decision) event(kind, reason, message string) {
	d.plan.Events = append(d.plan.Events, Event{Type: kind, Reason: reason, Message: message})
}

// metricFailed records the event for a metric that cannot be read.
func (d *decision) metricFailed(reason string, err error) {
	found := finding.Finding{Code: finding.CannotScale, Args: finding.Args{Detail: err.Error()}}
	if errors.Is(err, errMissingRequest) {
		found.Args.Fault = finding.MissingRequest
	}
	e := Event{Type: corev1.EventTypeWarning, Reason: reason, Message: err.Error(), Findings: []finding.Finding{found}}
	d.plan.Events = append(d.plan.Events, e)
}

// set sets a condition of the status.
func (d *decision) set(kind autoscalingv2.HorizontalPodAutoscalerConditionType, holds bool, reason, message string, args ...any) {
	status := corev1.ConditionFalse
	if holds {
		status = corev1.ConditionTrue
	}
	next := autoscalingv2.HorizontalPodAutoscalerCondition{
		Type: kind, Status: status, Reason: reason, Message: fmt.Sprintf(message, args...), LastTransitionTime: metav1.Time{Time: d.Now},
	}
	all := d.plan.Status.Conditions
	for i, c := range all {
		if c.Type == kind {
			if c.Status == status {
				next.LastTransitionTime = c.LastTransitionTime
			}
			all[i] = next
			return
		}
	}
	d.plan.Status.Conditions = append(all, next)
}
