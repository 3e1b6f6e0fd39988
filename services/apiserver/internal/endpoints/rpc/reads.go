package rpc

import (
	"context"
	"sync"

	apiv1 "github.com/musterhq/muster/proto/muster/api/v1"

	"github.com/musterhq/muster/sdk/exchange"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
)

// The sizes of the objects in a batch of reads, in bytes. A larger batch is answered in parts, because a short message
// can ask for a large object thousands of times.
const maxPromptBytes, maxPartBytes = 256 << 10, 1 << 20

// reads are the reads among the calls, with their results.
type reads struct {
	calls   []*apiv1.Call
	targets []objects.Target
	// answers are ready to be sent, and have size bytes of objects.
	answers []*apiv1.Answer
	size    int
	// found are the results that did not fit into answers. Their values are still packed.
	found []foundRead
	slow  []slowRead
}

type foundRead struct {
	call   *apiv1.Call
	object objects.Stored
}

// slowRead is a read that may wait for a conversion webhook or for a node's metrics.
type slowRead struct {
	call   *apiv1.Call
	target objects.Target
}

// reads returns the valid reads among the calls, and the errors of the others.
func (s *Service) reads(calls []*apiv1.Call) *reads {
	r := &reads{
		calls: make([]*apiv1.Call, 0, len(calls)), targets: make([]objects.Target, 0, len(calls)),
		answers: make([]*apiv1.Answer, 0, len(calls)),
	}
	for _, c := range calls {
		t, err := s.target(c.GetGet().GetKey(), c.GetGet().GetSubresource())
		if err != nil {
			r.answers = append(r.answers, exchange.Refused(c, asStatus(err)))
			continue
		}
		if t.Kind.Conversion != nil || t.Kind.ResourceMetrics {
			r.slow = append(r.slow, slowRead{c, t})
			continue
		}
		r.calls, r.targets = append(r.calls, c), append(r.targets, t)
	}
	return r
}

func (r *reads) got(i int, o objects.Stored, err error) {
	size := o.Size()
	if r.size+size > maxPromptBytes {
		r.found = append(r.found, foundRead{r.calls[i], o})
		return
	}
	r.size += size
	r.answers = append(r.answers, answerOf(r.calls[i], o, false, err))
}

func (s *Service) getEach(ctx context.Context, calls []*apiv1.Call, answer func(...*apiv1.Answer)) {
	reads := s.reads(calls)
	var slow sync.WaitGroup
	for _, r := range reads.slow {
		slow.Go(func() { s.getSlowly(ctx, r, answer) })
	}
	if len(reads.targets) > 0 {
		s.objects.GetEach(ctx, reads.targets, reads.got)
	}
	answer(reads.answers...)
	for found := reads.found; len(found) > 0; {
		found = s.answerFound(ctx, found, answer)
	}
	slow.Wait()
}

func (s *Service) getSlowly(ctx context.Context, r slowRead, answer func(...*apiv1.Answer)) {
	defer s.recovered([]*apiv1.Call{r.call}, answer)
	charge, err := s.chargeResponse(ctx, s.objects.StoredSize(ctx, "get", r.target))
	defer charge.Release()
	var o objects.Stored
	if err == nil {
		o, err = s.objects.Get(ctx, r.target, "")
	}
	answer(answerOf(r.call, o, false, err))
}

// answerFound sends the first results that fit into one part, and returns the others.
func (s *Service) answerFound(ctx context.Context, found []foundRead, answer func(...*apiv1.Answer)) []foundRead {
	n, size := 0, 0
	for ; n < len(found) && size < maxPartBytes; n++ {
		size += found[n].object.Size()
	}
	charge, err := s.chargeResponse(ctx, size)
	defer charge.Release()
	if err == nil {
		err = context.Cause(ctx)
	}
	if err != nil {
		n = len(found)
	}
	answers := make([]*apiv1.Answer, n)
	for i, f := range found[:n] {
		answers[i] = answerOf(f.call, f.object, false, err)
	}
	answer(answers...)
	return found[n:]
}
