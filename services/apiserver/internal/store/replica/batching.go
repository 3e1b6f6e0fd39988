package replica

import "time"

// gather adds queued proposals to the next batch, up to its limits.
func (q *proposals) gather(first *proposal) {
	if q.next == nil {
		q.next = &batch{}
	}
	for p := first; ; {
		q.held = nil
		if len(q.next.proposals) > 0 && !q.next.fits(p) {
			q.held = p
			return
		}
		q.next.add(p)
		select {
		case p = <-q.queue:
		default:
			return
		}
	}
}

// due reports whether to send the next batch now. While a batch is in flight, the next waits until it is as
// large, so that a few callers share one batch instead of sending many small ones.
func (q *proposals) due() bool {
	switch {
	case q.next == nil || q.inFlight >= maxBatchesInFlight:
		return false
	case q.held != nil:
		return true
	case q.inFlight == 0:
		return !q.lingering || q.next.count >= q.expected
	case q.replica.IsLeader() && q.next.count < minPipelinedBatch:
		return false
	}
	return q.next.count >= q.inFlightCount
}

// start marks the next batch as in flight and returns it.
func (q *proposals) start() *batch {
	b := q.next
	b.begun, b.size, b.started = q.replica.config.Store.Transactions(), b.count, time.Now()
	q.lingering = false
	q.linger.Stop()
	q.inFlight++
	q.inFlightCount += b.size
	q.next = nil
	if q.held != nil {
		q.gather(q.held)
	}
	return b
}

// finish ends a batch whose proposals have all been answered.
func (q *proposals) finish(b *batch) {
	q.inFlight--
	q.inFlightCount -= b.size
	if q.inFlight == 0 && b.err == nil {
		q.startLinger(b)
	}
}

// startLinger briefly delays the next batch for the callers that were just answered. They are likely to write
// again, and would otherwise join only every second batch.
func (q *proposals) startLinger(b *batch) {
	q.expected = b.size
	if q.next != nil {
		q.expected += q.next.count
	}
	q.lingering = q.expected > 1
	if q.lingering {
		q.linger.Reset(min(lingerFactor*time.Since(b.started), maxLinger))
	}
}
