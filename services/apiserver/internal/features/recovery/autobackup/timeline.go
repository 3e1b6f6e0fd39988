package autobackup

import (
	"cmp"
	"time"
)

// timeline is the time by which a server schedules backups: the clock of the server that began the last attempt,
// continued by this server's uptime. Backups are pruned by their number, so every backup that a wrong clock causes
// would displace an older one. Two servers whose clocks disagree would replace them all within minutes.
type timeline struct {
	known bool
	// stamp is the stored time that origin was derived from, and origin the time at an uptime of 0.
	stamp, origin time.Time
}

// now returns the current time. It must see each new attempt when that begins.
func (t *timeline) now(p destination, wall time.Time, uptime time.Duration) time.Time {
	stamp := cmp.Or(p.Began, p.Since)
	if t.known && stamp.Equal(t.stamp) {
		return t.origin.Add(uptime)
	}
	now := wall.Round(0)
	ahead := stamp.Sub(now)
	clocksAgree := ahead.Abs() < minInterval
	// Otherwise, only the wall clock knows the attempt's age.
	justBegan := t.known || (ahead > 0 && ahead <= maxClockSkew)
	if justBegan && !clocksAgree {
		now = stamp.Round(0)
	}
	*t = timeline{known: true, stamp: stamp, origin: now.Add(-uptime)}
	return now
}

// leaseWatch notices a lease that is no longer renewed, which a wrong clock may keep from expiring.
type leaseWatch struct {
	revision uint64
	since    time.Duration
}

func (w *leaseWatch) abandoned(revision uint64, uptime time.Duration) bool {
	if revision != w.revision {
		*w = leaseWatch{revision: revision, since: uptime}
	}
	return uptime-w.since > 2*leaseDuration
}
