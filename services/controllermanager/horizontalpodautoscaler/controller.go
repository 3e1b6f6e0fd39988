package horizontalpodautoscaler

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	autoscalingv2 "k8s.io/api/autoscaling/v2"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/labels"
	metricsv1beta1 "k8s.io/metrics/pkg/apis/metrics/v1beta1"

	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/controller"
	"github.com/musterhq/muster/services/controllermanager/internal/lookup"
	"github.com/musterhq/muster/services/controllermanager/internal/podcontrol"
)

const (
	// syncPeriod is how often an autoscaler is evaluated. Kubernetes uses 15 s.
	syncPeriod = 2 * time.Second
	// writeInterval is how often the status is updated if only the metrics changed.
	writeInterval = 15 * time.Second
	// readTimeout limits the reading of all metrics of an autoscaler, which can list any number of them.
	readTimeout = 30 * time.Second
)

// Controller applies the results of Decide.
type Controller struct {
	client        *sdk.Client
	events        podcontrol.Recorder
	autoscalers   lookup.ByNamespace[*autoscalingv2.HorizontalPodAutoscaler]
	pods          targetPods
	targets       targets
	metrics       metricsClient
	states        states
	reconcileDone func(*autoscalingv2.HorizontalPodAutoscaler)
}

// New creates the controller. Call it before the caches run.
func New(client *sdk.Client, caches *controller.Caches, events podcontrol.Recorder) *Controller {
	c := &Controller{
		client: client, events: events,
		autoscalers: lookup.Namespaces[*autoscalingv2.HorizontalPodAutoscaler](caches),
		pods:        newTargetPods(caches),
		targets:     targets{client: client},
	}
	c.reconcileDone = lookup.OnDelete(c.autoscalers.Informer, c.states.forget)
	c.metrics.resourceOf = c.targets.resourceOf
	c.metrics.servers = lookup.APIServers(caches)
	return c
}

// WithAPI sets the transport to the API servers' REST port, which custom and external metrics need.
func (c *Controller) WithAPI(api http.RoundTripper) *Controller {
	c.metrics.transport = api
	return c
}

// Name implements controller.Controller.
func (c *Controller) Name() string { return "horizontalpodautoscaler" }

// Inputs implements controller.Controller.
func (c *Controller) Inputs() []controller.Input {
	return []controller.Input{
		controller.For(controller.Self[*autoscalingv2.HorizontalPodAutoscaler]),
		controller.Reads[*corev1.Pod](),
		controller.Reads[*appsv1.ReplicaSet](),
		controller.Reads[*discoveryv1.EndpointSlice](),
	}
}

// Outputs implements controller.Controller. The controller also updates the targets' scale subresource.
func (c *Controller) Outputs() []string { return []string{"horizontalpodautoscalers/status"} }

// Reconcile implements controller.Controller.
func (c *Controller) Reconcile(ctx context.Context, req controller.Request) (controller.Result, error) {
	hpa, ok := c.autoscalers.Get(req.Namespace, req.Name)
	if !ok || hpa.DeletionTimestamp != nil {
		return controller.Result{}, nil
	}
	defer c.reconcileDone(hpa)
	m := c.states.of(hpa)
	if wait := time.Until(m.evaluated.Add(syncPeriod)); wait > 0 && m.generation == hpa.Generation {
		return controller.Result{RequeueAfter: wait}, nil // This controller's own update triggered the reconcile.
	}
	changed := m.generation != hpa.Generation
	m.evaluated, m.generation = time.Now(), hpa.Generation
	plan, err := c.evaluate(ctx, hpa, m)
	if err != nil {
		return controller.Result{}, err
	}
	m.History = plan.History
	if !changed && !significantChange(hpa.Status, plan.Status) && time.Since(m.written) < writeInterval {
		return controller.Result{RequeueAfter: syncPeriod}, nil
	}
	for _, e := range plan.Events {
		c.events.Event(hpa, e.Type, e.Reason, "%s", finding.With(errors.New(e.Message), e.Findings))
	}
	m.written = time.Now()
	return controller.Result{RequeueAfter: syncPeriod}, c.write(ctx, hpa, plan.Status)
}

// evaluate calls Decide, and scales the target if necessary.
func (c *Controller) evaluate(ctx context.Context, hpa *autoscalingv2.HorizontalPodAutoscaler, m *state) (Plan, error) {
	reading, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	o := Observed{
		Autoscaler: hpa, History: m.History, Now: time.Now(),
		Usage: func(s labels.Selector) ([]*metricsv1beta1.PodMetrics, error) {
			page, err := sdk.List[*metricsv1beta1.PodMetrics](reading, c.client, sdk.ListOptions{Namespace: hpa.Namespace, LabelSelector: s.String()})
			if err != nil {
				return nil, err
			}
			return page.Items, nil
		},
		Read: func(m *autoscalingv2.MetricSpec, pods labels.Selector) (Reading, error) {
			return c.metrics.read(reading, hpa.Namespace, m, pods)
		},
	}
	typ, scale, err := c.targets.scale(ctx, hpa)
	if ctx.Err() != nil {
		return Plan{}, context.Cause(ctx)
	}
	selection := noSelection()
	o.Scale, o.ScaleErr = scale, err
	if err == nil {
		selection = c.pods.selection(typ, scale)
		o.Pods = c.pods.of(hpa.Namespace, selection)
	}
	o.Others = c.states.share(hpa, selection)
	plan := Decide(o)
	if ctx.Err() != nil { // Do not report the cancellation as a metrics failure.
		return Plan{}, context.Cause(ctx)
	}
	if plan.Replicas == nil {
		return plan, nil
	}
	if plan.Before != nil {
		if err := c.write(ctx, hpa, *plan.Before); err != nil {
			return Plan{}, err
		}
	}
	scale = scale.DeepCopy()
	scale.Spec.Replicas, scale.ResourceVersion = *plan.Replicas, "" // Other changes of the target do not matter.
	if _, err := sdk.UpdateScaleOf(ctx, c.client, typ, scale); err != nil {
		if ctx.Err() != nil {
			return Plan{}, context.Cause(ctx)
		}
		return plan.Failed(err), nil
	}
	return plan, nil
}

// significantChange reports whether a status must be written immediately, because more than the metrics or
// the conditions' reasons and messages changed.
func significantChange(was, is autoscalingv2.HorizontalPodAutoscalerStatus) bool {
	holds := func(s autoscalingv2.HorizontalPodAutoscalerStatus) map[autoscalingv2.HorizontalPodAutoscalerConditionType]corev1.ConditionStatus {
		out := map[autoscalingv2.HorizontalPodAutoscalerConditionType]corev1.ConditionStatus{}
		for _, c := range s.Conditions {
			out[c.Type] = c.Status
		}
		return out
	}
	return was.CurrentReplicas != is.CurrentReplicas || was.DesiredReplicas != is.DesiredReplicas ||
		!was.LastScaleTime.Equal(is.LastScaleTime) || !maps.Equal(holds(was), holds(is))
}

// write updates the status unconditionally.
func (c *Controller) write(ctx context.Context, hpa *autoscalingv2.HorizontalPodAutoscaler, status autoscalingv2.HorizontalPodAutoscalerStatus) error {
	if equality.Semantic.DeepEqual(hpa.Status, status) {
		return nil
	}
	hpa = hpa.DeepCopy()
	hpa.Status, hpa.ResourceVersion = status, ""
	if _, err := sdk.UpdateStatus(ctx, c.client, hpa); err != nil && !apierrors.IsNotFound(err) {
		return err
	}
	return nil
}
