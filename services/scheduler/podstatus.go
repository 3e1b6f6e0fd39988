package scheduler

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/process/batch"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/services/scheduler/core"
	"github.com/musterhq/muster/services/scheduler/queue"
)

// eventInterval is how often an unschedulable pod's event is repeated, at the pod's next attempt. Events expire after an hour.
const eventInterval = 15 * time.Minute

// report records why pods are unschedulable, in each pod's condition and in an event.
func (s *Scheduler) report(ctx context.Context, items []*queue.Item, results []core.Result) {
	var ops []sdk.Operation
	var of []*corev1.Pod
	for i, it := range items {
		if results[i].Silent {
			continue
		}
		pod := it.Pod.Object
		message := results[i].Message()
		patch := unschedulable(pod, message, results[i].Nominated)
		// Do not report every attempt, because a pod that waits for other pods is retried often.
		if patch != nil || time.Since(it.Reported) >= eventInterval {
			why := &finding.Error{Err: errors.New(message), Findings: results[i].Findings()}
			s.recorder.Event(pod, corev1.EventTypeWarning, "FailedScheduling", "%v", why)
			it.Reported = time.Now()
		}
		if patch != nil {
			ops = append(ops, sdk.PatchOp[*corev1.Pod](pod.Namespace, pod.Name, "status", types.StrategicMergePatchType, patch))
			of = append(of, pod)
		}
	}
	sending, cancel := context.WithTimeout(ctx, sendTimeout)
	defer cancel()
	for i, err := range batch.Each(sending, s.client.TransactEach, of, func(i int) sdk.Operation { return ops[i] }) {
		if err != nil && ctx.Err() == nil && !apierrors.IsNotFound(err) && !apierrors.IsConflict(err) {
			s.log.Warn("pod condition update failed", "namespace", of[i].Namespace, "pod", of[i].Name, "error", err)
		}
	}
}

// gates lists a pod's scheduling gates. The pod's condition has Kubernetes' text, which omits the names.
func gates(pod *corev1.Pod) string {
	var names []string
	for _, g := range pod.Spec.SchedulingGates {
		names = append(names, g.Name)
	}
	return "Scheduling is blocked due to non-empty scheduling gates: " + strings.Join(names, ", ")
}

// unschedulable returns the status patch that sets the PodScheduled condition and the nominated node, or nil
// if both are up to date. The UID precondition protects a newer pod with the same name.
func unschedulable(pod *corev1.Pod, message, nominated string) []byte {
	since := metav1.NewTime(time.Now())
	for _, c := range pod.Status.Conditions {
		if c.Type != corev1.PodScheduled || c.Status != corev1.ConditionFalse {
			continue
		}
		if c.Reason == corev1.PodReasonUnschedulable && c.Message == message && c.ObservedGeneration == pod.Generation && pod.Status.NominatedNodeName == nominated {
			return nil
		}
		since = c.LastTransitionTime
	}
	status := map[string]any{"conditions": []map[string]any{{
		"type": corev1.PodScheduled, "status": corev1.ConditionFalse, "reason": corev1.PodReasonUnschedulable,
		"message": message, "lastTransitionTime": since, "observedGeneration": pod.Generation,
	}}}
	if nominated != pod.Status.NominatedNodeName {
		status["nominatedNodeName"] = nominated
	}
	raw, err := json.Marshal(map[string]any{"metadata": map[string]any{"uid": pod.UID}, "status": status})
	if err != nil {
		// Strings and a time always marshal.
		panic(err)
	}
	return raw
}
