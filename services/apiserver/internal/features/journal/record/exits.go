package record

import (
	"slices"

	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// exit is a terminated container with its encoded ContainerStateTerminated.
type exit struct{ container, terminated string }

// exits returns the containers that a pod's update reports as terminated for the first time.
func (r *Recorder) exits(e state.Event) []exit {
	if r.record.Resource != pods || e.Entry == nil || e.Prev == nil {
		return nil
	}
	return newExits(r.before.body, r.after.body)
}

// newExits returns the terminations of a pod that are later than those in its previous version.
func newExits(before, after []byte) (exits []exit) {
	now := terminated(after)
	if len(now) == 0 {
		return nil
	}
	known := terminated(before)
	for _, x := range now {
		if !slices.Contains(known, x) {
			exits = append(exits, x)
			continue
		}
		// When a back-off ends, a known termination can become the state again, with an older one as the last state.
		exits = slices.DeleteFunc(exits, func(older exit) bool { return older.container == x.container })
	}
	return exits
}

// terminated returns the last and the current termination of each container in a pod's status, in that order.
func terminated(pod []byte) (exits []exit) {
	const (
		statusField                                       = 3
		containersField, initField, ephemeralField        = 8, 10, 13
		nameField, stateField, lastField, terminatedField = 1, 2, 3, 3
	)
	for f := first(find(pod, statusField)); f.number != 0; f = first(f.rest) {
		if f.number != containersField && f.number != initField && f.number != ephemeralField {
			continue
		}
		for _, value := range [...][]byte{find(f.value, lastField, terminatedField), find(f.value, stateField, terminatedField)} {
			if len(value) > 0 {
				exits = append(exits, exit{string(find(f.value, nameField)), string(value)})
			}
		}
	}
	return slices.Compact(exits)
}
