package readiness

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	"github.com/fluxcd/cli-utils/pkg/kstatus/status"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/policy/observe"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/builtin"
	"github.com/musterhq/muster/cmd/muster/internal/client/explain/ingress"
	"github.com/musterhq/muster/internal/model/rollout"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/sdk"
)

// Object is an object to wait for.
type Object struct {
	schema.GroupVersionKind
	Namespace, Name string
	// Title is the object's name in messages.
	Title string
	// Fresh means that the object was just written, so its operator may not have seen it yet.
	Fresh bool
	// Ends means that a pod must complete, as a hook does. Otherwise a running pod is ready.
	Ends bool
}

// UnreadyError lists the objects that are not ready.
type UnreadyError struct {
	Objects  []Object
	text     string
	rollouts []error
}

// Error lists the objects and what is blocking them.
func (e *UnreadyError) Error() string { return e.text }

// Unwrap returns a *RolloutError for each checked rollout that has failed.
func (e *UnreadyError) Unwrap() []error { return e.rollouts }

// Waiter waits for objects.
type Waiter struct {
	Client *sdk.Client
	// Logs returns the last log lines of a container's current or previous run. It may be nil.
	Logs func(ctx context.Context, namespace, pod, container string, previous bool) []string
	// Out receives the objects that become ready. Err receives those that are not ready yet, with the reason.
	Out, Err io.Writer
	// OnStep, if set, is called repeatedly during the steps of a checked rollout, until any object has failed.
	OnStep func(rollout.Phase)
	// OnReady, if set, is called once for each object that is ready.
	OnReady func(Object)
	// Observation, unless it is 0, is how long the pods of a workload must run without a restart by default.
	Observation time.Duration
	// RepairsStatefulSets deletes a broken pod of an earlier template, which would block the update of its StatefulSet.
	RepairsStatefulSets bool

	statusKinds map[schema.GroupVersionKind]bool
}

const (
	// pollInterval is how often objects are fetched.
	pollInterval = 300 * time.Millisecond
	// reportInterval is the delay before an unready object is first reported, and between diagnoses. Most
	// objects become ready sooner.
	reportInterval = 2 * time.Second
	// statusGracePeriod is how long to wait for a fresh custom resource's status. Some never get one.
	statusGracePeriod = 5 * time.Second
)

// awaited is an object that is not ready yet.
type awaited struct {
	Object
	seen             bool // was seen unready at least once
	since, diagnosed time.Time
	key, text        string // of the current problem
	jobWatch         *jobWatch
	phase            rollout.Phase // of a checked rollout
	observer         observe.Observer
	podsRead         time.Time
	repaired         []string // the names of pods
}

// Wait waits until all objects are ready. It returns an *UnreadyError if some have failed, or are still unready
// when ctx ends.
func (w *Waiter) Wait(ctx context.Context, objects []Object) error {
	registerTypes()
	var left []*awaited
	for _, o := range objects {
		left = append(left, &awaited{Object: o, since: time.Now(), text: "status unknown"})
	}
	stopWatches := w.watchJobs(ctx, left)
	defer stopWatches()
	unready := &UnreadyError{}
	fail := func(a *awaited) {
		unready.Objects = append(unready.Objects, a.Object)
		unready.text += fmt.Sprintf("\n%s: %s", a.Title, a.text)
		if a.phase.Failed() {
			unready.rollouts = append(unready.rollouts, &RolloutError{a.Object, a.phase})
		}
	}
	for {
		var still []*awaited
		for _, a := range left {
			state := w.check(ctx, a)
			switch {
			case ctx.Err() != nil:
				still = append(still, a)
			case state == ready:
				w.reportReady(a)
			case state == terminal:
				fail(a)
				if len(left) > 1 { // report it now, because the others may take long
					_, _ = fmt.Fprintf(w.Err, "%s will not become ready: %s\n", a.Title, a.text)
				}
			default:
				a.seen = true
				still = append(still, a)
			}
		}
		left = still
		if len(left) == 0 {
			return unready.summary(len(objects), "will not become ready")
		}
		if len(unready.Objects) == 0 {
			w.reportSteps(left)
		}
		if !wait.Sleep(ctx, pollInterval) {
			for _, a := range left {
				fail(a)
			}
			return unready.summary(len(objects), "were not ready when the wait "+stopReason(ctx))
		}
	}
}

func (w *Waiter) reportReady(a *awaited) {
	if a.seen { // Most reapplied objects are ready from the start.
		_, _ = fmt.Fprintf(w.Out, "%s ready\n", a.Title)
	}
	if w.OnReady != nil {
		w.OnReady(a.Object)
	}
}

// registerTypes registers Kubernetes' built-in kinds with the client.
var registerTypes = sync.OnceFunc(func() { sdk.RegisterTypes(builtin.Scheme()) })

func stopReason(ctx context.Context) string {
	if !errors.Is(context.Cause(ctx), context.DeadlineExceeded) {
		return "was interrupted"
	}
	return "timed out"
}

// summary adds the error's first line, or returns nil if no object failed.
func (e *UnreadyError) summary(all int, what string) error {
	if len(e.Objects) == 0 {
		return nil
	}
	e.text = fmt.Sprintf("%d of %d objects %s:%s", len(e.Objects), all, what, e.text)
	return e
}

// check evaluates an object once, and reports a new problem.
func (w *Waiter) check(ctx context.Context, a *awaited) state {
	a.phase = ""
	u, err := sdk.DynamicOf(w.Client, a.GroupVersionKind).Get(ctx, a.Namespace, a.Name)
	if ctx.Err() != nil {
		return waiting // keep the previous reason
	}
	if apierrors.IsNotFound(err) {
		v := a.jobWatch.evaluateDeleted()
		a.text = v.why
		return v.state
	}
	if err != nil {
		a.text = err.Error()
		if sdk.IsRetryable(err) || sdk.IsNotServed(err) { // the server may be lagging
			return waiting
		}
		return terminal
	}
	v := w.refine(ctx, a, u, evaluate(u))
	v = w.checkPods(ctx, a, u, v)
	a.phase = v.phase
	if a.key == "" { // nothing has been reported yet
		a.text = v.why
	}
	reportIsDue := time.Since(a.since) > reportInterval && time.Since(a.diagnosed) > reportInterval
	if v.state == terminal || (v.state == waiting && reportIsDue) {
		a.diagnosed = time.Now()
		cause := v.cause
		if cause.key == "" {
			cause = w.diagnose(ctx, u)
		}
		w.report(ctx, a, v, cause)
	}
	return v.state
}

// refine adjusts the verdict on an object's status to what other objects and the caller say. It prints the warnings
// about an Ingress.
func (w *Waiter) refine(ctx context.Context, a *awaited, u *unstructured.Unstructured, v verdict) verdict {
	isRunningPod := u.GetKind() == "Pod" && status.GetStringField(u.Object, ".status.phase", "") == string(corev1.PodRunning)
	switch {
	case v.state == ready && w.expectsStatus(ctx, a, u):
		v = pending("no status yet")
	case v.state == waiting && u.GetKind() == "PersistentVolumeClaim" && w.bindsLater(ctx, u):
		v = verdict{state: ready}
	case v.state == waiting && a.GroupKind() == ingressKind:
		skipped := w.skipsIngress(ctx, a, u)
		if skipped {
			a.seen = false // Do not print it as ready.
			v = verdict{state: ready}
		}
	case v.state == ready && a.GroupKind() == ingressKind:
		w.warnAboutIngress(ctx, a, u)
	case v.state == waiting && a.Group == gatewayv1.GroupName:
		if missing := ingress.Missing(ctx, w.Client, u); missing != "" {
			v.why = missing
			v.parentMissing = true
		}
	case v.state == ready && a.Ends && isRunningPod:
		v = pending("not completed yet")
	}
	return v
}

// expectsStatus reports whether the operator of a fresh custom resource may still write its first status.
func (w *Waiter) expectsStatus(ctx context.Context, a *awaited, u *unstructured.Unstructured) bool {
	if !a.Fresh || u.Object["status"] != nil || time.Since(a.since) >= statusGracePeriod {
		return false
	}
	return sdk.IsCustom(a.GroupVersionKind) && w.kindHasStatus(ctx, a.GroupVersionKind)
}

// report prints what is blocking an object, unless that is unchanged.
func (w *Waiter) report(ctx context.Context, a *awaited, v verdict, t problem) {
	key := v.why + "\n" + t.key
	if key == a.key {
		return
	}
	a.key = key
	a.text = explain(v, t)
	if t.log != "" && w.Logs != nil {
		for _, line := range w.Logs(ctx, a.Namespace, t.pod, t.log, t.previous) {
			a.text += "\n    | " + strings.TrimRight(line, "\r")
		}
	}
	if v.state == waiting {
		_, _ = fmt.Fprintf(w.Err, "Waiting for %s: %s\n", a.Title, a.text)
	}
}

// explain combines a verdict with its diagnosis, without stating a cause twice.
func explain(v verdict, p problem) string {
	switch {
	case p.text == "" || p.text == v.why:
		return v.why
	case v.why == "" || (v.parentMissing && p.parentMissing):
		return p.text
	}
	return v.why + "; " + p.text
}

// bindsLater reports whether a PVC is bound only when a pod uses it (WaitForFirstConsumer).
func (w *Waiter) bindsLater(ctx context.Context, claim *unstructured.Unstructured) bool {
	name := status.GetStringField(claim.Object, ".spec.storageClassName", "")
	if name == "" || status.GetStringField(claim.Object, ".status.phase", "") == "Lost" {
		return false
	}
	class, err := sdk.Get[*storagev1.StorageClass](ctx, w.Client, "", name)
	if apierrors.IsForbidden(err) { // A namespace's administrator cannot tell. The wait for a workload covers its PVCs.
		return claim.GetAnnotations()[volumebinding.AnnotationSelectedNode] == ""
	}
	return err == nil && class.VolumeBindingMode != nil && *class.VolumeBindingMode == storagev1.VolumeBindingWaitForFirstConsumer
}
