package exchange

import (
	"runtime"
	"sync"

	apiv1 "github.com/musterhq/muster/proto/muster/api/v1"
)

// outbox sends responses and the closing flag. The goroutine that adds to an idle outbox becomes the
// sender, and also sends what others add meanwhile. A dedicated goroutine would cost a wakeup per message.
type outbox struct {
	send func(*apiv1.ExchangeResponse) error

	mu      sync.Mutex
	answers []*apiv1.Answer
	closing bool // the closing flag is pending
	sending bool
	err     error // the first send error; nothing is sent after it
	spare   []*apiv1.Answer
	// unsent is the size of the objects that are pending or being sent. drained is closed when some have been sent; it is
	// nil unless a goroutine waits for that.
	unsent  int
	drained chan struct{}
}

// maxUnsent is the size of the unsent objects above which put blocks, so that a client that does not read cannot
// fill the server's memory.
const maxUnsent = 2 * maxMessageBytes

// put sends responses. Set coalesce if other responses are likely to be ready at the same time; the sender
// then yields so that they can share the message.
func (o *outbox) put(answers []*apiv1.Answer, coalesce bool) {
	o.mu.Lock()
	if o.err != nil {
		o.mu.Unlock()
		return
	}
	o.answers = append(o.answers, answers...)
	o.unsent += objectBytes(answers)
	for o.sending && o.unsent > maxUnsent {
		o.awaitSender()
	}
	o.flush(coalesce)
}

// awaitSender releases o.mu until the sender has sent what it took.
func (o *outbox) awaitSender() {
	if o.drained == nil {
		o.drained = make(chan struct{})
	}
	drained := o.drained
	o.mu.Unlock()
	<-drained
	o.mu.Lock()
}

func objectBytes(answers []*apiv1.Answer) int {
	bytes := 0
	for _, a := range answers {
		bytes += len(a.GetObject().GetValue())
	}
	return bytes
}

// close asks the client to make no more calls.
func (o *outbox) close() {
	o.mu.Lock()
	o.closing = true
	o.flush(false)
}

// flush sends everything pending, unless another goroutine is already sending. It releases o.mu.
func (o *outbox) flush(coalesce bool) {
	if o.sending || o.err != nil {
		o.mu.Unlock()
		return
	}
	o.sending = true
	for o.err == nil && (len(o.answers) > 0 || o.closing) {
		if coalesce {
			o.mu.Unlock()
			runtime.Gosched()
			o.mu.Lock()
		}
		answers, closing := o.answers, o.closing
		o.answers, o.closing = o.spare[:0], false
		o.mu.Unlock()
		err := o.message(answers, closing)
		sent := objectBytes(answers)
		clear(answers)
		o.mu.Lock()
		o.spare, o.err = answers, err
		o.unsent -= sent
		if o.drained != nil {
			close(o.drained)
			o.drained = nil
		}
	}
	o.sending = false
	o.mu.Unlock()
}

// message sends answers in one or more messages, and sets the closing flag only on the last.
func (o *outbox) message(answers []*apiv1.Answer, closing bool) error {
	for {
		n := fitting(answers)
		if err := o.send(&apiv1.ExchangeResponse{Answers: answers[:n], Closing: closing && n == len(answers)}); err != nil {
			return err
		}
		answers = answers[n:]
		if len(answers) == 0 {
			return nil
		}
	}
}

// failed returns the send error, if any.
func (o *outbox) failed() error {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.err
}
