// Package unary is a minimal gRPC client for unary calls. An idle connection has no goroutine and no buffers,
// whereas google.golang.org/grpc uses half a dozen goroutines per connection. That matters with thousands of
// rarely used connections.
//
// Nothing reads between calls, so a connection must not stay idle for longer than the server's keepalive interval.
package unary

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"slices"
	"time"

	"golang.org/x/net/http2/hpack"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
)

const (
	// maxMessageSize limits requests and responses. They fit into HTTP/2's initial stream window, so no
	// stream needs flow control.
	maxMessageSize = 32 << 10
	// windowUpdateThreshold is how many bytes of the 65,535-byte connection window are used before it is replenished.
	windowUpdateThreshold = 16 << 10
	// frameSize is the smallest limit that HTTP/2 allows.
	frameSize = 16 << 10
	// headersSize limits the response headers, in bytes.
	headersSize = 16 << 10
)

// Conn is a gRPC client connection that implements grpc.ClientConnInterface for unary methods without call
// options. It is not safe for concurrent use. After a transport error, all further calls fail.
type Conn struct {
	conn      net.Conn
	authority string
	decoder   *hpack.Decoder
	stream    uint32 // of the last call, 0 at first
	unacked   uint32 // bytes received since the last window update
	err       error  // why no further call can be made
}

var _ grpc.ClientConnInterface = (*Conn)(nil)

// New wraps an already secured connection, which the caller closes. authority is the server's address.
func New(conn net.Conn, authority string) *Conn {
	return &Conn{conn: conn, authority: authority, decoder: hpack.NewDecoder(4096, nil)}
}

// NewStream implements grpc.ClientConnInterface. It always fails.
func (c *Conn) NewStream(_ context.Context, _ *grpc.StreamDesc, method string, _ ...grpc.CallOption) (grpc.ClientStream, error) {
	return nil, status.Errorf(codes.Unimplemented, "call %s: streaming is not supported", method)
}

// Invoke implements grpc.ClientConnInterface.
func (c *Conn) Invoke(ctx context.Context, method string, args, reply any, opts ...grpc.CallOption) error {
	request, ok := args.(proto.Message)
	response, ok2 := reply.(proto.Message)
	if !ok || !ok2 || slices.ContainsFunc(opts, matters) {
		return status.Errorf(codes.Unimplemented, "call %s: only protobuf messages without call options are supported", method)
	}
	if err := cmp.Or(c.err, ctx.Err()); err != nil {
		return fmt.Errorf("call %s: %w", method, err)
	}
	stop := context.AfterFunc(ctx, func() { _ = c.conn.SetDeadline(time.Unix(1, 0)) })
	deadline, _ := ctx.Deadline()
	err := c.call(method, deadline, request, response)
	if !stop() {
		c.err = ctx.Err() // The deadline has made the connection unusable.
	} else if c.err != nil && !deadline.IsZero() && !time.Now().Before(deadline) {
		c.err = context.DeadlineExceeded // The server noticed the deadline first, and reset the stream.
	}
	if err != nil {
		return fmt.Errorf("call %s: %w", method, cmp.Or(c.err, err))
	}
	return nil
}

// matters reports whether an option changes a call. The option that generated code adds does not.
func matters(o grpc.CallOption) bool {
	_, static := o.(grpc.StaticMethodCallOption)
	return !static
}

// call sends a request and reads the response. It stores transport errors in c.err.
func (c *Conn) call(method string, deadline time.Time, request, response proto.Message) error {
	message, err := proto.Marshal(request)
	if err != nil {
		return err
	}
	if len(message) > maxMessageSize {
		return status.Errorf(codes.ResourceExhausted, "request of %d bytes exceeds the limit of %d", len(message), maxMessageSize)
	}
	e := c.newExchange()
	if c.err = e.send(method, deadline, message); c.err != nil {
		return c.err
	}
	data, trailers, err := e.receive()
	if err != nil {
		c.err = err
		return err
	}
	if err := outcome(trailers); err != nil {
		return err
	}
	if message, err = content(data); err != nil {
		return err
	}
	return proto.Unmarshal(message, response)
}
