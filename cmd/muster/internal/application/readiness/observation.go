package readiness

import (
	"context"
	"fmt"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/musterhq/muster/cmd/muster/internal/application/policy/observe"
	"github.com/musterhq/muster/internal/model/rollout"
	"github.com/musterhq/muster/sdk"
)

// podsInterval is how often the pods of a workload that is not ready are read.
const podsInterval = time.Second

// checkPods adjusts the verdict on a workload's status to its pods, and replaces a StatefulSet's broken pod.
func (w *Waiter) checkPods(ctx context.Context, a *awaited, u *unstructured.Unstructured, v verdict) verdict {
	isDue := v.state == ready || (v.state == waiting && time.Since(a.podsRead) >= podsInterval)
	if !isDue || (w.Observation == 0 && !w.RepairsStatefulSets) {
		return v
	}
	workload, selector := decodeWorkload(u)
	set, isSet := workload.(*appsv1.StatefulSet)
	repairs := isSet && w.RepairsStatefulSets && v.state == waiting
	if workload == nil || rollout.ProgressOf(workload).Paused || (w.Observation == 0 && !repairs) {
		return v
	}
	a.podsRead = time.Now()
	pods, err := readPods(ctx, w.Client, workload, selector)
	if err != nil {
		return verdict{state: waiting, why: err.Error(), phase: v.phase}
	}
	if repairs {
		w.repair(ctx, a, set, pods.all)
	}
	if w.Observation == 0 {
		return v
	}
	return a.observe(pods, observe.Period(workload, w.Observation), v)
}

// observe keeps a workload waiting until its pods have run for the period, and fails it if they keep exiting.
func (a *awaited) observe(pods workloadPods, period time.Duration, v verdict) verdict {
	doubts := a.observer.Observe(pods.current, period, time.Now())
	if i := slices.IndexFunc(doubts, func(d observe.Doubt) bool { return d.Failed }); i >= 0 && !pods.isChecked {
		d := doubts[i]
		v = failed("its pods keep exiting, and it was not rolled back")
		v.cause = problemOf(d.Failure())
		v.cause.pod = d.Pod.Name
		v.cause.previous = d.Container.State.Terminated == nil
		v.cause.text = "pod " + d.Pod.Name + ": " + v.cause.text
		return v
	}
	if v.state != ready || len(doubts) == 0 {
		return v
	}
	return pending(fmt.Sprintf("its pods must run for %v without a restart", period))
}

// decodeWorkload returns a Deployment, DaemonSet or StatefulSet, or else nil.
func decodeWorkload(u *unstructured.Unstructured) (metav1.Object, *metav1.LabelSelector) {
	decodes := func(kind string, into any) bool {
		isKind := u.GroupVersionKind() == appsv1.SchemeGroupVersion.WithKind(kind)
		return isKind && runtime.DefaultUnstructuredConverter.FromUnstructured(u.Object, into) == nil
	}
	if d := new(appsv1.Deployment); decodes("Deployment", d) {
		return d, d.Spec.Selector
	}
	if d := new(appsv1.DaemonSet); decodes("DaemonSet", d) {
		return d, d.Spec.Selector
	}
	if s := new(appsv1.StatefulSet); decodes("StatefulSet", s) {
		return s, s.Spec.Selector
	}
	return nil, nil
}

// workloadPods are the pods that match a workload's selector.
type workloadPods struct {
	// current are those of the workload's present template.
	all, current []*corev1.Pod
	// isChecked is true while a checked rollout decides whether the pods have failed.
	isChecked bool
}

func readPods(ctx context.Context, client *sdk.Client, workload metav1.Object, labels *metav1.LabelSelector) (pods workloadPods, err error) {
	selector, err := metav1.LabelSelectorAsSelector(labels)
	if err != nil {
		return pods, err
	}
	options := sdk.ListOptions{Namespace: workload.GetNamespace(), LabelSelector: selector.String()}
	revision, err := currentRevision(ctx, client, workload, options)
	if err != nil {
		return pods, fmt.Errorf("list its revisions: %w", err)
	}
	page, err := sdk.List[*corev1.Pod](ctx, client, options)
	if err != nil {
		return pods, fmt.Errorf("list its pods: %w", err)
	}
	pods.all = page.Items
	if revision == nil {
		return pods, nil
	}
	pods.isChecked = revision.State != nil && revision.State.Phase != rollout.Succeeded
	pods.current = slices.DeleteFunc(slices.Clone(pods.all), func(pod *corev1.Pod) bool { return !belongs(pod, workload, revision) })
	return pods, nil
}

func currentRevision(ctx context.Context, client *sdk.Client, workload metav1.Object, options sdk.ListOptions) (*rollout.Revision, error) {
	if _, isDeployment := workload.(*appsv1.Deployment); isDeployment {
		page, err := sdk.List[*appsv1.ReplicaSet](ctx, client, options)
		if err != nil {
			return nil, err
		}
		return rollout.Current(workload, page.Items), nil
	}
	page, err := sdk.List[*appsv1.ControllerRevision](ctx, client, options)
	if err != nil {
		return nil, err
	}
	return rollout.Current(workload, page.Items), nil
}

// belongs reports whether a pod is of a workload's revision.
func belongs(pod *corev1.Pod, workload metav1.Object, revision *rollout.Revision) bool {
	owner := metav1.GetControllerOfNoCopy(pod)
	hash := pod.Labels[appsv1.ControllerRevisionHashLabelKey]
	switch workload.(type) {
	case *appsv1.Deployment:
		return owner != nil && owner.Kind == "ReplicaSet" && owner.Name == revision.Name
	case *appsv1.DaemonSet:
		return metav1.IsControlledBy(pod, workload) && hash == revision.Hash
	}
	return metav1.IsControlledBy(pod, workload) && hash == revision.Name
}
