package uptime

import (
	"slices"
	"time"
)

const (
	// Window is the period in which downtime adds up.
	Window = 10 * time.Minute
	// budget is a fifth of the Window, less a margin for the delay of the statuses.
	budget = Window/5 - 10*time.Second
	// A workload that has had manyOutages has the smallBudget.
	manyOutages = 5
	smallBudget = time.Minute
	// minExcess is how long downtime stays excessive at least. An alert is sent only if its problem lasts for 90 seconds.
	minExcess = 150 * time.Second
	// minOutage excludes the past outages that a server sees in quick succession while it replays the Raft log.
	minOutage = 500 * time.Millisecond
	// resolution is the period within which outages are merged. With maxOutages, it bounds the memory of a workload.
	resolution = 10 * time.Second
	maxOutages = 128
)

// Downtime describes the time for which a workload had no ready pod in the Window, without starts, rollouts and drains.
type Downtime struct {
	Total   time.Duration
	Outages int
	// First is the start of the first outage. Current is that of the outage in progress, if there is one.
	First, Current time.Time
	// Excessive is set if Total has exceeded the budget, and the workload has not been stable since.
	Excessive bool
	// Flapping is set if several outages have followed the last change of the pod template, and another is likely.
	Flapping bool
	// Last is the end of the last outage that has ended. Calm is how long a flapping workload must work to count as stable.
	Last time.Time
	Calm time.Duration
	// Excused is the last time at which the workload was down for a reason that does not count.
	Excused time.Time
}

// outage is a period without a ready pod, or several short periods.
type outage struct {
	start, end time.Time
	reason     Reason
	down       time.Duration
	count      int
}

func (o *outage) excused() bool { return o.reason == Planned || o.reason == Drained }

// workload is the history of one workload.
type workload struct {
	// past has the outages that have ended and were not excused, oldest first. current may be nil.
	past    []outage
	current *outage
	// exceeded is when the downtime became excessive, or zero. flapsUntil is when a flapping workload counts as stable.
	exceeded, flapsUntil time.Time
	// excused is the end of the last outage that did not count, and changed is the last change of the pod template.
	excused, changed time.Time
	// disrupted and disruption describe the last call of Record.Disrupted.
	disrupted  time.Time
	disruption Reason
	// rolledOut is the last generation whose rollout has excused an outage.
	rolledOut int64
}

// counted returns the outages in the Window that are downtime. The current outage ends now.
func (w *workload) counted(now time.Time) []outage {
	var all []outage
	for _, o := range w.past {
		if now.Sub(o.end) < Window {
			all = append(all, o)
		}
	}
	if o := w.current; o != nil && !o.excused() {
		all = append(all, outage{start: o.start, end: now, reason: o.reason, down: now.Sub(o.start), count: 1})
	}
	return withoutSingleReboot(all)
}

// withoutSingleReboot drops the outages of lost nodes if they are one event. That is maintenance, or the node's own problem.
func withoutSingleReboot(all []outage) []outage {
	isLost := func(o outage) bool { return o.reason == NodeLost }
	first := slices.IndexFunc(all, isLost)
	if first < 0 {
		return all
	}
	isAnother := func(o outage) bool { return isLost(o) && o.start.Sub(all[first].end) > disruptionDelay }
	if slices.ContainsFunc(all, isAnother) {
		return all
	}
	return slices.DeleteFunc(all, isLost)
}

// isDown reports whether the last of the counted outages is in progress.
func (w *workload) isDown(counted []outage) bool {
	return w.current != nil && len(counted) > 0 && counted[len(counted)-1].start.Equal(w.current.start)
}

// sum returns the downtime in the Window, and the number of outages.
func sum(outages []outage, now time.Time) (total time.Duration, count int) {
	for _, o := range outages {
		down := o.down
		if inWindow := o.end.Sub(now.Add(-Window)); inWindow < down {
			down = inWindow
		}
		total += down
		count += o.count
	}
	return total, count
}

// stableAt returns when a workload counts as stable: after twice the longest time between its outages. It is zero if
// there was only one outage since the last change.
func (w *workload) stableAt(counted []outage) time.Time {
	var longest time.Duration
	var last time.Time
	count := 0
	for _, o := range counted {
		if o.start.Before(w.changed) {
			continue
		}
		if count > 0 {
			longest = max(longest, o.start.Sub(last))
		}
		last = o.end
		count += o.count
	}
	if count < 2 {
		return time.Time{}
	}
	return last.Add(min(max(2*longest, minExcess), Window))
}

// checkBudget notes when the current outage has made the downtime excessive.
func (w *workload) checkBudget(counted []outage, now time.Time) {
	if !w.exceeded.IsZero() {
		return
	}
	total, count := sum(counted, now)
	limit := budget
	if count >= manyOutages {
		limit = smallBudget
	}
	if total >= limit {
		w.exceeded = now.Add(-min(total-limit, now.Sub(w.current.start)))
	}
}

// repaired reports whether the pod template has changed during or after the excessive downtime.
func (w *workload) repaired() bool { return !w.changed.Before(w.exceeded.Add(-budget)) }

// lingers reports whether the downtime is excessive even while the workload has a ready pod.
func (w *workload) lingers(now time.Time) bool {
	if w.exceeded.IsZero() {
		return false
	}
	awaitsAlert := now.Sub(w.exceeded) < minExcess && !w.repaired()
	return awaitsAlert || now.Before(w.flapsUntil)
}

func (w *workload) beginOutage(reason Reason, now time.Time) {
	if !w.exceeded.IsZero() && !w.lingers(now) {
		if w.repaired() {
			w.past = nil
		}
		w.exceeded = time.Time{}
	}
	w.current = &outage{start: now, reason: reason}
}

func (w *workload) endOutage(now time.Time) {
	if !w.current.excused() && now.Sub(w.current.start) < minOutage {
		w.current = nil
		return
	}
	counted := w.counted(now)
	if w.isDown(counted) {
		w.checkBudget(counted, now)
		// Half the budget keeps a workload near the limit from being reported again and again.
		if total, _ := sum(counted, now); !w.exceeded.IsZero() && total >= budget/2 {
			w.flapsUntil = w.stableAt(counted)
		}
	} else {
		w.excused = now
	}
	ended := *w.current
	w.current = nil
	if !ended.excused() {
		w.remember(outage{start: ended.start, end: now, reason: ended.reason, down: now.Sub(ended.start), count: 1})
	}
}

func (w *workload) remember(ended outage) {
	w.past = slices.DeleteFunc(w.past, func(o outage) bool { return ended.end.Sub(o.end) >= Window })
	if n := len(w.past); n > 0 {
		last := &w.past[n-1]
		if last.reason == ended.reason && ended.end.Sub(last.start) < resolution {
			last.end = ended.end
			last.down += ended.down
			last.count++
			return
		}
	}
	w.past = append(w.past[max(len(w.past)-maxOutages+1, 0):], ended)
}

func (w *workload) summarize(now time.Time) Downtime {
	counted := w.counted(now)
	stable := w.stableAt(counted)
	d := Downtime{Excused: w.excused, Flapping: now.Before(stable)}
	if d.Flapping {
		d.Calm = stable.Sub(counted[len(counted)-1].end)
	}
	if len(w.past) > 0 {
		d.Last = w.past[len(w.past)-1].end
	}
	d.Total, d.Outages = sum(counted, now)
	if len(counted) > 0 {
		d.First = counted[0].start
	}
	isDown := w.isDown(counted)
	if isDown {
		w.checkBudget(counted, now)
		d.Current = w.current.start
	} else if w.current != nil {
		d.Excused = now
	}
	d.Excessive = w.lingers(now) || (isDown && !w.exceeded.IsZero())
	return d
}

func (w *workload) expired(now time.Time) bool {
	if w.current != nil || now.Sub(w.excused) < Window || now.Sub(w.disrupted) < disruptionDelay {
		return false
	}
	return len(w.past) == 0 || now.Sub(w.past[len(w.past)-1].end) >= Window
}
