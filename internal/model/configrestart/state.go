package configrestart

import (
	"fmt"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
)

// StateAnnotation holds a pod's Mark, a space and the pod's UID. The UID keeps a copy of the annotation, for
// example in a pod template, from having any effect.
const StateAnnotation = "muster.io/restart-state"

// State is how far the restart of a pod is. Every state but Current means that the pod's configuration has changed.
type State string

// The states.
const (
	Current State = ""
	// Outdated pods must keep running for now.
	Outdated State = "outdated"
	// Due asks the pod's controller to replace the pod within the workload's update strategy.
	Due State = "due"
)

// recreating is how v0.6.0 writes Due once a pod of a Recreate Deployment terminates.
const recreating = "recreate"

// dueFormat adds the times of the Restart, in Unix seconds.
const dueFormat = string(Due) + ",%d,%d"

// Restart describes the changes that a workload's pods have yet to follow.
type Restart struct {
	// Began is the time of the first change.
	Began time.Time `json:"began,omitzero"`
	// Corrected is when one of the changed sources last changed again.
	Corrected time.Time `json:"corrected,omitzero"`
}

// Suspect reports whether the changes preceded the failure of a rollout, and none was corrected since. The time of the
// failure is in whole seconds, and is zero without a failure.
func (r Restart) Suspect(failed time.Time) bool {
	return !failed.IsZero() && r.Began.Before(failed.Add(time.Second)) && r.Corrected.Before(failed)
}

// Mark is the content of StateAnnotation. Only the state Due has a Restart.
type Mark struct {
	State State
	Restart
}

// MarkOf returns the pod's mark.
func MarkOf(pod *corev1.Pod) Mark {
	state, uid, _ := strings.Cut(pod.Annotations[StateAnnotation], " ")
	if uid == "" || uid != string(pod.UID) {
		return Mark{}
	}
	if state == recreating {
		return Mark{State: Due}
	}
	var began, corrected int64
	_, err := fmt.Sscanf(state, dueFormat, &began, &corrected)
	if err != nil {
		return Mark{State: Outdated}
	}
	return Mark{State: Due, Began: time.Unix(began, 0), Corrected: time.Unix(corrected, 0)}
}

// StateOf returns the state of the pod's mark.
func StateOf(pod *corev1.Pod) State { return MarkOf(pod).State }

// Marked reports whether the pod's configuration has changed.
func Marked(pod *corev1.Pod) bool { return StateOf(pod) != Current }

// Value returns the value of StateAnnotation that gives the pod this mark. It is empty for Current.
func (m Mark) Value(pod *corev1.Pod) string {
	state := string(m.State)
	switch m.State {
	case Current:
		return ""
	case Due:
		state = fmt.Sprintf(dueFormat, max(0, m.Began.Unix()), max(0, m.Corrected.Unix()))
	}
	return state + " " + string(pod.UID)
}
