package stream

import (
	"context"
	"net"

	agentv1 "github.com/musterhq/muster/proto/muster/agent/v1"

	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/internal/transport/stream"
)

// Command prepares a command for a client of the kubelet API. Cancelling ctx disconnects from the command. An
// error is a gRPC status.
func (s *Server) Command(ctx context.Context, start *agentv1.ExecStart) (stream.Command, error) {
	pod, err := s.pod(start.GetNamespace(), start.GetPod(), start.GetPodUid())
	if err != nil {
		return nil, err
	}
	c, err := s.container(ctx, string(pod.UID), start.GetContainer())
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	return &direct{ctx: ctx, cancel: cancel, run: func(streams runtime.Streams) (int, error) {
		if len(start.GetCommand()) == 0 {
			return 0, s.runtime.Attach(ctx, string(pod.UID), c.ID, streams)
		}
		return s.runtime.Stream(ctx, string(pod.UID), c.ID, start.GetCommand(), streams)
	}, tty: start.GetTty()}, nil
}

// Connect connects to a port of a pod. ctx bounds the connection attempt. An error is a gRPC status.
func (s *Server) Connect(ctx context.Context, namespace, name string, port uint16) (net.Conn, error) {
	pod, err := s.pod(namespace, name, "")
	if err != nil {
		return nil, err
	}
	conn, err := s.runtime.Dial(ctx, string(pod.UID), port)
	if err != nil {
		return nil, dialFailure(ctx, err)
	}
	return conn, nil
}

// direct is a command whose client is connected directly to the agent.
type direct struct {
	ctx    context.Context
	cancel context.CancelFunc
	run    func(runtime.Streams) (int, error)
	tty    bool
}

// Run implements stream.Command.
func (d *direct) Run(s stream.Streams) (exitCode int, err error) {
	defer d.cancel()
	go func() {
		wait.For(d.ctx, s.Detach, wait.Forever)
		d.cancel()
	}()
	streams := runtime.Streams{Stdin: s.Stdin, Stdout: s.Stdout, Stderr: s.Stderr, TTY: d.tty}
	if s.Resize != nil {
		sizes := make(chan runtime.Size)
		streams.Resize = sizes
		go func() {
			for {
				select {
				case <-d.ctx.Done():
					return
				case size, ok := <-s.Resize:
					if !ok {
						return
					}
					select {
					case sizes <- runtime.Size{Width: size.Width, Height: size.Height}:
					case <-d.ctx.Done():
						return
					}
				}
			}
		}()
	}
	code, err := d.run(streams)
	if err != nil {
		return 0, failure(d.ctx, err)
	}
	return code, nil
}

// Close implements stream.Command.
func (d *direct) Close() { d.cancel() }
