package autobackup

import (
	"slices"
	"time"

	"github.com/musterhq/muster/internal/model/level"
	"github.com/musterhq/muster/services/apiserver/backup"
	"github.com/musterhq/muster/services/apiserver/internal/hostpaths"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// earlyAfter is the least time between a backup and an early one, and between two searches for new data.
const earlyAfter = 5 * time.Minute

// isDueEarly reports whether data must not wait for the next scheduled backup, because it has no backup yet, or because its
// backup has begun to fail. If the destination keeps a number of backups, an early backup would shorten its history.
func (s *Service) isDueEarly(view state.View, p destination, now time.Time, uptime time.Duration) bool {
	own := s.target().own
	isEnabled := own.Every != 0 && p.byAge(own) && s.backsUpVolumes() && view.Level() >= level.DefaultProtection
	isRested := p.Failures == 0 && len(p.Files) > 0 && now.Sub(p.last().Taken) >= earlyAfter
	if !isEnabled || !isRested || uptime-s.searched < earlyAfter {
		return false
	}
	s.searched = uptime
	return p.hasNewFailure() || hasUntriedData(view, own.Place)
}

// hasUntriedData reports whether a volume or a host path may have data that no backup has tried to store in a destination.
func hasUntriedData(view state.View, place string) bool {
	isUntried := func(v volume) bool {
		last := read[backup.Volume](view, backup.Volume{Place: place, Handle: v.handle}.Key()).value
		return v.reason == "" && !v.unused && last.Snapshot == "" && last.Error == ""
	}
	policies := hostpaths.PoliciesIn(view)
	isNew := func(candidate hostpaths.Policy) bool {
		present, _ := policies.For(candidate.Node, candidate.Path)
		return present.Path != candidate.Path
	}
	return slices.ContainsFunc(volumesIn(view), isUntried) || slices.ContainsFunc(candidatesIn(view), isNew)
}
