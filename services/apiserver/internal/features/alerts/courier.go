package alerts

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/musterhq/muster/services/apiserver/internal/features/alerts/alert"
	"github.com/musterhq/muster/services/apiserver/internal/features/alerts/receiver"
)

const (
	// refreshInterval is the time between two heartbeats, and between two requests that keep alerts open in Alertmanager.
	refreshInterval = time.Minute
	// undeliverableAfter is how long all other receivers must have failed before the heartbeats stop.
	undeliverableAfter = 5 * time.Minute
)

// round is the circumstances of one pass.
type round struct {
	receiver.Message
	receivers   []configured
	silences    []alert.Silence
	noHeartbeat bool
}

// courier delivers the alerts of one ledger. The zero value is ready.
type courier struct {
	paces map[string]alert.Pace // by Audience.ID
}

// delivery is one request to a receiver.
type delivery struct {
	to    configured
	batch alert.Batch
	err   error
}

// plan returns the requests that are due and within the rate limits. It records all due alerts as attempted.
func (c *courier) plan(l ledger, r round) (deliveries []delivery) {
	var ids []string
	paces := map[string]alert.Pace{}
	for _, to := range r.receivers {
		ids, paces[to.ID] = append(ids, to.ID), c.paces[to.ID]
	}
	c.paces = paces
	maps.DeleteFunc(l.receivers, func(id string, _ health) bool { return !slices.Contains(ids, id) })
	l.alerts.Prune(ids, r.Now)
	for _, to := range r.receivers {
		batch, due := c.due(l, r, to)
		l.alerts.Attempt(batch, to.ID)
		switch {
		case !due && l.receivers[to.ID].Error != "": // No retry could end the failure.
			delete(l.receivers, to.ID)
		case due && c.paces[to.ID].Allows(r.Now, to.isProgram()):
			deliveries = append(deliveries, delivery{to: to, batch: batch, err: to.invalid})
		}
	}
	return deliveries
}

func (c *courier) due(l ledger, r round, to configured) (alert.Batch, bool) {
	if to.invalid != nil {
		return alert.Batch{}, !r.noHeartbeat
	}
	refresh := c.paces[to.ID].Idle(refreshInterval, r.Now)
	if to.receiver.Type == receiver.Heartbeat {
		return alert.Batch{}, refresh && !r.noHeartbeat && !undeliverable(l, r)
	}
	batch := l.alerts.Due(to.Audience, r.silences, r.Now)
	return batch, batch.HasNews() || refresh && to.receiver.Type == receiver.Alertmanager && len(batch.Ongoing) > 0
}

// undeliverable reports whether no receiver works, in which case only a missing heartbeat can raise an alarm.
func undeliverable(l ledger, r round) (all bool) {
	for _, to := range r.receivers {
		if to.spec.Type == receiver.Heartbeat {
			continue
		}
		if h := l.receivers[to.ID]; h.Error == "" || !alert.Passed(h.Since, undeliverableAfter, r.Now) {
			return false
		}
		all = true
	}
	return all
}

// deliver makes the requests in parallel, and records their results in the ledger.
func (c *courier) deliver(ctx context.Context, s *Service, l ledger, deliveries []delivery, r round) {
	var sending sync.WaitGroup
	for i, d := range deliveries {
		if d.err == nil {
			message := r.Message
			message.Batch = d.batch
			sending.Go(func() { deliveries[i].err = d.to.receiver.Send(ctx, s.config.Dial, message) })
		}
	}
	sending.Wait()
	for _, d := range deliveries {
		if d.err != nil && ctx.Err() != nil {
			continue
		}
		before := l.receivers[d.to.ID]
		before.Name = d.to.spec.Name
		if errors.Is(d.err, receiver.ErrPartial) { // A retry would only repeat the message to the other recipients.
			s.config.Logger.Warn("a receiver of alerts rejected a recipient", "name", before.Name, "error", d.err)
			d.err = nil
		}
		l.receivers[d.to.ID], c.paces[d.to.ID] = before.after(d.err, r.Now), c.paces[d.to.ID].After(r.Now, d.err == nil)
		switch {
		case d.err == nil:
			l.alerts.Delivered(d.batch, d.to.ID, r.Now)
		case before.Error == "":
			s.config.Logger.Warn("sending to a receiver of alerts failed, and is retried", "name", before.Name, "error", d.err)
		}
	}
}
