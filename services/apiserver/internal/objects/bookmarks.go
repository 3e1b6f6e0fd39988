package objects

import (
	"context"
	"hash/crc32"
	"time"

	"github.com/musterhq/muster/internal/process/tick"
	"github.com/musterhq/muster/internal/security/access"
)

const (
	// The first bookmark is sent after one or two of these intervals, and the others after two.
	bookmarkInterval = 15 * time.Second
	// rareBookmarkInterval applies to an agent's watches of fewer than cheapList objects. A bookmark only saves a list
	// after a reconnection, and thousands of agents have several such watches each.
	rareBookmarkInterval, cheapList = 8 * bookmarkInterval, 200
)

// bookmarkSchedule is when a watch's bookmarks are due. The phase depends on the caller, so the bookmarks of one
// caller share wakeups and writes, and those of many nodes are spread out.
type bookmarkSchedule struct{ interval, phase time.Duration }

func (s *Service) bookmarkSchedule(ctx context.Context, t Target, o WatchOptions) bookmarkSchedule {
	user, _ := access.UserFrom(ctx)
	interval := bookmarkInterval
	// The projected lists grow with the cluster.
	if user.NodeName() != "" && o.Projection == nil && s.CountInitial(t, o.FieldSelector) < cheapList {
		interval = rareBookmarkInterval
	}
	return bookmarkSchedule{interval, time.Duration(crc32.ChecksumIEEE([]byte(user.Name))) * (250 * time.Millisecond) % interval}
}

// scheduleMark sets the deadline for the next bookmark. The timer ends with ctx at the latest.
func (w *Watcher) scheduleMark(ctx context.Context) {
	if w.unschedule != nil {
		w.unschedule()
	}
	interval := w.schedule.interval
	elapsed := (interval - tick.Until(interval) + w.schedule.phase) % interval
	w.parent = ctx
	w.due, w.unschedule = context.WithTimeout(ctx, 2*interval-elapsed)
}
