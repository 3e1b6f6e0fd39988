package rpc

import (
	"context"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"

	"github.com/musterhq/muster/internal/process/account"
	"github.com/musterhq/muster/internal/process/jitter"
	apiv1 "github.com/musterhq/muster/proto/muster/api/v1"

	"github.com/musterhq/muster/internal/process/panics"
	"github.com/musterhq/muster/sdk/exchange"
	"github.com/musterhq/muster/services/apiserver/internal/fairness"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
)

// CallTimeout bounds a unary call. It equals the timeout of a REST request.
const CallTimeout = 60 * time.Second

// streamLifetime is how long an Exchange stream is kept, with a jitter of 50%. The caller is authenticated
// when the stream begins, so this bounds how long an expired or revoked certificate is accepted.
const streamLifetime = 5 * time.Minute

// exchangeBytes is the charge for an Exchange stream, which queues responses for a slow client.
const exchangeBytes = 4 * account.StreamBytes

// Exchange serves a stream of calls on single objects.
func (s *Service) Exchange(stream grpc.BidiStreamingServer[apiv1.ExchangeRequest, apiv1.ExchangeResponse]) error {
	charge, err := s.objects.Accounts().Try(stream.Context(), account.Streams, exchangeBytes)
	if err != nil {
		return asStatus(err)
	}
	defer charge.Release()
	life, cancel := context.WithTimeout(s.life, streamLifetime/2+jitter.Below(streamLifetime))
	defer cancel()
	return exchange.Serve(stream, life.Done(), s.answerNow, s.Answer)
}

// Stop asks clients with Exchange streams to move to another server.
func (s *Service) Stop() { s.stop() }

// Answer handles a batch of calls: the reads with one read of the state, and the writes with as few log
// entries as possible.
func (s *Service) Answer(ctx context.Context, calls []*apiv1.Call, answer func(...*apiv1.Answer)) {
	defer s.recovered(calls, answer)
	ctx, cancel := context.WithTimeout(ctx, timeoutOf(calls))
	defer cancel()
	if s.log != nil {
		answer = s.exchanged(ctx, calls, answer)
	}
	first, others := s.groupCalls(ctx, calls)
	if len(others) == 0 {
		s.answerPart(ctx, first, answer)
		return
	}
	var parts sync.WaitGroup
	defer parts.Wait()
	for _, part := range others {
		parts.Go(func() {
			defer s.recovered(part.calls, answer)
			s.answerPart(ctx, part, answer)
		})
	}
	s.answerPart(ctx, first, answer)
}

// answerPart handles calls that share a seat.
func (s *Service) answerPart(ctx context.Context, part callGroup, answer func(...*apiv1.Answer)) {
	calls := part.calls
	seat, err := part.class.Acquire(ctx, fairness.BatchWidth(len(calls)))
	if err != nil {
		reject(calls, asStatus(err), answer)
		return
	}
	release := sync.OnceFunc(seat.Release)
	defer release()
	ctx = fairness.WithSeat(ctx, release)
	gets, changes := splitCalls(calls)
	var rest sync.WaitGroup
	switch {
	case len(changes) == 0:
		s.getEach(ctx, gets, answer)
		return
	case len(gets) > 0:
		rest.Go(func() {
			defer s.recovered(gets, answer)
			s.getEach(ctx, gets, answer)
		})
	}
	s.changeInParts(ctx, changes, answer)
	rest.Wait()
}

// recovered must be deferred. After a panic it fails all the calls. Clients drop the second response to a
// call that was already answered.
func (s *Service) recovered(calls []*apiv1.Call, answer func(...*apiv1.Answer)) {
	if cause := recover(); cause != nil {
		reject(calls, asStatus(panics.Report(s.errors, "handling calls of a stream", cause)), answer)
	}
}

func reject(calls []*apiv1.Call, err error, answer func(...*apiv1.Answer)) {
	answers := make([]*apiv1.Answer, len(calls))
	for i, c := range calls {
		answers[i] = exchange.Refused(c, err)
	}
	answer(answers...)
}

// splitCalls separates reads and writes. Usually all calls are one or the other.
func splitCalls(calls []*apiv1.Call) (gets, changes []*apiv1.Call) {
	first := slices.IndexFunc(calls, isChange)
	if first < 0 {
		return calls, nil
	}
	if first == 0 && !slices.ContainsFunc(calls, func(c *apiv1.Call) bool { return !isChange(c) }) {
		return nil, calls
	}
	for _, c := range calls {
		if isChange(c) {
			changes = append(changes, c)
		} else {
			gets = append(gets, c)
		}
	}
	return gets, changes
}

func isChange(c *apiv1.Call) bool { return c.GetGet() == nil }

// answerNow handles reads if this member has the latest state without contacting other members.
func (s *Service) answerNow(ctx context.Context, calls []*apiv1.Call, answer func(...*apiv1.Answer)) (done bool) {
	defer func() {
		if cause := recover(); cause != nil {
			// Answer retries the calls, and fails them if they panic again.
			_, done = panics.Report(s.errors, "handling reads of a stream", cause), false
		}
	}()
	if s.log != nil || slices.ContainsFunc(calls, isChange) {
		return false
	}
	all, others := s.groupCalls(ctx, calls)
	if len(others) > 0 {
		return false
	}
	seat, ok := all.class.TryAcquire(fairness.BatchWidth(len(calls)))
	if !ok {
		return false
	}
	defer seat.Release()
	now, ok := s.objects.Latest()
	if ok {
		r := s.reads(calls)
		if len(r.slow) > 0 {
			return false
		}
		now.GetEach(ctx, r.targets, r.got)
		if len(r.found) > 0 {
			return false
		}
		answer(r.answers...)
	}
	return ok
}

// timeoutOf returns the longest of the calls' timeouts.
func timeoutOf(calls []*apiv1.Call) time.Duration {
	var longest time.Duration
	for _, c := range calls {
		asked := time.Duration(c.GetTimeoutNanos())
		if asked <= 0 {
			return CallTimeout
		}
		longest = max(longest, asked)
	}
	return min(longest, CallTimeout)
}

// changeInParts applies the changes of a batch in parts, each within the caller's account. Short patches and
// deletions can name thousands of large objects.
func (s *Service) changeInParts(ctx context.Context, calls []*apiv1.Call, answer func(...*apiv1.Answer)) {
	if exempt(ctx) {
		s.changeEach(ctx, calls, answer)
		return
	}
	for len(calls) > 0 {
		var part load
		n := 0
		for ; n < len(calls) && part.work < account.MaxWork; n++ {
			part.add(s.loadOf(ctx, requestOf(calls[n])))
		}
		if err := s.changePart(ctx, part, calls[:n], answer); err != nil {
			reject(calls, asStatus(err), answer)
			return
		}
		calls = calls[n:]
	}
}

// changePart returns an error if it has not begun.
func (s *Service) changePart(ctx context.Context, part load, calls []*apiv1.Call, answer func(...*apiv1.Answer)) error {
	if err := context.Cause(ctx); err != nil {
		return err
	}
	charges, err := s.charge(ctx, part)
	if err != nil {
		return err
	}
	defer charges.release()
	s.changeEach(ctx, calls, answer)
	return nil
}

func (s *Service) changeEach(ctx context.Context, calls []*apiv1.Call, answer func(...*apiv1.Answer)) {
	operations := make([]*apiv1.Operation, len(calls))
	for i, c := range calls {
		operations[i] = c.GetOperation()
	}
	if err := s.checkBatch(operations); err != nil {
		reject(calls, asStatus(err), answer)
		return
	}
	valid := make([]*apiv1.Call, 0, len(calls))
	changes := make([]objects.Change, 0, len(calls))
	for _, c := range calls {
		change, err := s.change(ctx, c.GetOperation(), nil)
		if err != nil {
			answer(exchange.Refused(c, asStatus(err)))
			continue
		}
		valid, changes = append(valid, c), append(changes, change)
	}
	s.objects.Each(objects.WithManager(ctx, nameOf(ctx)), changes, func(done ...objects.BatchResult) {
		answers := make([]*apiv1.Answer, len(done))
		for i, a := range done {
			answers[i] = answerOf(valid[a.Change], a.Object, a.Gone, a.Err)
		}
		answer(answers...)
	})
}

func answerOf(c *apiv1.Call, o objects.Stored, gone bool, err error) *apiv1.Answer {
	if err != nil {
		return exchange.Refused(c, asStatus(err))
	}
	if metadata, ok := exchange.Spare(c, o.Type, o.Value); ok {
		o.Value = metadata
		return &apiv1.Answer{Id: c.GetId(), Object: wrap(o), Gone: gone, Spared: true}
	}
	return &apiv1.Answer{Id: c.GetId(), Object: wrap(o), Gone: gone}
}
