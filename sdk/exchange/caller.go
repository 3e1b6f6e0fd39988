package exchange

import (
	"context"
	"errors"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/musterhq/muster/internal/process/wait"
	apiv1 "github.com/musterhq/muster/proto/muster/api/v1"
)

// reopenAfter is the minimum interval between streams. A server that shuts down asks clients to leave the
// stream before their connections learn of the shutdown.
const reopenAfter = 100 * time.Millisecond

// Caller is the client side of the stream. It opens the stream on demand and reopens it after it ends. It
// is safe for concurrent use.
type Caller struct {
	client apiv1.ObjectServiceClient
	ctx    context.Context
	stop   context.CancelFunc
	done   sync.WaitGroup

	mu          sync.Mutex
	current     *session // nil while no stream accepts calls
	opening     bool
	unsupported bool // the server does not implement Exchange
	missed      int  // calls made while there was no stream
}

// NewCaller returns a Caller that opens its streams with client.
func NewCaller(client apiv1.ObjectServiceClient) *Caller {
	ctx, stop := context.WithCancel(context.Background())
	return &Caller{client: client, ctx: ctx, stop: stop}
}

// Close closes the stream and fails all pending calls.
func (c *Caller) Close() {
	c.stop()
	c.done.Wait()
}

// ErrNoStream means that the call was not sent because no stream is open. Use the corresponding unary RPC
// instead.
var ErrNoStream = errors.New("no exchange stream is open")

// Do sends a call and returns the resulting object. It returns the error that the corresponding unary RPC
// would return, [ErrExpired] after the timeout, or [ErrNoStream]. Do sets the call's Id, TimeoutNanos and
// Spare fields. The caller must not modify the call afterwards, because it may be sent after ctx has ended.
func (c *Caller) Do(ctx context.Context, call *apiv1.Call, timeout time.Duration) (Object, error) {
	s := c.session()
	if s == nil {
		return Object{}, ErrNoStream
	}
	call.TimeoutNanos, call.Spare = int64(timeout), true
	answer, err := s.do(ctx, call, timeout)
	if err != nil {
		return Object{}, err
	}
	return objectOf(call, answer), asError(answer.GetFailure())
}

// session returns the current stream. If there is none, it returns nil and opens one in the background,
// except on the first call: a client that makes only one call needs no stream.
func (c *Caller) session() *session {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.current != nil || c.unsupported || c.opening {
		return c.current
	}
	c.missed++
	if c.missed > 1 && c.ctx.Err() == nil {
		c.opening = true
		c.done.Go(c.run)
	}
	return nil
}

// run opens a stream and reads responses until the stream ends.
func (c *Caller) run() {
	begun := time.Now()
	err := c.serve()
	wait.Sleep(c.ctx, reopenAfter-time.Since(begun))
	c.mu.Lock()
	defer c.mu.Unlock()
	c.opening = false
	c.unsupported = status.Code(err) == codes.Unimplemented
}

func (c *Caller) serve() error {
	stream, err := c.client.Exchange(c.ctx, grpc.WaitForReady(true), grpc.ForceCodecV2(Codec()))
	if err != nil {
		return err
	}
	s := newSession(stream)
	// A stream without headers has already ended, and receive returns its error.
	if header, err := stream.Header(); err == nil && header != nil {
		c.set(s)
		c.done.Go(s.send)
	}
	return s.receive(func() { c.set(nil) })
}

func (c *Caller) set(s *session) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.current = s
}

func asError(f *apiv1.Failure) error {
	if f == nil {
		return nil
	}
	return status.ErrorProto(statusProto(f))
}
