package exchange

import (
	"bytes"
	"context"
	"errors"
	"io"
	"strings"
	"sync"
	"sync/atomic"

	spb "google.golang.org/genproto/googleapis/rpc/status"
	"google.golang.org/grpc"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/anypb"

	"golang.org/x/sync/semaphore"

	apiv1 "github.com/musterhq/muster/proto/muster/api/v1"
)

// maxInFlight limits the pending calls of one stream. At the limit the server stops reading, and flow
// control blocks the client.
const maxInFlight = 8192

// Handler handles a batch of calls. It must pass exactly one Answer per call to answer before it returns.
// It may call answer any number of times, from any goroutine. answer blocks while the client is slow to read.
type Handler func(ctx context.Context, calls []*apiv1.Call, answer func(...*apiv1.Answer))

// Prompt is a fast path for batches that can be handled without blocking. It runs on the goroutine that
// reads the stream. If any call could block, it must respond to none and return false; the batch then goes
// to the [Handler].
type Prompt func(ctx context.Context, calls []*apiv1.Call, answer func(...*apiv1.Answer)) bool

// Serve serves one stream until it breaks, or until the client has closed its side and all calls have
// completed. When stopping is closed, Serve asks the client to close the stream.
func Serve(stream grpc.BidiStreamingServer[apiv1.ExchangeRequest, apiv1.ExchangeResponse], stopping <-chan struct{}, prompt Prompt, handle Handler) error {
	s := &server{
		stream: stream, prompt: prompt, handle: handle, out: outbox{send: stream.Send},
		inFlight: semaphore.NewWeighted(maxInFlight), work: make(chan []*apiv1.Call),
	}
	// The client waits for the headers, which show that the server implements Exchange.
	if err := stream.SendHeader(nil); err != nil {
		return err
	}
	finished := make(chan struct{})
	var asking sync.WaitGroup
	asking.Go(func() {
		select {
		case <-stopping:
			s.out.close()
		case <-finished:
		}
	})
	err := s.read()
	close(s.work)
	s.workers.Wait()
	close(finished)
	asking.Wait()
	return errors.Join(err, s.out.failed())
}

// server is the server side of one stream.
type server struct {
	stream   grpc.BidiStreamingServer[apiv1.ExchangeRequest, apiv1.ExchangeResponse]
	prompt   Prompt
	handle   Handler
	inFlight *semaphore.Weighted
	pending  atomic.Int64 // calls without a response yet

	work    chan []*apiv1.Call
	workers sync.WaitGroup
	out     outbox
}

// read dispatches calls to workers. Workers are reused, so that their stacks need not grow again.
func (s *server) read() error {
	ctx := s.stream.Context()
	for {
		request, err := s.stream.Recv()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		calls := request.GetCalls()
		if len(calls) == 0 {
			continue
		}
		if s.prompt != nil && s.prompt(ctx, calls, s.promptly) {
			continue
		}
		if err := s.inFlight.Acquire(ctx, weightOf(len(calls))); err != nil {
			return status.FromContextError(err).Err()
		}
		s.pending.Add(int64(len(calls)))
		select {
		case s.work <- calls:
		default:
			s.workers.Go(func() { s.worker(ctx, calls) })
		}
	}
}

func weightOf(calls int) int64 { return int64(min(calls, maxInFlight)) }

func (s *server) worker(ctx context.Context, calls []*apiv1.Call) {
	for ok := true; ok; calls, ok = <-s.work {
		s.handle(ctx, calls, s.answer)
		s.inFlight.Release(weightOf(len(calls)))
	}
}

func (s *server) answer(answers ...*apiv1.Answer) {
	s.out.put(answers, s.pending.Add(-int64(len(answers))) > 0)
}

// promptly sends the responses of the Prompt fast path, whose calls are not counted in pending.
func (s *server) promptly(answers ...*apiv1.Answer) { s.out.put(answers, false) }

// fitting returns how many answers fit in the next message.
func fitting(answers []*apiv1.Answer) int {
	n, bytes := 0, 0
	for _, a := range answers {
		bytes += 64 + len(a.GetObject().GetValue()) + failureSize(a.GetFailure())
		if n == maxMessageCalls || (n > 0 && bytes > maxMessageBytes) {
			break
		}
		n++
	}
	return n
}

// failureSize estimates the size of a failure, which may be large because it quotes the rejected input.
func failureSize(f *apiv1.Failure) int {
	bytes := len(f.GetMessage())
	for _, d := range f.GetDetails() {
		bytes += len(d.GetValue())
	}
	return bytes
}

// Refused returns the Answer for a call that failed with the gRPC error err.
func Refused(call *apiv1.Call, err error) *apiv1.Answer {
	p := status.Convert(err).Proto()
	return &apiv1.Answer{Id: call.GetId(), Failure: &apiv1.Failure{Code: p.GetCode(), Message: p.GetMessage(), Details: p.GetDetails()}}
}

// statusProto copies a failure, so that a long-lived error does not retain the receive buffer.
func statusProto(f *apiv1.Failure) *spb.Status {
	s := &spb.Status{Code: f.GetCode(), Message: strings.Clone(f.GetMessage())}
	for _, d := range f.GetDetails() {
		s.Details = append(s.Details, &anypb.Any{TypeUrl: strings.Clone(d.GetTypeUrl()), Value: bytes.Clone(d.GetValue())})
	}
	return s
}
