package diagnosis

import (
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/warning"
)

// events returns the events of a namespaced object, oldest first. By convention, an event's name is its object's
// name, a dot and the time.
func (s *scan) events(k kind, obj metav1.Object) (out []*corev1.Event) {
	for _, e := range prefixed[corev1.Event](s, "events", obj.GetNamespace(), obj.GetName()+".") {
		if about := e.InvolvedObject; about.Kind == k.name && about.Name == obj.GetName() && (about.UID == "" || about.UID == obj.GetUID()) {
			out = append(out, e)
		}
	}
	return out
}

// warnings returns an object's active warnings, newest first. Reasons, if any, select among them.
func (s *scan) warnings(k kind, obj metav1.Object, reasons ...string) []*corev1.Event {
	return slices.DeleteFunc(warning.Active(s.events(k, obj), obj.GetUID()), func(e *corev1.Event) bool {
		return len(reasons) > 0 && !slices.Contains(reasons, e.Reason)
	})
}

// lastEvent returns an object's newest event with one of the reasons, or nil.
func (s *scan) lastEvent(k kind, obj metav1.Object, reasons ...string) (last *corev1.Event) {
	for _, e := range s.events(k, obj) {
		if slices.Contains(reasons, e.Reason) && (last == nil || !warning.Time(e).Before(warning.Time(last))) {
			last = e
		}
	}
	return last
}

// attached returns the findings of a pod's newest event that has any and is accepted, or nil.
func (s *scan) attached(pod *corev1.Pod, reason string, accept func(*corev1.Event, finding.Finding) bool) []finding.Finding {
	for _, e := range s.warnings(pods, pod, reason) {
		findings, _ := finding.Attached(e)
		if len(findings) > 0 && accept(e, findings[0]) {
			return findings
		}
	}
	return nil
}

// began returns when an event's condition began. A new leader repeats a warning in a new event, so the events
// with the same reason count back to the last one that reports a success.
func (s *scan) began(k kind, obj metav1.Object, e *corev1.Event) time.Time {
	var fixed time.Time
	if last := s.lastEvent(k, obj, warning.Resolved, "SuccessfulCreate"); last != nil {
		fixed = warning.Time(last)
	}
	first := earliest(e.FirstTimestamp.Time, e.EventTime.Time, warning.Time(e))
	for _, other := range s.events(k, obj) {
		if other.Reason == e.Reason && warning.Time(other).After(fixed) {
			first = earliest(first, other.FirstTimestamp.Time)
		}
	}
	return first
}
