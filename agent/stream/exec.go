package stream

import (
	"context"
	"io"
	"sync"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	agentv1 "github.com/musterhq/muster/proto/muster/agent/v1"

	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/internal/model/agentexec"
)

// execStream is the apiserver's side of a command.
type execStream = grpc.BidiStreamingServer[agentv1.ExecRequest, agentv1.ExecResponse]

// Exec starts a command, and returns when the command exits, or when the caller detaches or disconnects.
func (s *Server) Exec(stream execStream) error {
	first, err := stream.Recv()
	if err != nil {
		return err
	}
	start := first.GetStart()
	if start == nil {
		return status.Error(codes.InvalidArgument, "the first request must specify a command or container")
	}
	ctx, detach := context.WithCancel(stream.Context())
	defer detach()
	pod, err := s.pod(start.GetNamespace(), start.GetPod(), start.GetPodUid())
	if err != nil {
		return err
	}
	c, err := s.target(ctx, pod, start)
	if err != nil {
		return err
	}
	if err := stream.Send(&agentv1.ExecResponse{Part: &agentv1.ExecResponse_Started{Started: &agentv1.ExecStarted{}}}); err != nil {
		return err
	}
	if start.GetAwaitReady() {
		if _, err := stream.Recv(); err != nil {
			return err
		}
	}
	call := newExecCall(stream, start, detach)
	defer call.close()
	if len(start.GetCommand()) == 0 {
		if err := s.runtime.Attach(ctx, string(pod.UID), c.ID, call.streams); err != nil {
			return failure(ctx, err)
		}
		return nil
	}
	run := s.run
	if start.GetRedact() {
		run = s.runRedacted
	}
	code, err := run(ctx, string(pod.UID), c.ID, start, call.streams)
	if err != nil {
		return failure(ctx, err)
	}
	return stream.Send(&agentv1.ExecResponse{Part: &agentv1.ExecResponse_ExitCode{ExitCode: int32(code)}})
}

// run performs a request only if the API server has decided what the request may do.
func (s *Server) run(ctx context.Context, podUID, containerID string, start *agentv1.ExecStart, streams runtime.Streams) (int, error) {
	granted := start.GetGrant()
	if granted == nil {
		return s.runtime.Stream(ctx, podUID, containerID, start.GetCommand(), streams)
	}
	request, err := agentexec.Decode(start.GetCommand())
	if err != nil {
		return 0, err
	}
	grant := agentexec.Grant{OtherUsers: granted.GetOtherUsers(), Root: granted.GetRoot(), Denial: granted.GetDenial()}
	return s.runtime.Perform(ctx, podUID, containerID, request, grant, streams)
}

// execCall connects a command with the call.
type execCall struct {
	stream  execStream
	streams runtime.Streams
	sending sync.Mutex // gRPC allows one sender at a time
	stdin   *io.PipeReader
	resize  chan runtime.Size
	input   *io.PipeWriter
}

func newExecCall(stream execStream, start *agentv1.ExecStart, detach func()) *execCall {
	c := &execCall{stream: stream, resize: make(chan runtime.Size, 1)}
	c.stdin, c.input = io.Pipe()
	c.streams = runtime.Streams{TTY: start.GetTty(), Resize: c.resize}
	if start.GetStdin() {
		c.streams.Stdin = c.stdin
	} else {
		_ = c.stdin.Close() // Discard input that was not requested.
	}
	if start.GetStdout() {
		c.streams.Stdout = writer(func(b []byte) error {
			return c.send(&agentv1.ExecResponse{Part: &agentv1.ExecResponse_Stdout{Stdout: b}})
		})
	}
	if start.GetStderr() && !start.GetTty() {
		c.streams.Stderr = writer(func(b []byte) error {
			return c.send(&agentv1.ExecResponse{Part: &agentv1.ExecResponse_Stderr{Stderr: b}})
		})
	}
	// The goroutine ends with the call: gRPC fails Recv when its handler returns.
	go c.receive(stream.Context(), detach)
	return c
}

// close ends the input, which also unblocks a pending write.
func (c *execCall) close() { _ = c.input.Close() }

// receive passes on input and terminal sizes. A command that does not read its input
// blocks it, and flow control then blocks the client: nothing is buffered.
func (c *execCall) receive(ctx context.Context, detach func()) {
	for {
		request, err := c.stream.Recv()
		if err != nil {
			_ = c.input.Close()
			return
		}
		switch part := request.GetPart().(type) {
		case *agentv1.ExecRequest_Stdin:
			_, _ = c.input.Write(part.Stdin) // It fails once the command no longer reads.
		case *agentv1.ExecRequest_StdinEnd:
			_ = c.input.Close()
		case *agentv1.ExecRequest_Detach:
			_ = c.input.Close()
			detach()
		case *agentv1.ExecRequest_Resize:
			size := runtime.Size{Width: uint16(part.Resize.GetWidth()), Height: uint16(part.Resize.GetHeight())}
			select {
			case <-c.resize: // Keep only the latest size.
			default:
			}
			select {
			case c.resize <- size:
			case <-ctx.Done():
				return
			}
		}
	}
}

func (c *execCall) send(r *agentv1.ExecResponse) error {
	c.sending.Lock()
	defer c.sending.Unlock()
	return c.stream.Send(r)
}

// writer sends what is written in chunks, each a copy that the sender may keep.
type writer func([]byte) error

func (w writer) Write(p []byte) (int, error) {
	sent := 0
	for sent < len(p) {
		n := min(len(p)-sent, chunk)
		if err := w(append([]byte(nil), p[sent:sent+n]...)); err != nil {
			return sent, err
		}
		sent += n
	}
	return sent, nil
}
