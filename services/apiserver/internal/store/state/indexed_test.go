package state_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/musterhq/muster/internal/testing/randtest"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// TestIndexedMatchesAScan reads current and earlier views while entries move between index values, and while the
// history is compacted.
func TestIndexedMatchesAScan(t *testing.T) {
	random := randtest.New(t)
	pick := func(n int) string { return fmt.Sprint(random.IntN(n)) }
	s := state.NewWithLimits(state.Limits{Events: 30, Bytes: 1 << 20})
	var views []state.View
	for range 3000 {
		switch k, n := key("pods", pick(2), pick(10)), random.IntN(100); {
		case n == 0:
			s.Forget(s.Revision())
		case n < 30:
			do(s, remove(k))
		default:
			do(s, put(k, "value", pick(5), pick(5)))
		}
		views = append(views, s.View())
		view, value := views[max(0, len(views)-1-random.IntN(2)*random.IntN(40))], pick(5)
		want := slices.DeleteFunc(slices.Collect(view.List("pods", "")), func(e *state.Entry) bool { return !slices.Contains(e.Index(), value) })
		if got := slices.Collect(s.Indexed(view, "pods", value)); !slices.Equal(got, want) {
			t.Fatalf("value %s at revision %d of %d: got %v, want %v", value, view.Revision(), s.Revision(), got, want)
		}
	}
}
