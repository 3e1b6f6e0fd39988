package agentclient

import (
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/status"

	agentv1 "github.com/musterhq/muster/proto/muster/agent/v1"
)

// chunk bounds one message, in bytes.
const chunk = 32 << 10

// UnreachableError says that a call did not reach the agent, as opposed to the agent not reaching the pod.
type UnreachableError struct{ Err error }

// Error implements error.
func (e UnreachableError) Error() string { return e.Err.Error() }

// GRPCStatus returns the status of the failed call.
func (e UnreachableError) GRPCStatus() *status.Status { return status.Convert(e.Err) }

// Dial connects to a port of a pod through its node's agent. ctx bounds only the connection attempt.
func (c *Client) Dial(ctx context.Context, node, address string, start *agentv1.DialStart) (net.Conn, error) {
	conn, err := c.Connect(node, address)
	if err != nil {
		return nil, err
	}
	life, cancel := context.WithCancel(context.WithoutCancel(ctx))
	stop := context.AfterFunc(ctx, cancel)
	call, err := agentv1.NewAgentServiceClient(conn).Dial(life)
	if err != nil {
		err = UnreachableError{err}
	} else {
		err = call.Send(&agentv1.DialRequest{Part: &agentv1.DialRequest_Start{Start: start}})
		if err == nil || errors.Is(err, io.EOF) { // After EOF, Recv returns the cause.
			_, err = call.Recv()
		}
	}
	if !stop() && err == nil {
		err = ctx.Err()
	}
	if err != nil {
		cancel()
		_ = conn.Close()
		return nil, err
	}
	return &podConn{conn: conn, call: call, cancel: cancel, to: address}, nil
}

// podConn is a connection through an agent. One goroutine may read while another writes.
type podConn struct {
	conn   *grpc.ClientConn
	call   grpc.BidiStreamingClient[agentv1.DialRequest, agentv1.DialResponse]
	cancel context.CancelFunc
	to     string
	left   []byte // of the last message

	sending sync.Mutex
}

func (c *podConn) Read(b []byte) (int, error) {
	for len(c.left) == 0 {
		r, err := c.call.Recv()
		if err != nil {
			return 0, err
		}
		c.left = r.GetData()
	}
	n := copy(b, c.left)
	c.left = c.left[n:]
	return n, nil
}

func (c *podConn) Write(b []byte) (int, error) {
	sent := 0
	for sent < len(b) {
		n := min(len(b)-sent, chunk)
		part := &agentv1.DialRequest_Data{Data: append([]byte(nil), b[sent:sent+n]...)}
		if err := c.send(&agentv1.DialRequest{Part: part}); err != nil {
			return sent, err
		}
		sent += n
	}
	return sent, nil
}

// CloseWrite tells the pod that no more will be sent.
func (c *podConn) CloseWrite() error {
	return c.send(&agentv1.DialRequest{Part: &agentv1.DialRequest_DataEnd{DataEnd: &agentv1.DataEnd{}}})
}

func (c *podConn) send(r *agentv1.DialRequest) error {
	c.sending.Lock()
	defer c.sending.Unlock()
	return c.call.Send(r)
}

func (c *podConn) Close() error {
	c.cancel()
	return c.conn.Close()
}

// A podConn has no deadlines. Close it to interrupt a read or write.
func (c *podConn) SetDeadline(time.Time) error      { return nil }
func (c *podConn) SetReadDeadline(time.Time) error  { return nil }
func (c *podConn) SetWriteDeadline(time.Time) error { return nil }
func (c *podConn) LocalAddr() net.Addr              { return agentAddr(c.to) }
func (c *podConn) RemoteAddr() net.Addr             { return agentAddr(c.to) }

// agentAddr is the agent that a podConn goes through.
type agentAddr string

func (agentAddr) Network() string  { return "tunnel" }
func (a agentAddr) String() string { return string(a) }
