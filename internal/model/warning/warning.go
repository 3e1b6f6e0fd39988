// Package warning determines which of an object's warning events are still active. An event is kept for an
// hour even if its cause is fixed, so controllers record a second event that marks it as resolved.
package warning

import (
	"cmp"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/internal/text/clip"
)

// The reasons of the Normal event that resolves a warning. Outdated is used while the object has another
// warning with the same reason.
const (
	Resolved = "Resolved"
	Outdated = "Outdated"
)

// maxMessage is the longest event message that the API server accepts, in bytes.
const maxMessage = 1024

// Truncate shortens a message to the length that an event can hold.
func Truncate(message string) string {
	return clip.Bytes(message, maxMessage)
}

// ResolvedMessage returns the message of the event that resolves a warning. Do not reword it: controllers and
// clients of other versions compare it with stored events.
func ResolvedMessage(reason, message string) string {
	return Truncate("the warning " + reason + " no longer holds: " + message)
}

// Active returns the unresolved warnings among the events for one object name, newest first. It skips
// duplicates, and the events of an earlier object with that name.
func Active(events []*corev1.Event, uid types.UID) (out []*corev1.Event) {
	events = slices.Clone(events)
	// Timestamps have a resolution of one second. Event names end in a more precise time.
	slices.SortFunc(events, func(a, b *corev1.Event) int { return cmp.Or(Time(b).Compare(Time(a)), cmp.Compare(b.Name, a.Name)) })
	later := map[string]bool{}
	for _, e := range events {
		if e.InvolvedObject.UID != "" && e.InvolvedObject.UID != uid {
			continue
		}
		if e.Type == corev1.EventTypeWarning && !later[e.Message] && !later[ResolvedMessage(e.Reason, e.Message)] {
			out = append(out, e)
		}
		later[e.Message] = true
	}
	return out
}

// Quotes reports whether an event repeats a message from a status, after a short prefix. It compares only as much of the
// message as an event has space for.
func Quotes(e *corev1.Event, message string) bool {
	const maxPrefix = 100
	return message != "" && strings.Contains(e.Message, clip.Bytes(message, maxMessage-maxPrefix))
}

// Time returns when an event last occurred.
func Time(e *corev1.Event) time.Time {
	switch {
	case e.Series != nil:
		return e.Series.LastObservedTime.Time
	case !e.LastTimestamp.IsZero():
		return e.LastTimestamp.Time
	}
	return e.EventTime.Time
}
