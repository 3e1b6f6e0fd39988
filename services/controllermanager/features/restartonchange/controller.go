// Package restartonchange marks the pods of annotated Deployments, DaemonSets and StatefulSets when the ConfigMaps
// and Secrets that they use change, and reports the progress of the restart. It deletes no pod, and writes no workload:
// the pods' own controller replaces them. See package replacement.
package restartonchange

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/internal/model/configrestart"
	"github.com/musterhq/muster/internal/process/batch"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/controller"
	"github.com/musterhq/muster/sdk/informer"
	"github.com/musterhq/muster/services/controllermanager/internal/lookup"
	"github.com/musterhq/muster/services/controllermanager/internal/podcontrol"
	"github.com/musterhq/muster/services/controllermanager/internal/replacement"
	"github.com/musterhq/muster/services/controllermanager/internal/volumes"
)

// repeatAfter is the interval of events about a lasting delay, because events expire.
const repeatAfter = 30 * time.Minute

// Controller marks pods. The name in its requests has the form "Deployment/web".
type Controller struct {
	client       *sdk.Client
	events       podcontrol.Recorder
	deployments  *informer.Informer[*appsv1.Deployment]
	daemonSets   *informer.Informer[*appsv1.DaemonSet]
	statefulSets *informer.Informer[*appsv1.StatefulSet]
	replicaSets  lookup.ByOwner[*appsv1.ReplicaSet]
	pods         lookup.ByOwner[*corev1.Pod]
	tracker      *tracker
	holds        volumes.Holds
}

// New creates the controller. Call it before the caches run.
func New(client *sdk.Client, caches *controller.Caches, events podcontrol.Recorder) *Controller {
	return &Controller{
		client:       client,
		events:       events,
		deployments:  controller.Cache[*appsv1.Deployment](caches),
		daemonSets:   controller.Cache[*appsv1.DaemonSet](caches),
		statefulSets: controller.Cache[*appsv1.StatefulSet](caches),
		replicaSets:  lookup.Owners[*appsv1.ReplicaSet](caches),
		pods:         lookup.Owners[*corev1.Pod](caches),
		tracker:      &tracker{client: client},
		holds:        volumes.NewHolds(caches),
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
	namespace := obj.GetNamespace()
	ref := metav1.GetControllerOfNoCopy(obj)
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
		w = c.cached(req)
		if w == nil || w.GetUID() != s.uid || !w.selection().Enabled() {
			return controller.Result{}, nil // The change has queued another reconcile.
		}
	}
	after, err := c.restart(ctx, w, s, time.Now())
	if err != nil {
		// The record in memory may describe changes whose pods were not marked.
		s.stored = nil
		s.record = record{}
		clear(s.versions)
		if ctx.Err() == nil && !apierrors.IsConflict(err) && !apierrors.IsNotFound(err) && !sdk.IsRetryable(err) {
			c.report(w, s, corev1.EventTypeWarning, "RestartFailed", "Cannot restart pods on configuration changes: "+err.Error())
		}
	}
	return controller.Result{RequeueAfter: after}, err
}

// restart detects changes, and tells the pods' controller whether to replace them. It returns the delay until the next
// reconcile.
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
	p := assess(w, s, now)
	mark := configrestart.Mark{State: configrestart.Outdated}
	if p.due {
		mark = configrestart.Mark{State: configrestart.Due, Restart: s.record.Restart}
	}
	if err := c.mark(ctx, w.outdated(), mark); err != nil {
		return 0, err
	}
	switch {
	case p.done:
		return 0, c.complete(ctx, w, s, now)
	case p.stalled != "":
		c.report(w, s, corev1.EventTypeWarning, "RestartStalled", p.stalled)
		p.requeue(replacement.RecheckAfter)
	case p.waiting != "":
		c.report(w, s, corev1.EventTypeNormal, "RestartWaiting", "Pods with an outdated configuration keep running: "+p.waiting)
		p.requeue(replacement.RecheckAfter)
	}
	return p.requeueAfter, nil
}

// complete ends a restart. It reads the pods from the API server, because the cache may lack the latest marks.
func (c *Controller) complete(ctx context.Context, w *workload, s *session, now time.Time) error {
	s.reported = ""
	if len(s.record.Causes) == 0 {
		return nil
	}
	pods, err := c.listPods(ctx, w, "")
	if err != nil {
		return err
	}
	w.setPods(pods)
	if !assess(w, s, now).done {
		return nil
	}
	c.events.Event(w.Object, corev1.EventTypeNormal, "RestartCompleted", "All pods use the current data of %s", strings.Join(s.record.Causes, ", "))
	s.record.Causes = nil
	return c.saveRecord(ctx, s)
}

// report records an event, unless it has done so recently.
func (c *Controller) report(w *workload, s *session, eventType, reason, message string) {
	if message != s.reported || time.Since(s.reportedAt) >= repeatAfter {
		s.reported = message
		s.reportedAt = time.Now()
		c.events.Event(w.Object, eventType, reason, "%s", message)
	}
}

// disable cancels a restart and deletes the record, so that adding the annotation again restarts nothing.
func (c *Controller) disable(ctx context.Context, req controller.Request, w *workload) error {
	pods := w.outdated()
	if !c.tracker.tracks(req.Namespace, req.Name) && len(pods) == 0 {
		return nil
	}
	if err := c.mark(ctx, pods, configrestart.Mark{}); err != nil {
		return err
	}
	if err := c.deleteRecord(ctx, w); err != nil {
		return err
	}
	c.tracker.close(req)
	return nil
}

// mark gives the mark to those pods that lack it.
func (c *Controller) mark(ctx context.Context, pods []*corev1.Pod, mark configrestart.Mark) error {
	pods = slices.DeleteFunc(slices.Clone(pods), func(pod *corev1.Pod) bool {
		return mark.Value(pod) == pod.Annotations[configrestart.StateAnnotation]
	})
	op := func(i int) sdk.Operation {
		encoded := "null"
		if value := mark.Value(pods[i]); value != "" {
			encoded = strconv.Quote(value)
		}
		patch := fmt.Appendf(nil, `{"metadata":{"annotations":{%q:%s}}}`, configrestart.StateAnnotation, encoded)
		return sdk.PatchOp[*corev1.Pod](pods[i].Namespace, pods[i].Name, "", types.MergePatchType, patch)
	}
	for i, err := range batch.Each(ctx, c.client.TransactEach, pods, op) {
		if err != nil && !apierrors.IsNotFound(err) && !apierrors.IsConflict(err) {
			return fmt.Errorf("%s: %w", op(i), err)
		}
	}
	return nil
}
