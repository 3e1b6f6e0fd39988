package replica

import (
	"context"
	"time"

	"github.com/musterhq/muster/internal/model/localvolume"
)

const (
	// pauseShare limits the pauses for an optional standby to 0.5% of the time, which keeps them out of the 99th percentile
	// of a database's latency.
	pauseShare = 200
	// captureShare limits the captures for an optional standby, which read each changed file, to a tenth of the time.
	captureShare = 10
	// transferShare limits the transfers for an optional standby to half of the time, so that they do not fill a slow link.
	transferShare = 2
	// maxBackoff is the longest delay after failed updates of an optional standby, unless one attempt takes very long.
	maxBackoff = time.Hour
)

// cost is what an update has cost the pods. It is zero if the volumes were not captured.
type cost struct {
	captured bool
	// pause is how long the pods were paused, capture how long the volumes were read, and transfer how long the changes were sent.
	pause, capture, transfer time.Duration
}

// interval returns the shortest time between updates at this cost.
func (c cost) interval() time.Duration {
	return max(pauseShare*c.pause, captureShare*c.capture, transferShare*c.transfer)
}

// schedule decides when a job makes its next attempt.
type schedule struct {
	interval time.Duration
	// retry is the delay after the next failure, and backoff the same for the failed captures of an optional standby.
	retry, backoff time.Duration
}

func newSchedule(interval time.Duration) schedule {
	return schedule{interval: interval, retry: firstRetry, backoff: interval}
}

// afterSuccess returns the delay after an update that took some time.
func (s *schedule) afterSuccess(c cost, took time.Duration, optional bool) time.Duration {
	*s = newSchedule(s.interval)
	if !c.captured {
		// Idle groups share one wakeup, and their status writes one Raft log entry.
		return untilNextMultiple(s.interval)
	}
	interval := s.interval
	if optional {
		interval = max(interval, c.interval())
	}
	// A transfer that takes longer than the interval must not pause the pods back to back.
	return max(interval-took, interval/4)
}

// afterFailure returns the delay after a failed attempt that took some time.
func (s *schedule) afterFailure(c cost, took time.Duration, optional bool) time.Duration {
	if c.captured && optional {
		delay := max(s.backoff, min(captureShare*took, 6*maxBackoff))
		s.backoff = min(2*s.backoff, max(maxBackoff, s.interval))
		return delay
	}
	if c.captured {
		s.retry = max(s.retry, s.interval/4)
	}
	delay := min(s.retry, s.interval)
	s.retry = min(2*s.retry, s.interval)
	return delay
}

// announceInterval keeps the annotation AnnotationLengthened near the interval of an optional standby, so that its copy
// does not count as stale. Small changes are not worth a write.
func (n *Node) announceInterval(ctx context.Context, j job, interval time.Duration) {
	var text string
	isLonger := interval > j.interval*3/2
	if isLonger {
		text = (interval + time.Minute).Truncate(time.Minute).String()
	}
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	for _, v := range n.replicated() {
		announced := localvolume.LengthenedInterval(v.pv.Annotations)
		isNear := interval <= announced && interval > announced/3
		isCorrect := isNear || (announced == 0 && !isLonger)
		if isCorrect || !v.Optional || !j.has(v) {
			continue
		}
		// The next update repeats a write that has failed.
		if err := n.cfg.API.Annotate(ctx, v.pv, map[string]string{localvolume.AnnotationLengthened: text}); err != nil {
			n.cfg.Logger.Debug("announcing the interval of a standby failed", "volume", v.pv.Name, "error", err)
		}
	}
}
