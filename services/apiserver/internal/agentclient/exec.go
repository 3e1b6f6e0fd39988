package agentclient

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"

	"google.golang.org/grpc"
	"k8s.io/cri-streaming/pkg/streaming/remotecommand"

	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/internal/transport/stream"
	agentv1 "github.com/musterhq/muster/proto/muster/agent/v1"
)

// command is an exec or attach session whose container was found running.
type command struct {
	conn   *grpc.ClientConn
	call   grpc.BidiStreamingClient[agentv1.ExecRequest, agentv1.ExecResponse]
	cancel context.CancelFunc
}

// Exec prepares a command in a container. It sets start.AwaitReady, so that the command starts with Run. Cancelling
// ctx disconnects from the command.
func (c *Client) Exec(ctx context.Context, node, address string, start *agentv1.ExecStart) (stream.Command, error) {
	conn, err := c.Connect(node, address)
	if err != nil {
		return nil, err
	}
	start.AwaitReady = true
	ctx, cancel := context.WithCancel(ctx)
	out := &command{conn: conn, cancel: cancel}
	if out.call, err = agentv1.NewAgentServiceClient(conn).Exec(ctx); err == nil {
		err = out.call.Send(&agentv1.ExecRequest{Part: &agentv1.ExecRequest_Start{Start: start}})
		if err == nil || errors.Is(err, io.EOF) { // After EOF, Recv returns the cause.
			_, err = out.call.Recv()
		}
	}
	if err != nil {
		out.Close()
		return nil, err
	}
	return out, nil
}

// Close implements stream.Command.
func (c *command) Close() {
	c.cancel()
	_ = c.conn.Close()
}

// Run implements stream.Command.
func (c *command) Run(s stream.Streams) (exitCode int, err error) {
	defer c.Close()
	var sending sync.Mutex // gRPC allows one sender at a time
	send := func(r *agentv1.ExecRequest) error {
		sending.Lock()
		defer sending.Unlock()
		return c.call.Send(r)
	}
	_ = send(&agentv1.ExecRequest{Part: &agentv1.ExecRequest_Ready{Ready: &agentv1.ExecReady{}}}) // Recv returns a failure's cause.
	go c.detach(s.Detach, send)
	if s.Stdin != nil {
		// This ends with the reader, which the caller closes after the command.
		go feed(s.Stdin, send)
	}
	if s.Resize != nil {
		go c.resize(s.Resize, send)
	}
	for {
		r, err := c.call.Recv()
		if errors.Is(err, io.EOF) {
			return exitCode, nil
		}
		if err != nil {
			return 0, err
		}
		switch part := r.GetPart().(type) {
		case *agentv1.ExecResponse_Stdout:
			err = write(s.Stdout, part.Stdout)
		case *agentv1.ExecResponse_Stderr:
			err = write(s.Stderr, part.Stderr)
		case *agentv1.ExecResponse_ExitCode:
			exitCode = int(part.ExitCode)
		}
		if err != nil {
			return 0, fmt.Errorf("forward output: %w", err)
		}
	}
}

func write(w io.Writer, data []byte) error {
	if w == nil {
		return nil
	}
	_, err := w.Write(data)
	return err
}

func feed(stdin io.Reader, send func(*agentv1.ExecRequest) error) {
	buf := make([]byte, chunk)
	for {
		n, err := stdin.Read(buf)
		if n > 0 {
			part := &agentv1.ExecRequest_Stdin{Stdin: append([]byte(nil), buf[:n]...)}
			if send(&agentv1.ExecRequest{Part: part}) != nil {
				return // The call has ended, and Recv returns the cause.
			}
		}
		if err != nil {
			_ = send(&agentv1.ExecRequest{Part: &agentv1.ExecRequest_StdinEnd{StdinEnd: &agentv1.StdinEnd{}}})
			return
		}
	}
}

// detach asks the agent to end the call. Cancelling the call instead would drop the input that is in transit.
func (c *command) detach(when <-chan struct{}, send func(*agentv1.ExecRequest) error) {
	if wait.For(c.call.Context(), when, wait.Forever) {
		_ = send(&agentv1.ExecRequest{Part: &agentv1.ExecRequest_Detach{Detach: &agentv1.ExecDetach{}}}) // The call may have ended.
	}
}

func (c *command) resize(sizes <-chan remotecommand.TerminalSize, send func(*agentv1.ExecRequest) error) {
	for {
		select {
		case <-c.call.Context().Done():
			return
		case size, ok := <-sizes:
			if !ok {
				return
			}
			part := &agentv1.TerminalSize{Width: uint32(size.Width), Height: uint32(size.Height)}
			if send(&agentv1.ExecRequest{Part: &agentv1.ExecRequest_Resize{Resize: part}}) != nil {
				return
			}
		}
	}
}
