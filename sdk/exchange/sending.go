package exchange

import (
	"runtime"

	"github.com/musterhq/muster/internal/process/wait"
	apiv1 "github.com/musterhq/muster/proto/muster/api/v1"
)

// sendAlone sends a call from the caller's goroutine if no other call is pending. All earlier calls have
// completed in that case, so gRPC can buffer the message and Send does not block.
func (s *session) sendAlone(w *waiter) bool {
	if s.settled.Load() > 0 || !s.out.TryLock() {
		return false
	}
	defer s.out.Unlock()
	s.mu.Lock()
	alone := s.inFlight == 0 && len(s.queue) == 0 && !s.leaving
	if alone {
		s.number(w)
		s.waiting[s.last] = w
		s.inFlight++
	}
	s.mu.Unlock()
	if alone {
		_ = s.stream.Send(&apiv1.ExchangeRequest{Calls: []*apiv1.Call{w.call}}) // receive reports the error
	}
	return alone
}

func (s *session) wakeSender() { wait.Notify(s.wake) }

// send sends queued calls until the session closes.
func (s *session) send() {
	for range s.wake {
		// Let other callers that were woken by the same response queue their next calls first.
		runtime.Gosched()
		for {
			left, err := s.sendNext()
			if err != nil {
				return // receive reports the error
			}
			if left == queueEmpty {
				break
			}
			if left == queueClosed {
				_ = s.stream.CloseSend() // receive reports the error
				return
			}
		}
	}
}

// sendNext sends the next message, if there is any.
func (s *session) sendNext() (left queueState, err error) {
	s.out.Lock()
	defer s.out.Unlock()
	batch, left := s.take()
	if len(batch) > 0 {
		err = s.stream.Send(&apiv1.ExchangeRequest{Calls: batch})
	}
	return left, err
}

type queueState int

const (
	queueEmpty queueState = iota
	queueNotEmpty
	queueClosed
)

// take dequeues the calls of the next message and returns the state of the queue.
func (s *session) take() (batch []*apiv1.Call, left queueState) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ended {
		return nil, queueClosed
	}
	n, bytes := 0, 0
	for _, w := range s.queue {
		bytes += weight(w.call)
		if n == maxMessageCalls || (n > 0 && bytes > maxMessageBytes) {
			break
		}
		n++
	}
	batch = make([]*apiv1.Call, n)
	for i, w := range s.queue[:n] {
		batch[i] = w.call
		s.waiting[w.call.GetId()] = w
	}
	s.inFlight += n
	rest := copy(s.queue, s.queue[n:])
	clear(s.queue[rest:])
	s.queue = s.queue[:rest]
	switch {
	case rest > 0:
		return batch, queueNotEmpty
	case s.leaving:
		return batch, queueClosed
	}
	return batch, queueEmpty
}

// weight estimates the encoded size of a call.
func weight(c *apiv1.Call) int {
	op := c.GetOperation()
	return 64 + len(op.GetUpdate().GetObject().GetValue()) + len(op.GetCreate().GetObject().GetValue()) +
		len(op.GetUpdateStatus().GetObject().GetValue()) + len(op.GetPatch().GetPatch())
}
