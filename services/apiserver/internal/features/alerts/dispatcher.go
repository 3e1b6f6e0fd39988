package alerts

import (
	"context"
	"errors"
	"maps"
	"slices"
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

// passInput is the time and the configuration of one pass.
type passInput struct {
	receiver.Message
	receivers   []configured
	silences    []alert.Silence
	noHeartbeat bool
}

// dispatcher delivers the alerts of one ledger. Each delivery runs in a goroutine, and a receiver has at most one at a time.
// Only the engine's goroutine calls the methods, and it must pass every value of finished to record.
type dispatcher struct {
	service *Service
	// paces and inFlight are by Audience.ID.
	paces    map[string]alert.Pace
	inFlight map[string]bool
	finished chan delivery
}

// delivery is one attempt to send a receiver what is due.
type delivery struct {
	to      configured
	message receiver.Message
	// rejected is health.Rejected before the delivery.
	rejected []string
	outcome
}

func newDispatcher(s *Service) *dispatcher {
	return &dispatcher{
		service:  s,
		paces:    map[string]alert.Pace{},
		inFlight: map[string]bool{},
		finished: make(chan delivery),
	}
}

// plan returns the deliveries that are due and within the rate limits. It records all due alerts as attempted.
func (d *dispatcher) plan(l ledger, in passInput) (deliveries []delivery) {
	d.prune(l, in)
	for _, to := range in.receivers {
		batch, due := d.due(l, in, to)
		l.alerts.Attempt(batch, to.ID)
		h := l.receivers[to.ID]
		switch {
		case d.inFlight[to.ID] || d.service.retryAfter.remaining(to.spec.URL, h, in.Now) > 0:
		case !due && h.Error != "": // No retry could end the failure.
			delete(l.receivers, to.ID)
		case due && d.paceFor(to, batch, h).Allows(in.Now, batch.Urgent || to.isProgram()):
			message := in.Message
			message.Batch = batch
			deliveries = append(deliveries, delivery{to: to, message: message, rejected: h.Rejected})
		}
	}
	return deliveries
}

// paceFor exempts the other alerts from the backoff of the alerts that a working receiver rejects.
func (d *dispatcher) paceFor(to configured, batch alert.Batch, h health) alert.Pace {
	other := func(id string) bool { return !slices.Contains(h.Rejected, id) }
	if h.Selective && slices.ContainsFunc(batch.IDs(), other) {
		return d.paces[to.ID].WithoutBackoff()
	}
	return d.paces[to.ID]
}

// prune forgets the receivers that have been removed.
func (d *dispatcher) prune(l ledger, in passInput) {
	var ids []string
	paces := map[string]alert.Pace{}
	for _, to := range in.receivers {
		ids = append(ids, to.ID)
		paces[to.ID] = d.paces[to.ID]
	}
	d.paces = paces
	maps.DeleteFunc(l.receivers, func(id string, _ health) bool { return !slices.Contains(ids, id) })
	l.alerts.Prune(ids, in.Now)
}

func (d *dispatcher) due(l ledger, in passInput, to configured) (alert.Batch, bool) {
	if to.invalid != nil {
		return alert.Batch{}, !in.noHeartbeat
	}
	refresh := d.paces[to.ID].Idle(refreshInterval, in.Now)
	if to.receiver.Type == receiver.Heartbeat {
		return alert.Batch{}, refresh && !in.noHeartbeat && !undeliverable(l, in)
	}
	batch := l.alerts.Due(to.Audience, in.silences, in.Now)
	if to.receiver.PerIncident() {
		batch = batch.WithoutEarlyReminders(to.ID, in.Now)
	}
	keepOpen := refresh && to.receiver.Type == receiver.Alertmanager && len(batch.Ongoing) > 0
	return batch, batch.HasNews() || keepOpen
}

// undeliverable reports whether no receiver works, in which case only a missing heartbeat can raise an alarm.
func undeliverable(l ledger, in passInput) (all bool) {
	for _, to := range in.receivers {
		if to.spec.Type == receiver.Heartbeat {
			continue
		}
		h := l.receivers[to.ID]
		if h.Error == "" || h.Selective || !alert.Passed(h.Since, undeliverableAfter, in.Now) {
			return false
		}
		all = true
	}
	return all
}

// start begins the deliveries, and does not wait for them.
func (d *dispatcher) start(ctx context.Context, deliveries []delivery) {
	for _, next := range deliveries {
		d.inFlight[next.to.ID] = true
		go func() {
			next.outcome = d.service.deliver(ctx, next.to, next.message, next.rejected)
			d.finished <- next
		}()
	}
}

// collect records the deliveries that have finished.
func (d *dispatcher) collect(l ledger) {
	for {
		select {
		case done := <-d.finished:
			d.record(l, done)
		default:
			return
		}
	}
}

// drain waits for all deliveries, and records them.
func (d *dispatcher) drain(l ledger) {
	for len(d.inFlight) > 0 {
		d.record(l, <-d.finished)
	}
}

// record enters the outcome of a delivery in the ledger.
func (d *dispatcher) record(l ledger, done delivery) {
	id := done.to.ID
	delete(d.inFlight, id)
	pace, exists := d.paces[id]
	if !exists { // The receiver has been removed.
		return
	}
	now := done.message.Now
	for _, batch := range done.accepted {
		l.alerts.Delivered(batch, id, now)
	}
	if done.canceled {
		return
	}
	for _, f := range done.failures {
		l.alerts.Failed(f.Batch, id, alert.Line(f.err.Error(), maxText), now)
	}
	h := d.healthAfter(l.receivers[id], done)
	l.receivers[id] = h
	switch {
	case len(done.accepted) == 0:
	case done.incomplete: // The remainder belongs to the same message, so the next pass may send it.
		pace = pace.WithoutBackoff()
	default:
		pace = pace.After(now, true)
	}
	if h.Error != "" {
		pace = pace.After(now, false)
	}
	d.paces[id] = pace
}

// rejections returns health.Rejected and health.Selective after a delivery.
func (done delivery) rejections() (rejected []string, selective bool) {
	var accepted []string
	for _, part := range done.accepted {
		accepted = append(accepted, part.IDs()...)
	}
	for _, id := range done.message.IDs() {
		if slices.Contains(done.rejected, id) && !slices.Contains(accepted, id) {
			rejected = append(rejected, id)
		}
	}
	selective = len(done.failures) > 0
	for _, f := range done.failures {
		switch {
		case !f.rejected, !done.to.receiver.PerIncident():
			selective = false
		case slices.Contains(rejected, f.IDs()[0]):
		case len(accepted) > 0:
			rejected = append(rejected, f.IDs()[0])
		default: // Nothing shows that the receiver would accept another alert.
			selective = false
		}
	}
	return rejected, selective
}

// healthAfter returns a receiver's health after a delivery, and logs the first of a series of failures.
func (d *dispatcher) healthAfter(h health, done delivery) health {
	config := d.service.config
	h.Name = done.to.spec.Name
	h.Warning = ""
	h.RetryAt = done.retryAt
	wasSelective := h.Selective
	h.Rejected, h.Selective = done.rejections()
	if wasSelective && !h.Selective { // The receiver has worked until now.
		h.Since = done.message.Now
	}
	err := done.err
	switch {
	case errors.Is(err, receiver.ErrPartial): // A retry would only repeat the message to the other recipients.
		config.Logger.Warn("a receiver of alerts rejected a recipient", "name", h.Name, "error", err)
		h.Warning = err.Error()
		err = nil
	case err != nil && h.Error == "":
		config.Logger.Warn("sending to a receiver of alerts failed, and is retried", "name", h.Name, "error", err)
	}
	return h.after(err, done.message.Now)
}
