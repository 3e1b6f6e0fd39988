package diagnosis

import (
	"cmp"
	"maps"
	"slices"
	"time"

	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
)

// The requests of a route fail if all of these thresholds are reached.
const (
	minFailures     = 3
	minFailureShare = 0.1
	// minFailureSpan is the time between the first and the last sample with failures. It excludes a single burst.
	minFailureSpan = 10 * time.Second
	// maxFailureAge is the age of the last failure.
	maxFailureAge = 90 * time.Second
	// missedFailures ends the problem: the requests since the last failure would have had that many at the earlier share.
	missedFailures = 5
	// shareWindow is the period in which requests count, unless the failures are intermittent.
	shareWindow = 5 * time.Minute
)

// minDownSpan is how long most requests must fail for a route to be down, however many have succeeded before.
const minDownSpan = time.Minute

// Intermittent failures have successes between them.
const (
	// minIntermittentSpan replaces minFailureSpan.
	minIntermittentSpan = 40 * time.Second
	// The failures are over after twice their longest pause plus minCalm, and after maxCalm at the latest.
	minCalm = 45 * time.Second
	maxCalm = 5 * time.Minute
)

// Occasional failures are a smaller share that lasts for minIntermittentSpan. They are a problem, but raise no alert.
const (
	minOccasionalShare = 0.01
	occasionalWindow   = 2 * time.Minute
)

// failures summarizes the requests from the start of some intervals to their last failure.
type failures struct {
	requests, failed int
	first, last      time.Time
	// fault is the most frequent.
	fault string
	// since counts the requests after the last failure.
	since int
	// pause is the longest time between two failures.
	pause time.Duration
	// wasDown is set if a streak has lasted for minDownSpan.
	wasDown bool
}

// streak counts the requests of consecutive samples, of which most have failed.
type streak struct {
	start, end       time.Time
	requests, failed int
}

// add counts a sample with failures. requests includes the samples since the last call. The streak restarts when most
// requests have succeeded, so that an earlier, smaller share of failures does not dilute an outage.
func (s *streak) add(i Interval, requests int) {
	if !s.mostFailed() || i.Start.Sub(s.end) > minFailureSpan {
		*s = streak{start: i.Start}
		requests = i.Requests
	}
	s.end = i.End
	s.requests += requests
	s.failed += i.failed()
}

func (s *streak) mostFailed() bool { return 2*s.failed > s.requests }

func (s *streak) isDown() bool { return s.mostFailed() && s.end.Sub(s.start) >= minDownSpan }

func (i Interval) failed() (n int) {
	for _, count := range i.Faults {
		n += count
	}
	return n
}

// fails ignores the occasional errors of a busy site, which would keep an outage from ever ending.
func (i Interval) fails() bool { return i.approaches(minFailureShare) }

// approaches reports whether at least half of a share of the requests have failed.
func (i Interval) approaches(share float64) bool {
	return i.failed() > 0 && float64(i.failed()) >= share/2*float64(i.Requests)
}

// startingAt returns the sorted intervals that begin at or after a time.
func startingAt(intervals []Interval, t time.Time) []Interval {
	first := slices.IndexFunc(intervals, func(i Interval) bool { return !i.Start.Before(t) })
	if first < 0 {
		return nil
	}
	return intervals[first:]
}

// countFailures returns the failures in sorted intervals, or nil if they are few.
func countFailures(intervals []Interval, minShare float64) *failures {
	var f failures
	byFault := map[string]int{}
	var current streak
	burst := 0
	largestBurst := 0
	for _, i := range intervals {
		f.since += i.Requests
		if !i.approaches(minShare) {
			continue
		}
		for fault, n := range i.Faults {
			byFault[fault] += n
		}
		f.failed += i.failed()
		f.requests = max(f.requests+f.since, f.failed)
		current.add(i, f.since)
		f.wasDown = f.wasDown || current.isDown()
		f.since = 0
		if pause := i.Start.Sub(f.last); !f.last.IsZero() && pause > minFailureSpan {
			f.pause = max(f.pause, pause)
			burst = 0
		}
		burst += i.failed()
		largestBurst = max(largestBurst, burst)
		f.first = earliest(f.first, i.End)
		f.last = i.End
	}
	if f.failed < minFailures || f.last.Sub(f.first) < minFailureSpan || f.share() < minShare {
		return nil
	}
	if f.failed-largestBurst < minFailures { // A stray error does not turn one outage into a pattern.
		f.pause = 0
	}
	f.fault = slices.MaxFunc(slices.Sorted(maps.Keys(byFault)), func(a, b string) int { return cmp.Compare(byFault[a], byFault[b]) })
	return &f
}

func (f *failures) share() float64 { return float64(f.failed) / float64(f.requests) }

func (f *failures) health() viewv1.Health {
	if f.wasDown || 2*f.failed > f.requests {
		return failing
	}
	return degraded
}

// ended reports whether the failures are old, or enough requests have succeeded since.
func (f *failures) ended(now time.Time) bool {
	return now.Sub(f.last) > maxFailureAge || f.share()*float64(f.since) >= missedFailures
}

// failuresIn returns the failures in the sorted intervals after a time, or nil if they are few or over.
func failuresIn(intervals []Interval, after, now time.Time) *failures {
	f := countFailures(startingAt(intervals, latest(after, now.Add(-shareWindow))), minFailureShare)
	if f == nil || f.ended(now) {
		return nil
	}
	return f
}

// occasionalFailuresIn is failuresIn for occasional failures.
func occasionalFailuresIn(intervals []Interval, after, now time.Time) *failures {
	f := countFailures(startingAt(intervals, latest(after, now.Add(-occasionalWindow))), minOccasionalShare)
	if f == nil || f.last.Sub(f.first) < minIntermittentSpan || f.ended(now) {
		return nil
	}
	return f
}

// intermittentFailuresIn is failuresIn for failures that come and go. Their share counts from a failure, so that earlier
// successes do not delay the problem, and they last through their pauses.
func intermittentFailuresIn(intervals []Interval, after, now time.Time) *failures {
	intervals = startingAt(intervals, after)
	var tried time.Time
	for n, first := range intervals {
		if !first.fails() || first.End.Sub(tried) < minFailureSpan { // All nodes have an interval for each sample.
			continue
		}
		tried = first.End
		f := countFailures(intervals[n:], minFailureShare)
		if f == nil || f.last.Sub(f.first) < minIntermittentSpan {
			continue
		}
		succeededBetween := slices.ContainsFunc(intervals[n:], func(i Interval) bool {
			return !i.Start.Before(f.first) && i.End.Add(minFailureSpan).Before(f.last) && i.Requests > i.failed()
		})
		isCalm := now.Sub(f.last) > min(2*f.pause+minCalm, maxCalm)
		if !succeededBetween || (isCalm && f.ended(now)) {
			return nil
		}
		return f
	}
	return nil
}
