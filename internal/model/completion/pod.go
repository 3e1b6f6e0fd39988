package completion

import (
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/bounded"
	"github.com/musterhq/muster/internal/model/poddata"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/internal/model/restart"
)

// PodAnnotation holds the Run that a pod takes over from an earlier pod.
const PodAnnotation = "muster.io/completed-earlier"

// Advice says how to run finished work again.
const Advice = "To run it again, change the pod template, or use `muster compose up SERVICE`."

const inheritedMessage = "Not started, because an earlier pod has completed this work. " + Advice

// Result returns the work that all replicas among the pods have completed. running is true if there are replicas, but
// no such work.
func Result(pods []*corev1.Pod) (run Run, running bool) {
	for _, pod := range pods {
		if !podstate.Replica(pod) {
			continue
		}
		run.Replicas++
		for _, c := range pod.Status.ContainerStatuses {
			if exit := c.State.Terminated; exit != nil && exit.FinishedAt.After(run.FinishedAt.Time) {
				run.FinishedAt = exit.FinishedAt
			}
		}
		if podstate.KeptCompleted(pod) {
			continue
		}
		names := completedWriters(pod)
		if len(run.Containers) > 0 {
			names = slices.DeleteFunc(names, func(name string) bool { return !slices.Contains(run.Containers, name) })
		}
		if len(names) == 0 {
			return Run{}, true
		}
		run.Containers = names
	}
	return run, false
}

// completedWriters returns the completed containers of a running pod that can write to data which outlives the pod.
// Other containers may prepare the pod itself, such as its routes, and must run in each pod.
func completedWriters(pod *corev1.Pod) []string {
	var names []string
	for _, c := range pod.Spec.Containers {
		completed := slices.ContainsFunc(pod.Status.ContainerStatuses, func(s corev1.ContainerStatus) bool {
			interrupted := podstate.Rebooted(&s) || podstate.StoppedOnRequest(&s)
			return s.Name == c.Name && s.State.Terminated != nil && s.State.Terminated.ExitCode == 0 && !interrupted
		})
		if !completed || restart.On(&pod.Spec, &c, 0) != restart.None {
			continue
		}
		alone := corev1.PodSpec{Volumes: pod.Spec.Volumes, Containers: []corev1.Container{c}}
		if slices.ContainsFunc(poddata.Of(&alone), func(l poddata.Location) bool { return l.Writable }) {
			names = append(names, c.Name)
		}
	}
	return names
}

// HandOver makes a pod that is about to be created take over the run.
func (run Run) HandOver(pod *corev1.Pod) {
	metav1.SetMetaDataAnnotation(&pod.ObjectMeta, PodAnnotation, encode(run))
}

// Inherit sets the initial status of a pod that takes over a run. A pod that has succeeded is never scheduled, and an
// agent does not start a container whose status is final.
func Inherit(pod *corev1.Pod) {
	text := pod.Annotations[PodAnnotation]
	if text == "" || !Applies(&pod.ObjectMeta) || metav1.GetControllerOfNoCopy(pod) == nil {
		return
	}
	var run Run
	if bounded.UnmarshalJSON([]byte(text), &run) != nil {
		return
	}
	whole := len(run.Containers) == 0
	for _, c := range pod.Spec.Containers {
		status := corev1.ContainerStatus{Name: c.Name, Image: c.Image, Started: new(false)}
		if whole || slices.Contains(run.Containers, c.Name) {
			status.State.Terminated = &corev1.ContainerStateTerminated{
				Reason: "Completed", Message: inheritedMessage, StartedAt: run.FinishedAt, FinishedAt: run.FinishedAt,
			}
		} else {
			status.State.Waiting = &corev1.ContainerStateWaiting{Reason: "ContainerCreating"}
		}
		pod.Status.ContainerStatuses = append(pod.Status.ContainerStatuses, status)
	}
	if whole {
		pod.Status.Phase = corev1.PodSucceeded
		pod.Status.Message = inheritedMessage
	}
}
