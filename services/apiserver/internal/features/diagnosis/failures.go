package diagnosis

import (
	"cmp"
	"maps"
	"slices"
	"time"

	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
)

// The recent requests of a backend are those of the RecentPeriod, and as many earlier requests as it takes to have
// RecentSuccesses. The period is long enough to show failures that recur every few minutes.
const (
	RecentPeriod    = 10 * time.Minute
	RecentSuccesses = 20
)

const (
	// minFailures is the number of consecutive failed requests from which a backend is down.
	minFailures = 3
	// notableShare is the share of failed requests from which a backend is degraded.
	notableShare = 0.05
)

// Succeeded returns the number of requests that have not failed.
func (i Interval) Succeeded() int { return max(i.Requests-i.failed(), 0) }

func (i Interval) failed() (n int) {
	for _, count := range i.Faults {
		n += count
	}
	return n
}

// fails ignores the stray errors of a busy site, which would keep an outage from ever ending.
func (i Interval) fails() bool {
	return len(i.Faults) > 0 && float64(i.failed()) >= notableShare/2*float64(i.Requests)
}

// Recent returns the sorted intervals that have recent requests. It may modify its argument.
func Recent(intervals []Interval, now time.Time) []Interval {
	intervals = slices.DeleteFunc(intervals, func(i Interval) bool { return i.Requests == 0 && len(i.Faults) == 0 })
	succeeded := 0
	for n, i := range slices.Backward(intervals) {
		if succeeded >= RecentSuccesses && now.Sub(i.End) > RecentPeriod {
			return intervals[n+1:]
		}
		succeeded += i.Succeeded()
	}
	return intervals
}

// startingAt returns the sorted intervals that begin at or after a time.
func startingAt(intervals []Interval, t time.Time) []Interval {
	first := slices.IndexFunc(intervals, func(i Interval) bool { return !i.Start.Before(t) })
	if first < 0 {
		return nil
	}
	return intervals[first:]
}

// unrepaired returns the intervals after a change. If the next requests have failed as well, the change has repaired
// nothing, and the outage that preceded it continues.
func unrepaired(intervals []Interval, changed time.Time) []Interval {
	first := len(intervals) - len(startingAt(intervals, changed))
	if first == len(intervals) || intervals[first].Succeeded() > 0 {
		return intervals[first:]
	}
	for first > 0 && intervals[first-1].Succeeded() == 0 {
		first--
	}
	return intervals[first:]
}

// burst is a run of intervals with failures.
type burst struct {
	// start is the position of its first interval.
	start            int
	requests, failed int
	// calm counts the requests between the burst and the next, or the present.
	calm int
}

func burstsIn(intervals []Interval) (all []burst) {
	for n, i := range intervals {
		if i.fails() && (n == 0 || !intervals[n-1].fails()) {
			all = append(all, burst{start: n})
		}
		if len(all) == 0 {
			continue
		}
		if b := &all[len(all)-1]; i.fails() {
			b.requests += max(i.Requests, i.failed())
			b.failed += i.failed()
		} else {
			b.calm += i.Requests
		}
	}
	return all
}

// episodeOf returns the last bursts that together have a notable share of failures, or else only the last burst. Stray
// errors do not turn one outage into a pattern.
func episodeOf(bursts []burst) []burst {
	first := len(bursts) - 1
	var requests, failed, largest int
	for n, b := range slices.Backward(bursts) {
		requests += b.requests + b.calm
		failed += b.failed
		largest = max(largest, b.failed)
		if failed-largest >= minFailures && float64(failed) >= notableShare*float64(requests) {
			first = n
		}
	}
	return bursts[first:]
}

// failures summarizes the requests from the first failure of an episode on.
type failures struct {
	requests, failed int
	// first is the start of the episode, or of the outage if the backend is down. last is the end of the last failure.
	first, last time.Time
	// fault is the most frequent.
	fault string
	// endpoints is the sum of Interval.Endpoints.
	endpoints map[string]int
	// down is set if the last requests have all failed, and wasDown if that was true at any time of the episode.
	down, wasDown bool
	// recurring is set if requests have succeeded between the failures.
	recurring bool
}

// failuresIn returns the failures in sorted intervals, or nil if they are few or over. Time alone never ends them: they are
// over after more than twice as many successes as there have been between two failures. One success thus ends an outage.
func failuresIn(intervals []Interval, now time.Time) *failures {
	bursts := burstsIn(intervals)
	if len(bursts) == 0 {
		return nil
	}
	bursts = episodeOf(bursts)
	pause := 0
	for n, b := range bursts {
		pause = max(pause, (b.requests-b.failed)/b.failed)
		if n > 0 {
			pause = max(pause, bursts[n-1].calm)
		}
	}
	if bursts[len(bursts)-1].calm > 2*pause {
		return nil
	}
	episode := intervals[bursts[0].start:]
	f := summarize(episode)
	f.findOutages(episode, now)
	degraded := f.failed >= minFailures && float64(f.failed) >= notableShare*float64(f.requests) && f.last.Sub(f.first) > shortGrace
	if !f.down && !degraded {
		return nil
	}
	return f
}

func summarize(episode []Interval) *failures {
	f := &failures{endpoints: map[string]int{}}
	byFault := map[string]int{}
	// between is the end of the first successes after the first failure.
	var between time.Time
	for _, i := range episode {
		f.first = cmp.Or(f.first, i.Start)
		f.requests += max(i.Requests, i.failed())
		if i.fails() {
			f.failed += i.failed()
			f.last = i.End
			f.recurring = f.recurring || (!between.IsZero() && !i.Start.Before(between))
			addCounts(byFault, i.Faults)
			addCounts(f.endpoints, i.Endpoints)
		}
		if i.Succeeded() > 0 && !i.Start.Before(episode[0].End) {
			between = earliest(between, i.End)
		}
	}
	for _, fault := range slices.Sorted(maps.Keys(byFault)) {
		if byFault[fault] > byFault[f.fault] {
			f.fault = fault
		}
	}
	return f
}

func addCounts(sum, counts map[string]int) {
	for key, n := range counts {
		sum[key] += n
	}
}

// findOutages looks for runs of intervals without any success. shortGrace gives the next sample the time to refute a run.
func (f *failures) findOutages(episode []Interval, now time.Time) {
	var start time.Time
	failed := 0
	for _, i := range episode {
		if i.Succeeded() > 0 {
			start = time.Time{}
			failed = 0
			continue
		}
		start = earliest(start, i.Start)
		failed += i.failed()
		f.wasDown = f.wasDown || (failed >= minFailures && i.End.Sub(start) > shortGrace)
	}
	f.down = failed >= minFailures && now.Sub(start) > shortGrace
	if f.down && f.recurring {
		f.first = start
	}
}

func (f *failures) health() viewv1.Health {
	if f.down || f.wasDown || 2*f.failed > f.requests {
		return failing
	}
	return degraded
}
