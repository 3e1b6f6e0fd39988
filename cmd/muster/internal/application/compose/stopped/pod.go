package stopped

import (
	"strconv"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/internal/model/numbering"
	"github.com/musterhq/muster/internal/model/podstate"
)

// unknownCode is Docker's code for a container whose exit it has not seen.
const unknownCode = 255

// Summarize returns the records of pods. A container that still runs counts as having exited now.
func Summarize(pods []*corev1.Pod, now metav1.Time) (summaries []Pod) {
	for _, pod := range pods {
		p := Pod{Name: pod.Name, UID: pod.UID, Node: pod.Spec.NodeName, Created: pod.CreationTimestamp, Exits: map[string]Exit{}}
		p.Number = numbering.Number(pod)
		for _, status := range pod.Status.ContainerStatuses {
			exit := podstate.LastExit(&status)
			if status.State.Running != nil {
				p.Exits[status.Name] = Exit{Code: unknownCode, At: now}
			} else if exit != nil {
				p.Exits[status.Name] = Exit{Code: exit.ExitCode, At: exit.FinishedAt}
			}
		}
		summaries = append(summaries, p)
	}
	return summaries
}

// Expand returns the pod as if its containers had been stopped in place.
func (p Pod) Expand(template *corev1.PodTemplateSpec) *corev1.Pod {
	pod := &corev1.Pod{Name: p.Name, UID: p.UID, CreationTimestamp: p.Created, Spec: template.Spec}
	pod.Spec.NodeName = p.Node
	if p.Number > 0 {
		pod.Labels = map[string]string{dockercompat.Replica: strconv.Itoa(p.Number)}
	}
	for _, container := range template.Spec.Containers {
		status := corev1.ContainerStatus{Name: container.Name}
		if exit, hasRun := p.Exits[container.Name]; hasRun {
			status.State.Terminated = &corev1.ContainerStateTerminated{
				Reason:     dockercompat.ReasonStopped,
				ExitCode:   exit.Code,
				FinishedAt: exit.At,
			}
		} else {
			status.State.Waiting = &corev1.ContainerStateWaiting{Reason: dockercompat.ReasonStopped}
		}
		pod.Status.ContainerStatuses = append(pod.Status.ContainerStatuses, status)
	}
	return pod
}
