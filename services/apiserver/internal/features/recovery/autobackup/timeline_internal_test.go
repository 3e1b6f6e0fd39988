package autobackup

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/musterhq/muster/internal/model/level"
)

// Two servers share a destination. The clock of one is wrong, from the fifth hour on.
func TestWrongClockNeitherAddsNorDelaysBackups(t *testing.T) {
	const every, day = 2 * time.Hour, 24 * time.Hour
	for _, by := range []time.Duration{20 * time.Hour, 3 * day, 3650 * day, -20 * time.Hour, -3650 * day} {
		for _, lasting := range []time.Duration{time.Minute, 3 * time.Hour, day} {
			start := time.Unix(1e9, 0)
			p := destination{Since: start, Began: start, Tested: start, Files: []file{{Taken: start}}}
			var servers [2]timeline
			var taken []time.Duration
			for uptime := time.Duration(0); uptime < day; uptime += time.Minute {
				for i := range servers {
					wall := start.Add(uptime)
					if i == 0 && uptime >= 5*time.Hour && uptime < 5*time.Hour+lasting {
						wall = wall.Add(by)
					}
					now := servers[i].now(p, wall, uptime)
					if _, at := p.next(every, 0, "s", now); !at.After(now) {
						p.Began, p.Files, taken = wall, []file{{Taken: wall}}, append(taken, uptime)
						servers[i].now(p, wall, uptime)
					}
				}
			}
			if len(taken) != 11 {
				t.Errorf("%v ahead for %v: backups at %v", by, lasting, taken)
			}
		}
	}
}

func TestLeaseFromTheFutureIsTakenOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, level.Floor)
		s, _ := w.start("s1", t.TempDir(), 20*time.Minute, false)
		put := record[lease]{key: leaseKey, value: lease{Server: "dead"}}.put()
		put.ExpiresUnix = time.Now().AddDate(1, 0, 0).Unix()
		must(s.apply(t.Context(), put))
		w.pass(firstAfter + time.Minute)
		expect(t, "backups", len(read[destination](w.store.View(), destinationKey(s.target().own.Place)).value.Files), "1")
	})
}
