package pod

import (
	"context"
	"errors"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/pod/plan"
	"github.com/musterhq/muster/agent/pod/podspec"
	"github.com/musterhq/muster/agent/pod/runstate"
	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/internal/model/dockercompat"
)

// acceptRequests records new requests, and sends their signals. A crash in between loses a signal, but none is sent twice.
func (w *worker) acceptRequests(ctx context.Context, pod *corev1.Pod, p plan.Plan) error {
	if slices.ContainsFunc(slices.Collect(maps.Values(p.Requested)), needsFiles) {
		if err := w.volumes.UpdateLive(ctx, pod); err != nil {
			return err
		}
	}
	if err := w.state.SaveRequests(p.Requested); err != nil {
		return err
	}
	for name, r := range p.Requested {
		if r.Last.Action != dockercompat.Signal {
			delete(w.containers.waits, name)
			w.containers.resetBackoff(podspec.Container(pod, name))
		}
	}
	var errs []error
	for _, c := range p.Instances {
		signal := p.Requested[c.Name].Last.Signal
		w.Event(pod, corev1.EventTypeNormal, "Signalling", "Sending %s to container %s", signal, c.Name)
		if err := w.cfg.Runtime.Signal(ctx, w.UID, c.ID, signal); err != nil {
			w.Event(pod, corev1.EventTypeWarning, "FailedSignal", "Error: %v", err)
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}

// needsFiles reports whether a request may leave a process running that must find its edited files.
func needsFiles(r runstate.Requested) bool {
	return r.Last.Action == dockercompat.Start || (r.Last.Action == dockercompat.Signal && r.Last.Signal != "SIGKILL")
}

func (w *worker) stopRequested(ctx context.Context, pod *corev1.Pod, instances []runtime.Container) error {
	if err := w.lifecycle.StopRequested(ctx, pod, instances); err != nil {
		return err
	}
	return w.state.Refresh(ctx)
}

// requestsKill reports whether an update has a request that must not wait for a hook or for a stop in progress.
func requestsKill(old, updated *corev1.Pod) bool {
	before := dockercompat.Requests(old.Annotations)
	for name, request := range dockercompat.Requests(updated.Annotations) {
		if request.ID != before[name].ID && request.TimeoutSeconds != nil && *request.TimeoutSeconds == 0 {
			return updated.DeletionTimestamp == nil
		}
	}
	return false
}
