// Package leanrpc is a minimal gRPC client for one call at a time. An idle connection has no goroutine and no buffers,
// whereas google.golang.org/grpc uses half a dozen goroutines per connection. That matters with thousands of
// rarely used connections.
//
// Nothing reads between calls, so a connection must not stay idle for longer than the server's keepalive interval.
package leanrpc

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

const (
	// defaultMessageSize fits into HTTP/2's initial stream window.
	defaultMessageSize = 32 << 10
	// largeRequestSize fits into the stream window of Muster's servers. largeResponseSize is gRPC's usual limit.
	largeRequestSize, largeResponseSize = 768 << 10, 4 << 20
)

// ClientConn is a connection that its user closes, such as a *grpc.ClientConn.
type ClientConn interface {
	grpc.ClientConnInterface
	io.Closer
}

// Conn implements grpc.ClientConnInterface for methods with a single request, without call options. It is not safe for
// concurrent use, and each call ends the previous one. After a transport error, all further calls fail.
type Conn struct {
	conn      net.Conn
	authority string
	decoder   *hpack.Decoder
	// Requests have no flow control, so maxRequest must fit into the server's window.
	maxRequest, maxResponse int

	greeted bool   // the preface has been sent
	stream  uint32 // of the last call, 0 at first
	open    bool   // the server has not ended that stream
	unacked uint32 // bytes received since the last window update
	err     error  // why no further call can be made
}

var _ grpc.ClientConnInterface = (*Conn)(nil)

// New wraps an already secured connection, which the caller closes. authority is the server's address.
func New(conn net.Conn, authority string) *Conn {
	return &Conn{
		conn: conn, authority: authority, decoder: hpack.NewDecoder(4096, nil),
		maxRequest: defaultMessageSize, maxResponse: defaultMessageSize,
	}
}

// AllowLargeMessages raises the limit of 32 KiB. The server must come from package serve.
func (c *Conn) AllowLargeMessages() {
	c.maxRequest = largeRequestSize
	c.maxResponse = largeResponseSize
}

// Idle reports whether the last call has ended without a transport error.
func (c *Conn) Idle() bool { return c.err == nil && !c.open }

// Invoke implements grpc.ClientConnInterface.
func (c *Conn) Invoke(ctx context.Context, method string, request, response any, opts ...grpc.CallOption) error {
	if slices.ContainsFunc(opts, matters) {
		return status.Errorf(codes.Unimplemented, "call %s: call options are not supported", method)
	}
	s := stream{conn: c, ctx: ctx, method: method}
	body, err := s.encode(request)
	if err != nil {
		return err
	}
	err = c.use(ctx, func(e *exchange) error {
		err := s.send(e, body)
		for err == nil && c.open {
			err = s.receive(e)
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("call %s: %w", method, err)
	}
	if s.outcome != nil {
		return s.outcome
	}
	if s.messageSize() != len(s.data) {
		return status.Errorf(codes.Internal, "call %s: the response is not a single message", method)
	}
	return s.decode(response)
}

// NewStream implements grpc.ClientConnInterface. The server learns that a stream was abandoned only from its deadline,
// from the next call, or when the connection is closed.
func (c *Conn) NewStream(ctx context.Context, desc *grpc.StreamDesc, method string, opts ...grpc.CallOption) (grpc.ClientStream, error) {
	if desc.ClientStreams || slices.ContainsFunc(opts, matters) {
		return nil, status.Errorf(codes.Unimplemented, "call %s: client streams and call options are not supported", method)
	}
	return &stream{conn: c, ctx: ctx, method: method}, nil
}

// Ping checks that the server responds, and still accepts calls.
func (c *Conn) Ping(ctx context.Context) error {
	return c.use(ctx, func(e *exchange) error {
		if err := errors.Join(e.begin(), e.framer.WritePing(false, [8]byte{}), e.flush()); err != nil {
			return err
		}
		for {
			frame, err := e.next()
			if err != nil {
				return err
			}
			if ping, ok := frame.(*http2.PingFrame); ok && ping.IsAck() {
				return nil
			}
		}
	})
}

// matters reports whether an option changes a call. The option that generated code adds does not.
func matters(o grpc.CallOption) bool {
	_, static := o.(grpc.StaticMethodCallOption)
	return !static
}

// use runs I/O that ctx can interrupt. An error of transfer makes the connection unusable.
func (c *Conn) use(ctx context.Context, transfer func(*exchange) error) error {
	if c.err != nil {
		return transportError{c.err}
	}
	if err := ctx.Err(); err != nil {
		return transportError{err}
	}
	stop := context.AfterFunc(ctx, func() { _ = c.conn.SetDeadline(time.Unix(1, 0)) })
	e := c.newExchange()
	err := transfer(e)
	interrupted := !stop()
	deadline, limited := ctx.Deadline()
	switch {
	case interrupted:
		c.err = ctx.Err() // The deadline has made the connection unusable.
	case err != nil && limited && !time.Now().Before(deadline):
		c.err = context.DeadlineExceeded // The server noticed the deadline first, and reset the stream.
	default:
		c.err = err
	}
	if err != nil {
		return transportError{c.err}
	}
	e.release()
	return nil
}

// transportError has the status code that google.golang.org/grpc would return.
type transportError struct{ error }

func (e transportError) Unwrap() error { return e.error }

func (e transportError) GRPCStatus() *status.Status {
	if s := status.FromContextError(e.error); s.Code() != codes.Unknown {
		return s
	}
	return status.New(codes.Unavailable, e.Error())
}
