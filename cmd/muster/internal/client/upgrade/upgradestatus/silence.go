package upgradestatus

import (
	"fmt"
	"time"

	"github.com/musterhq/muster/cmd/muster/internal/client/upgrade/order"
)

const (
	// reportTimeout is how long an upgrader needs at most to report on its turn in a rollback, which has no download. That
	// includes the 30 seconds after which an upgrader leaves its standby if the server or the agent hangs.
	reportTimeout = time.Minute
	// maxObservationGap is the longest time between two observations that is not an outage of the API. No upgrader can
	// report during an outage, so the wait then restarts.
	maxObservationGap = 15 * time.Second
)

// Silence finds the machine that is down in a rollback. A rollback cannot reject an unhealthy machine as an upgrade does,
// because the new version may be the cause. The upgrader of such a machine still reports, unless the machine is down.
//
// Each observer measures the time itself, because a wrong clock elsewhere must not stop a rollback.
type Silence struct {
	// serial and next identify the turn that has had no report from since until last.
	serial      int64
	next        int
	since, last time.Time
}

// Observe returns the progress after a look at the machine whose turn it is. It stops the rollback if that machine is down.
// Only the user can skip the machine, because it would return with a newer version than the servers have.
func (s *Silence) Observe(o order.Order, p Progress, m Machine, now time.Time) Progress {
	if !o.Back || m.Healthy || m.Report.Serial == o.Serial {
		*s = Silence{}
		return p
	}
	if s.serial != o.Serial || s.next != p.Next || now.Sub(s.last) > maxObservationGap {
		*s = Silence{serial: o.Serial, next: p.Next, since: now}
	}
	s.last = now
	limit := reportTimeout
	if m.Report.State == Trying { // The upgrader first checks the new version, and may check the previous version.
		limit += 2 * o.Timeout
	}
	if now.Sub(s.since) < limit {
		return p
	}
	return p.Stop(fmt.Sprintf("%s is not healthy, and its muster-upgrade service is not responding; if the machine is down, resume with --skip %[1]s", m.Name), now)
}
