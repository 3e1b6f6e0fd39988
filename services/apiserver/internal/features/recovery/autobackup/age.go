package autobackup

import (
	"fmt"
	"time"
)

// A destination that keeps backups by age has at most maxByAge: the newest scheduled and the newest manual backups, one
// backup for each of the newest hours and of the newest days, and one for each of the weeks before those days.
const (
	keepRecent = 5
	keepHours  = 24
	keepDays   = 7
	keepWeeks  = 4
	maxByAge   = 2*keepRecent + keepHours + keepDays + keepWeeks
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
	firstOfPeriod := firstOf(good, periods)
	firstOfHour := firstOf(good, hoursOf(good))
	newer := map[bool]int{} // by file.Manual
	for _, f := range good {
		_, inHistory := periods[f.Name]
		isRecent := newer[f.Manual] < keepRecent
		newer[f.Manual]++
		isWanted := isRecent || firstOfPeriod[f.Name] || firstOfHour[f.Name]
		if !inHistory || !isWanted {
			old = append(old, f)
		}
	}
	room := max(0, keepRecent-len(good))
	return append(old, untested[min(room, len(untested)):]...)
}

// firstOf returns the names of the ordered files that their periods keep: the first of those with the best rank.
func firstOf(files []file, periods map[string]string) map[string]bool {
	chosen := map[string]file{}
	for _, f := range files {
		period, hasPeriod := periods[f.Name]
		later, seen := chosen[period]
		if hasPeriod && (!seen || f.rank() <= later.rank()) {
			chosen[period] = f
		}
	}
	names := map[string]bool{}
	for _, f := range chosen {
		names[f.Name] = true
	}
	return names
}

// rank is lower for a file that represents its period better: a complete backup, and then a scheduled one.
func (f file) rank() (rank int) {
	if f.Manual {
		rank++
	}
	if f.VolumesFailed > 0 || f.VolumesLost > 0 || f.Missing || f.InventoryError != "" {
		rank += 2
	}
	return rank
}

// hoursOf returns the hour of the newest scheduled files, by name. The hours are from the two newest days that have such a file.
func hoursOf(files []file) map[string]string {
	periods := map[string]string{}
	days := map[string]bool{}
	hours := map[string]bool{}
	for _, f := range files {
		if f.Manual {
			continue
		}
		hour := f.Taken.UTC().Format("2006-01-02 15")
		hours[hour] = true
		days[f.Taken.UTC().Format(time.DateOnly)] = true
		if len(hours) > keepHours || len(days) > 2 {
			break
		}
		periods[f.Name] = hour
	}
	return periods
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
