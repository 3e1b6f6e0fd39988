package autobackup

import (
	"errors"
	"slices"
	"time"
)

// minTwinPause is how long pruning stays suspended after a twin's last backup, unless two intervals are longer.
const minTwinPause = 25 * time.Hour

// A twin is a running cluster with the same ID: a copy that was restored with its identity, or the original of such a copy.
// It inherits the destination, and each of the two would prune the other's backups.
var errTwin = errors.New("another cluster with the same identity also writes to this destination, so nothing is deleted: " +
	"stop that cluster, or give one of the two another destination with `muster backup setup`")

// detectsTwins is false if the cluster's own servers may write to one bucket through several endpoints.
func (s *Service) detectsTwins() bool {
	view := s.config.Replica.Store().View()
	t := s.target()
	for _, other := range s.currentServers(view) {
		if t.shared && other.Location == t.own.Location && other.Place != t.own.Place {
			return false
		}
	}
	return true
}

// noteTwin looks for listed files that have appeared since the previous backup, and that no attempt accounts for.
func (p *destination) noteTwin(found []file) {
	if p.Failures > 1 { // An interrupted attempt may have stored a file without recording it.
		return
	}
	previous := p.Since
	if len(p.Files) > 1 && p.Files[1].Taken.After(previous) {
		previous = p.Files[1].Taken
	}
	for _, f := range found {
		known := slices.ContainsFunc(p.Files, func(own file) bool { return own.Name == f.Name })
		if !known && f.Taken.After(previous) && f.Taken.After(p.Twin) && !f.Taken.After(p.last().Taken) {
			p.Twin = f.Taken
		}
	}
}

func (p destination) hasTwin(every time.Duration) bool {
	return !p.Twin.IsZero() && p.last().Taken.Sub(p.Twin).Abs() < max(2*every, minTwinPause)
}
