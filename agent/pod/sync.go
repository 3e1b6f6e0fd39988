package pod

import (
	"cmp"
	"context"
	"errors"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/pod/admission"
	"github.com/musterhq/muster/agent/pod/plan"
	"github.com/musterhq/muster/agent/pod/podspec"
	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/internal/process/panics"
)

// observe collects the input of the plan. pod is nil for an orphan.
func (w *worker) observe(pod *corev1.Pod) *plan.Observed {
	o := &plan.Observed{
		Pod: pod, State: w.state.State, Now: time.Now(), Failure: w.failure, Sleep: w.sleeper.Observe(),
		Waits: w.containers.waits, Probes: w.probes.results(), Backoff: w.containers.remainingBackoff, Delays: w.containers.delays,
		Inspected: w.containers.inspected,
	}
	if pod != nil {
		o.StartTime = w.reported(pod).StartTime
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	o.Eviction, o.CleanupRequested = w.eviction, w.cleanupDone != nil
	return o
}

// reported returns the last written status, which may be newer than the cached pod's.
func (w *worker) reported(pod *corev1.Pod) *corev1.PodStatus {
	return cmp.Or(w.status.Last(), &pod.Status)
}

func (w *worker) publish(pod *corev1.Pod) { w.status.Publish(w.observe(pod)) }

// decide returns the next step, and records what the plan says about the pod.
func (w *worker) decide(o *plan.Observed) plan.Plan {
	p := plan.Decide(o)
	if p.Actions != nil && o.Done < plan.Finish { // The effect of later steps is reported after Run.
		w.status.Initialized = p.Actions.Initialized
	}
	if e := p.Event; e != nil {
		w.Event(o.Pod, e.Type, e.Reason, "%s", e.Message)
	}
	w.failure = cmp.Or(p.Failure, w.failure)
	if p.Eviction != nil {
		w.evict(*p.Eviction)
	}
	return p
}

// pass does the work of sync. A panic is an error of this pod only, and is retried.
func (w *worker) pass(ctx context.Context, pod *corev1.Pod, gone bool) (again time.Duration, done bool, err error) {
	defer panics.Recover(w.Log, "running a pod", &err)
	if err := w.state.Refresh(ctx); err != nil {
		return 0, false, err
	}
	w.recallSecrets(ctx, pod)
	if err := w.sleeper.Recall(&w.state.State); err != nil {
		return 0, false, err
	}
	if !w.state.Sandbox.Ready {
		w.sleeper.End()
	}
	if !gone && !podstate.Terminal(pod) {
		w.state.FindMissing(&pod.Spec, w.reported(pod))
	}
	if err := w.configs.AdoptImageVolumes(ctx, pod); err != nil {
		return 0, false, err
	}
	if !gone && pod.DeletionTimestamp != nil {
		w.sleeper.ObserveDeletion()
	}
	o := w.observe(pod)
	o.Gone = gone
	p := w.decide(o)
	switch {
	case gone:
		err = w.remove(ctx, pod)
	case p.Step == plan.Terminate:
		err = w.terminate(ctx, pod, p.Grace)
	case p.Step == plan.ServeClients:
		again, err = w.serveClients(ctx, pod, p)
	default:
		again, err = w.keepRunning(ctx, pod, p)
	}
	return again, p.Step == plan.Terminate && err == nil, err
}

// recallSecrets precedes everything that quotes a container. A new pod's values are learned as they are read.
func (w *worker) recallSecrets(ctx context.Context, pod *corev1.Pod) {
	if pod == nil {
		return
	}
	w.Secrets.Observe(pod)
	if !w.recalled && len(w.state.Containers) > 0 {
		err := w.Secrets.Recall(ctx, pod, w.Dir, w.cfg.API.Secret)
		if err != nil { // The pod must run without the API. The next sync tries again.
			return
		}
	}
	w.recalled = true
}

// serveClients syncs a deleted pod like any other, so that it wakes.
func (w *worker) serveClients(ctx context.Context, pod *corev1.Pod, p plan.Plan) (again time.Duration, err error) {
	ctx, cancel := context.WithDeadline(ctx, p.Deadline)
	defer cancel()
	again, err = w.keepRunning(ctx, pod, p)
	w.lifecycle.GraceBegan = cmp.Or(p.GraceBegan, w.lifecycle.GraceBegan)
	if ctx.Err() != nil {
		err = nil // The next sync terminates the pod.
	}
	return soonest(again, plan.ClientPoll), err
}

// keepRunning syncs the pod's containers, and then its sleep.
func (w *worker) keepRunning(ctx context.Context, pod *corev1.Pod, first plan.Plan) (again time.Duration, err error) {
	begin, operation := time.Now(), operationSync
	if !w.created {
		operation = operationCreate
	}
	again, err = w.takeSteps(ctx, pod, first)
	w.created = w.created || err == nil
	w.cfg.Metrics.sync(operation, time.Since(begin))
	next, sleepErr := w.syncSleep(ctx, pod)
	return soonest(again, next), errors.Join(err, sleepErr)
}

// takeSteps executes p and the plans that follow, until a step ends the sync.
func (w *worker) takeSteps(ctx context.Context, pod *corev1.Pod, p plan.Plan) (again time.Duration, err error) {
	for {
		var result admission.Result
		switch p.Step {
		case plan.RemoveDead:
			err = w.removeDead(ctx, p.Instances)
		case plan.Admit:
			result, err = w.m.admission.Admit(ctx, pod, w.reported(pod).StartTime != nil)
		case plan.Allocate:
			pod, err = w.resizer.Allocate(pod)
		case plan.Wake:
			w.sleeper.BeginWake()
			for _, c := range podspec.LongRunning(pod) { // The containers were ready, so clients need not wait for an earlier backoff.
				w.containers.resetBackoff(c)
			}
		case plan.RetryWake:
			err = w.retryWake(pod, p.Instances)
		case plan.Finish:
			return 0, w.finish(ctx, pod, p.Grace)
		case plan.Wait:
			return p.Delay, nil
		case plan.RestartAll:
			err = w.restartAll(ctx, pod, p.Restarts)
		case plan.StopReplaced:
			err = w.stopReplaced(ctx, pod, p.Instances)
		case plan.KillSandbox:
			err = w.killSandbox(ctx, pod, p.Grace)
		case plan.AcceptRequests:
			err = w.acceptRequests(ctx, pod, p)
		case plan.StopRequested:
			err = w.stopRequested(ctx, pod, p.Instances)
		case plan.Run:
			return w.runContainers(ctx, pod, p.Actions)
		}
		if err != nil {
			return 0, err
		}
		o := w.observe(pod)
		o.Done, o.Rejection = p.Step, plan.Rejection(result)
		p = w.decide(o)
	}
}

// removeDead serves the request of RemoveDeadContainers.
func (w *worker) removeDead(ctx context.Context, dead []runtime.Container) error {
	w.mu.Lock()
	done := w.cleanupDone
	w.cleanupDone = nil
	w.mu.Unlock()
	defer close(done)
	for _, c := range dead {
		if err := w.containers.remove(ctx, c); err != nil {
			return err
		}
	}
	return w.state.Refresh(ctx)
}

func (w *worker) restartAll(ctx context.Context, pod *corev1.Pod, restarts map[string]int) error {
	if err := w.state.SaveRestarts(restarts); err != nil {
		return err
	}
	if err := w.state.Refresh(ctx); err != nil {
		return err
	}
	clear(w.containers.waits)
	w.publish(pod)
	return nil
}

func (w *worker) stopReplaced(ctx context.Context, pod *corev1.Pod, replaced []runtime.Container) error {
	if err := w.lifecycle.Kill(ctx, pod, replaced); err != nil {
		return err
	}
	return w.state.Refresh(ctx)
}

func (w *worker) killSandbox(ctx context.Context, pod *corev1.Pod, grace time.Duration) error {
	if err := w.stopAll(ctx, pod, grace); err != nil {
		return err
	}
	w.lifecycle.GraceBegan = time.Time{}
	return w.state.Refresh(ctx)
}

func soonest(all ...time.Duration) time.Duration {
	var out time.Duration
	for _, d := range all {
		if d > 0 && (out == 0 || d < out) {
			out = d
		}
	}
	return out
}
