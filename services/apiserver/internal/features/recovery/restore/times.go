package restore

import (
	"cmp"
	"slices"
	"time"
)

// correctTimes makes the times of each volume's snapshots follow their revisions, because restore points are chosen by
// time. Data from a clock that was ahead moves before its successor, and data from a clock that was behind after its predecessor.
func correctTimes(saved []SavedClaim, now time.Time) {
	byRevision := slices.SortedFunc(slices.Values(saved), func(a, b SavedClaim) int { return cmp.Compare(a.revision, b.revision) })
	taken := map[string]time.Time{} // by snapshot
	series := map[string][]string{}
	for _, c := range byRevision {
		if _, seen := taken[c.Snapshot]; !seen {
			taken[c.Snapshot] = c.Taken
			series[c.series] = append(series[c.series], c.Snapshot)
		}
	}
	for _, snapshots := range series {
		for i := len(snapshots) - 2; i >= 0; i-- {
			own, next := taken[snapshots[i]], taken[snapshots[i+1]]
			if own.After(now) && own.After(next) {
				taken[snapshots[i]] = next.Add(-time.Second)
			}
		}
		for i := 1; i < len(snapshots); i++ {
			previous := taken[snapshots[i-1]]
			if taken[snapshots[i]].Before(previous) {
				taken[snapshots[i]] = previous.Add(time.Second)
			}
		}
	}
	for i := range saved {
		saved[i].Taken = taken[saved[i].Snapshot]
	}
}
