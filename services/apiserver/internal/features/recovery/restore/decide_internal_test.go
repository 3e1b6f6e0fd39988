package restore

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestTraceEndsAtTheGivenTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		r := originalRequest("s", request{}, w.volume("default"))
		r.Searched = true
		began := time.Now()
		time.Sleep(2 * traceFor) // The wall clock must not matter.
		for after, want := range map[time.Duration]action{time.Hour: trace, traceFor + time.Hour: finish} {
			if got := decide(w.view(), r, began.Add(after)).action; got != want {
				t.Errorf("after %v: action %d, want %d", after, got, want)
			}
		}
	})
}
