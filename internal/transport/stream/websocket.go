package stream

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"time"

	"google.golang.org/grpc/status"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/remotecommand"
	criremote "k8s.io/cri-streaming/pkg/streaming/remotecommand"
	"k8s.io/streaming/pkg/httpstream/wsstream"
)

// statusTimeout bounds the sending of the final status, which has the exit code.
const statusTimeout = 10 * time.Second

// keepAliveInterval is how often an empty message is sent to a client whose input is not being read.
const keepAliveInterval = 2 * time.Second

// serveV5 implements v5.channel.k8s.io, in which a client can close its stdin. Like kube-apiserver, it
// reports all errors within the protocol.
func serveV5(w *hijacker, r *http.Request, o Options, open func(ctx context.Context) (Command, error)) {
	conn := wsstream.NewConn(map[string]wsstream.ChannelProtocolConfig{
		remotecommand.StreamProtocolV5Name: {Binary: true, Channels: channels(o)},
	})
	conn.SetIdleTimeout(idleTimeout)
	_, streams, err := conn.Open(w, r)
	if err != nil {
		return // Open has sent the error response.
	}
	defer func() { _ = conn.Close() }()
	// An empty message tells the client that the connection is established.
	first := remotecommand.StreamErr
	switch {
	case o.Stdout:
		first = remotecommand.StreamStdOut
	case o.Stderr:
		first = remotecommand.StreamStdErr
	}
	_, _ = streams[first].Write(nil)
	if o.TTY {
		go keepAlive(r.Context(), w.conn, streams[first])
	}
	answer := runV5(r.Context(), o, streams, open)
	if body, err := json.Marshal(answer); err == nil {
		conn.SetWriteDeadline(statusTimeout)
		_, _ = streams[remotecommand.StreamErr].Write(body)
	}
}

// keepAlive sends empty messages while the client's input is not being read. A disconnect would go unnoticed
// behind unread input, but it makes a write fail. This is for terminals only: a client that has closed its socket
// responds with a reset, and drops the input that it has not sent yet.
func keepAlive(ctx context.Context, conn *clientConn, to io.Writer) {
	tick := time.NewTicker(keepAliveInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			if !conn.reading.Load() {
				_, _ = to.Write(nil) // The connection reports a failure.
			}
		}
	}
}

// channels returns the protocol's channels, and ignores those that were not requested.
func channels(o Options) []wsstream.ChannelType {
	wanted := func(yes bool, t wsstream.ChannelType) wsstream.ChannelType {
		if yes {
			return t
		}
		return wsstream.IgnoreChannel
	}
	return []wsstream.ChannelType{
		remotecommand.StreamStdIn:  wanted(o.Stdin, wsstream.ReadChannel),
		remotecommand.StreamStdOut: wanted(o.Stdout, wsstream.WriteChannel),
		remotecommand.StreamStdErr: wanted(o.Stderr, wsstream.WriteChannel),
		remotecommand.StreamErr:    wsstream.WriteChannel,
		remotecommand.StreamResize: wsstream.ReadChannel,
	}
}

// runV5 runs the command and returns its final status.
func runV5(ctx context.Context, o Options, streams []io.ReadWriteCloser, open func(ctx context.Context) (Command, error)) metav1.Status {
	command, err := open(ctx)
	if err != nil {
		return internal(fmt.Errorf("unable to upgrade connection: %s", status.Convert(err).Message()))
	}
	defer command.Close()
	s := Streams{Resize: sizes(ctx, streams[remotecommand.StreamResize])}
	if o.Stdin {
		s.Stdin = streams[remotecommand.StreamStdIn]
	}
	if o.Stdout {
		s.Stdout = streams[remotecommand.StreamStdOut]
	}
	if o.Stderr {
		s.Stderr = streams[remotecommand.StreamStdErr]
	}
	code, err := command.Run(s)
	switch {
	case err != nil && o.attach():
		return internal(fmt.Errorf("error attaching to container: %s", status.Convert(err).Message()))
	case err != nil:
		return internal(fmt.Errorf("error executing command in container: %s", status.Convert(err).Message()))
	case code != 0:
		return exited(o.Command, code)
	}
	return metav1.Status{Status: metav1.StatusSuccess}
}

func internal(err error) metav1.Status { return apierrors.NewInternalError(err).Status() }

// exited is the status that carries an exit code to clients.
func exited(args []string, code int) metav1.Status {
	return metav1.Status{
		Status: metav1.StatusFailure, Reason: remotecommand.NonZeroExitCodeReason,
		Message: "command terminated with non-zero exit code: " + exitText(args, code),
		Details: &metav1.StatusDetails{Causes: []metav1.StatusCause{
			{Type: remotecommand.ExitCodeCauseType, Message: strconv.Itoa(code)},
		}},
	}
}

// sizes decodes a terminal's sizes until the stream ends or ctx does.
func sizes(ctx context.Context, r io.Reader) <-chan criremote.TerminalSize {
	out := make(chan criremote.TerminalSize)
	go func() {
		defer close(out)
		for decoder := json.NewDecoder(r); ; {
			var size criremote.TerminalSize
			if decoder.Decode(&size) != nil {
				return
			}
			select {
			case out <- size:
			case <-ctx.Done():
				return
			}
		}
	}()
	return out
}
