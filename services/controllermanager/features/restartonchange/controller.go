// Package restartonchange replaces the pods of annotated Deployments, DaemonSets and StatefulSets when the
// ConfigMaps and Secrets that they use change. It never writes a workload or a revision. decide is pure; the
// Controller applies its plans.
package restartonchange

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/internal/model/configrestart"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/controller"
	"github.com/musterhq/muster/sdk/informer"
	"github.com/musterhq/muster/services/controllermanager/internal/lookup"
	"github.com/musterhq/muster/services/controllermanager/internal/podcontrol"
	"github.com/musterhq/muster/services/controllermanager/internal/volumes"
)

// repeatAfter is the interval of events about a lasting delay, because events expire.
const repeatAfter = 30 * time.Minute

// Controller restarts pods. The name in its requests has the form "Deployment/web".
type Controller struct {
	client       *sdk.Client
	events       podcontrol.Recorder
	deployments  *informer.Informer[*appsv1.Deployment]
	daemonSets   *informer.Informer[*appsv1.DaemonSet]
	statefulSets *informer.Informer[*appsv1.StatefulSet]
	replicaSets  lookup.ByOwner[*appsv1.ReplicaSet]
	pods         lookup.ByOwner[*corev1.Pod]
	budgets      lookup.ByNamespace[*policyv1.PodDisruptionBudget]
	tracker      *tracker
	holds        volumes.Holds
}

// New creates the controller. Call it before the caches run.
func New(client *sdk.Client, caches *controller.Caches, events podcontrol.Recorder) *Controller {
	return &Controller{
		client: client, events: events, tracker: &tracker{client: client}, holds: volumes.NewHolds(caches),
		deployments: controller.Cache[*appsv1.Deployment](caches), daemonSets: controller.Cache[*appsv1.DaemonSet](caches),
		statefulSets: controller.Cache[*appsv1.StatefulSet](caches),
		budgets:      lookup.Namespaces[*policyv1.PodDisruptionBudget](caches),
		replicaSets:  lookup.Owners[*appsv1.ReplicaSet](caches), pods: lookup.Owners[*corev1.Pod](caches),
	}
}

// Name implements controller.Controller.
func (c *Controller) Name() string { return "restartonchange" }

// Inputs implements controller.Controller.
func (c *Controller) Inputs() []controller.Input {
	return []controller.Input{
		controller.News("configuration", c.tracker.lead),
		controller.For(annotated[*appsv1.Deployment](kindDeployment)),
		controller.For(annotated[*appsv1.DaemonSet](kindDaemonSet)),
		controller.For(annotated[*appsv1.StatefulSet](kindStatefulSet)),
		controller.For(func(rs *appsv1.ReplicaSet) []controller.Request { return c.ownerOf(rs) }),
		controller.For(func(pod *corev1.Pod) []controller.Request { return c.ownerOf(pod) }),
		controller.Reads[*corev1.PersistentVolumeClaim](),
		controller.Reads[*corev1.PersistentVolume](),
		controller.Reads[*policyv1.PodDisruptionBudget](),
	}
}

// Outputs implements controller.Controller.
func (c *Controller) Outputs() []string {
	return []string{controller.Shared("pods"), controller.Shared("secrets")}
}

// annotated is called before and after each change, so it also sees the annotation's removal.
func annotated[T sdk.Object](kind string) func(T) []controller.Request {
	return func(obj T) []controller.Request {
		if _, ok := obj.GetAnnotations()[configrestart.Annotation]; !ok {
			return nil
		}
		return []controller.Request{{Namespace: obj.GetNamespace(), Name: kind + "/" + obj.GetName()}}
	}
}

// ownerOf returns the tracked workload of a pod or ReplicaSet.
func (c *Controller) ownerOf(obj metav1.Object) []controller.Request {
	namespace, ref := obj.GetNamespace(), metav1.GetControllerOfNoCopy(obj)
	if ref == nil || !c.tracker.tracks(namespace, "") {
		return nil
	}
	if ref.Kind == "ReplicaSet" {
		if rs, ok := c.replicaSets.Get(namespace, ref.Name); ok {
			ref = metav1.GetControllerOfNoCopy(rs)
		}
	}
	if ref == nil || !c.tracker.tracks(namespace, ref.Kind+"/"+ref.Name) {
		return nil
	}
	return []controller.Request{{Namespace: namespace, Name: ref.Kind + "/" + ref.Name}}
}

// Reconcile implements controller.Controller.
func (c *Controller) Reconcile(ctx context.Context, req controller.Request) (controller.Result, error) {
	w := c.cached(req)
	if w == nil || w.GetDeletionTimestamp() != nil {
		c.tracker.close(req) // The garbage collector deletes the record.
		return controller.Result{}, nil
	}
	if !w.selection().Enabled() {
		if errs := configrestart.Validate(w.GetAnnotations()); len(errs) > 0 {
			c.events.Event(w.Object, corev1.EventTypeWarning, "InvalidAnnotation", "Pods are not restarted on configuration changes: %v", errs[0])
		}
		return controller.Result{}, c.disable(ctx, req, w)
	}
	// The session must exist before the pods are read, or their events could be missed.
	s := c.tracker.open(ctx, req, w.GetUID())
	if s.stored == nil {
		if w = c.cached(req); w == nil || w.GetUID() != s.uid || !w.selection().Enabled() {
			return controller.Result{}, nil // The change has queued another reconcile.
		}
	}
	after, err := c.restart(ctx, w, s, time.Now())
	if err != nil {
		// The record in memory may describe changes whose pods were not marked.
		s.stored, s.record = nil, record{}
		clear(s.versions)
		if ctx.Err() == nil && !apierrors.IsConflict(err) && !apierrors.IsNotFound(err) && !sdk.IsRetryable(err) {
			c.report(w, s, corev1.EventTypeWarning, "RestartFailed", "Cannot restart pods on configuration changes: "+err.Error())
		}
	}
	return controller.Result{RequeueAfter: after}, err
}

// restart detects changes and takes the next step. It returns the delay until the next reconcile.
func (c *Controller) restart(ctx context.Context, w *workload, s *session, now time.Time) (time.Duration, error) {
	if s.stored == nil {
		if err := c.loadRecord(ctx, w, s); err != nil {
			return 0, err
		}
	}
	if err := c.detect(ctx, w, s, now); err != nil {
		return 0, err
	}
	if err := c.saveRecord(ctx, s); err != nil {
		return 0, err
	}
	if pods := w.excessSurge(); len(pods) > 0 { // This cannot wait for the delays below.
		return 0, c.mark(ctx, pods, configrestart.Outdated)
	}
	// What only the template uses does not matter: after a rollback, new pods have the stable template.
	missing := slices.Sorted(maps.Keys(s.missing))
	if i := slices.IndexFunc(missing, w.podsUse); i >= 0 {
		name := missing[i]
		if wait := s.missing[name].Add(quietPeriod).Sub(now); wait > 0 {
			return wait, nil
		}
		if !w.rolling { // Otherwise the new template may not need it.
			c.report(w, s, corev1.EventTypeWarning, "RestartStalled", "No pods are replaced while "+name+" is missing, because new pods could not start")
		}
		return repeatAfter, nil
	}
	if wait := s.record.delay(now); wait > 0 {
		return wait, nil
	}
	if len(s.record.Causes) == 0 && !slices.ContainsFunc(w.pods, marked) {
		s.reported = ""
		return 0, nil
	}
	return c.step(ctx, w, s, now)
}

func marked(pod *corev1.Pod) bool { return configrestart.StateOf(pod) != configrestart.Current }

func (c *Controller) step(ctx context.Context, w *workload, s *session, now time.Time) (time.Duration, error) {
	p := decide(w, &s.record, now)
	if p.acts() || p.done && len(s.record.Causes) > 0 {
		current, err := c.fresh(ctx, w)
		if err != nil || current.GetUID() != w.GetUID() || !current.selection().Enabled() {
			return 0, err
		}
		p = decide(current, &s.record, now)
	}
	causes := strings.Join(s.record.Causes, ", ")
	switch {
	case p.done && causes != "":
		c.events.Event(w.Object, corev1.EventTypeNormal, "RestartCompleted", "All pods use the current data of %s", causes)
		s.record.Causes, s.reported = nil, ""
		return 0, c.saveRecord(ctx, s)
	case p.stalled != "":
		c.report(w, s, corev1.EventTypeWarning, "RestartStalled",
			fmt.Sprintf("The restart after the change of %s has stalled: %s. It continues when you correct the configuration", causes, p.stalled))
		p.requeue(repeatAfter)
	case p.waiting != "":
		c.report(w, s, corev1.EventTypeNormal, "RestartWaiting", "Pods with an outdated configuration keep running: "+p.waiting)
		p.requeue(repeatAfter)
	}
	var deletions []sdk.Operation
	for _, pod := range p.delete {
		deletions = append(deletions, sdk.DeleteOp[*corev1.Pod](pod.Namespace, pod.Name, sdk.DeleteOptions{UID: pod.UID}))
	}
	return p.requeueAfter, errors.Join(c.writePods(ctx, deletions), c.mark(ctx, p.mark, p.state))
}

// report records an event, unless it has done so recently.
func (c *Controller) report(w *workload, s *session, eventType, reason, message string) {
	if message != s.reported || time.Since(s.reportedAt) >= repeatAfter {
		s.reported, s.reportedAt = message, time.Now()
		c.events.Event(w.Object, eventType, reason, "%s", message)
	}
}

// disable cancels a restart and deletes the record, so that adding the annotation again restarts nothing.
func (c *Controller) disable(ctx context.Context, req controller.Request, w *workload) error {
	pods := slices.DeleteFunc(w.pods, func(pod *corev1.Pod) bool { return !marked(pod) })
	if !c.tracker.tracks(req.Namespace, req.Name) && len(pods) == 0 {
		return nil
	}
	if err := c.mark(ctx, pods, configrestart.Current); err != nil {
		return err
	}
	if err := c.deleteRecord(ctx, w); err != nil {
		return err
	}
	c.tracker.close(req)
	return nil
}

func (c *Controller) mark(ctx context.Context, pods []*corev1.Pod, state configrestart.State) error {
	var ops []sdk.Operation
	for _, pod := range pods {
		value := fmt.Sprintf("%q", state.Value(pod))
		if state == configrestart.Current {
			value = "null"
		}
		patch := fmt.Appendf(nil, `{"metadata":{"annotations":{%q:%s}}}`, configrestart.StateAnnotation, value)
		ops = append(ops, sdk.PatchOp[*corev1.Pod](pod.Namespace, pod.Name, "", types.MergePatchType, patch))
	}
	return c.writePods(ctx, ops)
}

// writePods ignores pods that are gone. A conflict means that another pod has the name.
func (c *Controller) writePods(ctx context.Context, ops []sdk.Operation) error {
	if len(ops) == 0 {
		return nil
	}
	for i, err := range c.client.TransactEach(ctx, ops...) {
		if err != nil && !apierrors.IsNotFound(err) && !apierrors.IsConflict(err) {
			return fmt.Errorf("%s: %w", ops[i], err)
		}
	}
	return nil
}
