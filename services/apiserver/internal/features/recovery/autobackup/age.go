package autobackup

import (
	"fmt"
	"time"
)

// A destination that keeps backups by age has at most maxByAge: the newest scheduled and the newest manual backups, one
// backup for each of the newest days, and one for each of the weeks before those.
const (
	keepRecent = 5
	keepDays   = 7
	keepWeeks  = 4
	maxByAge   = 2*keepRecent + keepDays + keepWeeks
)

// expiredByAge returns the ordered files to prune. It counts only the days and weeks that have a backup, and reads no
// clock, so neither downtime nor a wrong clock expires the history.
func expiredByAge(files []file) (old []file) {
	var good, untested []file
	for _, f := range files {
		if f.TrialError == "" {
			good = append(good, f)
		} else {
			untested = append(untested, f)
		}
	}
	periods := periodsOf(good)
	chosen := map[string]file{}
	for _, f := range good {
		// A period keeps its first scheduled backup, or else its first manual backup.
		later, seen := chosen[periods[f.Name]]
		if !seen || later.Manual || !f.Manual {
			chosen[periods[f.Name]] = f
		}
	}
	newer := map[bool]int{} // by file.Manual
	for _, f := range good {
		period, inHistory := periods[f.Name]
		recent := newer[f.Manual] < keepRecent
		newer[f.Manual]++
		wanted := recent || chosen[period].Name == f.Name
		if !inHistory || !wanted {
			old = append(old, f)
		}
	}
	room := max(0, keepRecent-len(good))
	return append(old, untested[min(room, len(untested)):]...)
}

// periodsOf returns the day or week of each ordered file, by name. It omits the files that are older than all periods.
func periodsOf(files []file) map[string]string {
	periods := map[string]string{}
	days := map[string]bool{}
	weeks := map[string]bool{}
	for _, f := range files {
		day := f.Taken.UTC().Format(time.DateOnly)
		week := fmt.Sprint(f.Taken.UTC().ISOWeek())
		switch {
		case days[day] || len(days) < keepDays:
			days[day] = true
			periods[f.Name] = day
		case weeks[week] || len(weeks) < keepWeeks:
			weeks[week] = true
			periods[f.Name] = week
		}
	}
	return periods
}
