package controller

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/musterhq/muster/internal/testing/randtest"
)

// TestQueueMergesRequests records the seconds at which a key is processed, which takes two seconds.
func TestQueueMergesRequests(t *testing.T) {
	key := Request{Name: "a"}
	for name, c := range map[string]struct {
		inProgress func(*queue)
		want       []int
	}{
		"queued twice":           {func(*queue) {}, []int{0}},
		"added in progress":      {func(q *queue) { q.add(key); q.add(key) }, []int{0, 2}},
		"shorter delay":          {func(q *queue) { q.addAfter(key, 9*time.Second); q.addAfter(key, 4*time.Second) }, []int{0, 5}},
		"longer delay":           {func(q *queue) { q.addAfter(key, 4*time.Second); q.addAfter(key, 9*time.Second) }, []int{0, 5}},
		"added during a delay":   {func(q *queue) { q.addAfter(key, 9*time.Second); q.add(key) }, []int{0, 2, 10}},
		"in progress at the end": {func(q *queue) { q.addAfter(key, 58*time.Second) }, []int{0, 59}},
		"due after the end":      {func(q *queue) { q.addAfter(key, time.Hour) }, []int{0}},
	} {
		randtest.Bubble(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			q, start := newQueue(RunnerConfig{Workers: 4}), time.Now()
			q.add(key)
			q.add(key)
			time.AfterFunc(time.Second, func() { c.inProgress(q) })
			var got []int
			q.run(ctx, func(Request) {
				at := int(time.Since(start).Seconds())
				time.Sleep(2 * time.Second)
				got = append(got, at)
			})
			atEnd := len(got)
			q.add(key)
			time.Sleep(2 * time.Hour)
			if !slices.Equal(got, c.want) || atEnd != len(got) {
				t.Errorf("%s: processed at %v, %d times before run returned; want %v", name, got, atEnd, c.want)
			}
		})
	}
}
