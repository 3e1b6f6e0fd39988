package stream

import (
	"context"
	"io"
	"sync"
	"time"

	"github.com/musterhq/muster/internal/process/wait"
)

// hangupDelay lets a terminal's program read the last input of a client that has disconnected.
const hangupDelay = time.Second

// session decides what a client's disconnect means for its command. As in Kubernetes, the command gets all input
// that has arrived, and keeps running. Protocols before v5 can end the input only by disconnecting.
type session struct {
	Command // once opened
	options Options
	prepare func(context.Context) (Command, error)

	gone, running, inputEnded, detach chan struct{}
	// disconnect closes gone, and endInput closes inputEnded.
	disconnect, endInput func()
}

func newSession(o Options, prepare func(context.Context) (Command, error)) *session {
	s := &session{
		options: o, prepare: prepare,
		gone: make(chan struct{}), running: make(chan struct{}), inputEnded: make(chan struct{}), detach: make(chan struct{}),
	}
	s.disconnect = sync.OnceFunc(func() { close(s.gone) })
	s.endInput = sync.OnceFunc(func() { close(s.inputEnded) })
	return s
}

// open prepares the command, and returns the session as its wrapper.
func (s *session) open(ctx context.Context) (Command, error) {
	var err error
	s.Command, err = s.prepare(ctx)
	return s, err
}

// watch waits for the client to disconnect, and then detaches from the command or cancels ctx.
func (s *session) watch(ctx context.Context, cancel context.CancelFunc) {
	if !wait.For(ctx, s.gone, wait.Forever) {
		return
	}
	if s.options.TTY {
		wait.Sleep(ctx, hangupDelay)
		cancel()
		return
	}
	onlyWatches := s.options.attach() && !s.options.Stdin
	if onlyWatches {
		cancel()
		return
	}
	opening, release := context.WithTimeout(ctx, creationTimeout)
	defer release()
	if !wait.For(opening, s.running, wait.Forever) {
		cancel()
		return
	}
	if wait.For(ctx, s.inputEnded, wait.Forever) {
		close(s.detach)
	}
}

// Run implements Command.
func (s *session) Run(streams Streams) (exitCode int, err error) {
	close(s.running)
	streams.Detach = s.detach
	if s.options.Stdin && streams.Stdin != nil {
		streams.Stdin = clientInput{streams.Stdin, s.endInput}
	} else {
		s.endInput()
	}
	if streams.Stdout != nil {
		streams.Stdout = clientOutput{streams.Stdout, s.disconnect}
	}
	if streams.Stderr != nil {
		streams.Stderr = clientOutput{streams.Stderr, s.disconnect}
	}
	return s.Command.Run(streams)
}

// clientInput calls ended when its reader asks for more than the client has sent.
type clientInput struct {
	from  io.Reader
	ended func()
}

func (i clientInput) Read(b []byte) (int, error) {
	n, err := i.from.Read(b)
	if n > 0 {
		return n, nil
	}
	if err != nil {
		i.ended()
	}
	return 0, err
}

// clientOutput discards the output that the client cannot receive.
type clientOutput struct {
	to     io.Writer
	failed func()
}

func (o clientOutput) Write(b []byte) (int, error) {
	if _, err := o.to.Write(b); err != nil {
		o.failed()
	}
	return len(b), nil
}
