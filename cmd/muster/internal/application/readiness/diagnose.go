package readiness

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/musterhq/muster/cmd/muster/internal/client/warnings"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/sdk"
)

// problem is the reason why an object is not ready.
type problem struct {
	// key identifies the problem even if its text changes, as it does between image pull retries.
	key  string
	text string
	// parentMissing is set if text names a missing GatewayClass, Gateway or ListenerSet, and adds advice.
	parentMissing bool
	// log names the container whose log may help. previous selects its previous run.
	pod, log string
	previous bool
}

// diagnose finds out why an object is not ready, from its pods or else from its events.
func (w *Waiter) diagnose(ctx context.Context, u *unstructured.Unstructured) problem {
	pods := w.pods(ctx, u)
	// Newest first: those pods come from the current template.
	slices.SortFunc(pods, func(a, b *corev1.Pod) int {
		return cmp.Or(b.CreationTimestamp.Compare(a.CreationTimestamp.Time), strings.Compare(a.Name, b.Name))
	})
	for _, pod := range pods {
		t := podProblem(pod)
		if t.key == "" {
			continue
		}
		if t.text == "" {
			t.text = cmp.Or(w.event(ctx, "Pod", pod).text, t.key)
		}
		t.pod = pod.Name
		if u.GetKind() != "Pod" {
			t.text = "pod " + pod.Name + ": " + t.text
		}
		return t
	}
	if c, ok := condition(u, "ReplicaFailure"); ok && c.Status == metav1.ConditionTrue {
		return problem{key: c.Reason, text: c.Message}
	}
	if len(pods) == 0 {
		return w.event(ctx, u.GetKind(), u)
	}
	return problem{}
}

// pods returns a workload's pods, or the object itself if it is a pod.
func (w *Waiter) pods(ctx context.Context, u *unstructured.Unstructured) []*corev1.Pod {
	if u.GroupVersionKind() == corev1.SchemeGroupVersion.WithKind("Pod") {
		pod := &corev1.Pod{}
		if err := runtime.DefaultUnstructuredConverter.FromUnstructured(u.Object, pod); err != nil {
			return nil
		}
		return []*corev1.Pod{pod}
	}
	if !slices.Contains([]string{"apps", "batch"}, u.GroupVersionKind().Group) {
		return nil
	}
	raw, _, _ := unstructured.NestedMap(u.Object, "spec", "selector")
	if raw == nil {
		return nil
	}
	wanted := &metav1.LabelSelector{}
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(raw, wanted); err != nil {
		return nil
	}
	selector, err := metav1.LabelSelectorAsSelector(wanted)
	if err != nil {
		return nil
	}
	page, err := sdk.List[*corev1.Pod](ctx, w.Client, sdk.ListOptions{Namespace: u.GetNamespace(), LabelSelector: selector.String()})
	if err != nil {
		return nil // The diagnosis is best effort.
	}
	return page.Items
}

// event returns the problem that an object's latest active warning event reports.
func (w *Waiter) event(ctx context.Context, kind string, obj metav1.Object) problem {
	active, err := warnings.Active(ctx, w.Client, kind, obj)
	if err != nil || len(active) == 0 {
		return problem{}
	}
	latest := active[0]
	return problem{
		key:           latest.Message,
		text:          latest.Message,
		parentMissing: latest.Reason == "UnknownClass" || latest.Reason == "UnknownParent",
	}
}

// podProblem returns what is wrong with a pod. If the text is empty, the caller uses the pod's events.
func podProblem(pod *corev1.Pod) problem {
	if pod.DeletionTimestamp != nil || pod.Status.Phase == corev1.PodSucceeded {
		return problem{}
	}
	if f := podstate.FailureOf(pod); f.Cause != "" {
		return problemOf(f)
	}
	if c := podstate.Condition(pod, corev1.PodScheduled); c != nil && c.Status == corev1.ConditionFalse {
		return problem{key: c.Reason, text: "not scheduled yet: " + c.Message}
	}
	if c := podstate.Condition(pod, corev1.PodReady); c != nil && c.Status != corev1.ConditionTrue {
		return problem{key: "not ready"}
	}
	if pod.Status.Phase == corev1.PodPending || pod.Status.Phase == "" {
		return problem{key: "starting"}
	}
	return problem{}
}

func problemOf(f podstate.Failure) problem {
	c := f.Container
	ended := f.Exit
	previous := f.Persistent()
	switch {
	case f.Cause == podstate.Unschedulable:
		return problem{key: "unschedulable", text: "unschedulable: " + f.Message}
	case c == nil:
		return problem{key: f.Reason, text: f.Reason + ": " + f.Message}
	case f.Cause == podstate.ImagePull:
		text := fmt.Sprintf("container %s cannot pull its image: %s: %s", c.Name, f.Reason, cmp.Or(f.Message, c.Image))
		return problem{key: "image " + c.Image, text: text}
	case ended == nil:
		return problem{key: c.Name + f.Reason, text: fmt.Sprintf("container %s: %s: %s", c.Name, f.Reason, f.Message)}
	}
	again := ""
	if c.RestartCount > 1 || previous {
		again = " repeatedly"
	}
	text := fmt.Sprintf("container %s exited%s with code %d", c.Name, again, ended.ExitCode)
	if ended.Reason != "" && ended.Reason != "Error" && ended.Reason != "Completed" {
		text += " (" + ended.Reason + ")"
	}
	return problem{key: text, text: text, log: c.Name, previous: previous}
}
