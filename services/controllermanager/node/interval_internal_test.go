package node

import (
	"testing"
	"time"

	"github.com/musterhq/muster/internal/testing/randtest"
)

// TestMoreNodesAreProbedLessOften has none wait for so long that its agent closes the connection.
func TestMoreNodesAreProbedLessOften(t *testing.T) {
	well := Report{Outcome: Responded, Ready: true}
	for _, tc := range []struct {
		report      Report
		nodes       int
		least, most time.Duration
	}{
		{well, 1, 4 * time.Second, 6 * time.Second},
		{well, 2_500, 4 * time.Second, 6 * time.Second},
		{well, 4_000, 6500 * time.Millisecond, 9 * time.Second},
		{well, 100_000, 8500 * time.Millisecond, 12 * time.Second},
		{Report{Outcome: NoResponse}, 100_000, time.Second, time.Second},
		{Report{Outcome: Responded}, 100_000, 250 * time.Millisecond, 250 * time.Millisecond},
	} {
		randtest.Bubble(t, func(t *testing.T) {
			for range 1000 {
				time.Sleep(time.Millisecond)
				if got := nextProbe(tc.report, tc.nodes); got < tc.least || got > tc.most {
					t.Fatalf("%+v of %d nodes: the next probe after %v, want %v to %v", tc.report, tc.nodes, got, tc.least, tc.most)
				}
			}
		})
	}
}
