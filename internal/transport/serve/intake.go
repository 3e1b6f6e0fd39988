package serve

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/net/http2"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/peer"

	"github.com/musterhq/muster/internal/process/account"
	"github.com/musterhq/muster/internal/security/access"
)

const (
	// maxIntake bounds the requests that a gRPC server is receiving, or has not responded to.
	maxIntake = 4 * MaxMessageSize
	// goAwayTimeout is how long a disconnected client has to accept the reason.
	goAwayTimeout = 100 * time.Millisecond
)

// intake bounds the memory of a gRPC server's requests. gRPC receives a whole message before any interceptor runs, so
// the caller is not yet authenticated, and has no account. When the limit is exceeded, the connection with the most
// bytes is closed. A small client therefore keeps working.
//
// Making a connection wait would deadlock it, because the messages of its streams are interleaved.
type intake struct {
	limit  int64
	logger *slog.Logger
	total  atomic.Int64

	mu    sync.Mutex // before the mutexes of a connection
	conns map[*intakeConn]struct{}
}

// limitIntake wraps a server's credentials to bound the requests on all connections but the control plane's.
func limitIntake(creds credentials.TransportCredentials, limit int64, logger *slog.Logger) credentials.TransportCredentials {
	return &intakeCredentials{creds, &intake{limit: limit, logger: logger, conns: map[*intakeConn]struct{}{}}}
}

type intakeCredentials struct {
	credentials.TransportCredentials
	intake *intake
}

// ServerHandshake implements credentials.TransportCredentials.
func (c *intakeCredentials) ServerHandshake(raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	conn, about, err := c.TransportCredentials.ServerHandshake(raw)
	if err != nil {
		return conn, about, err
	}
	user, _ := access.UserFromPeer(peer.NewContext(context.Background(), &peer.Peer{AuthInfo: about}))
	if account.Exempt(user) {
		return conn, about, nil
	}
	return c.intake.add(conn, user.Name), about, nil
}

// Clone implements credentials.TransportCredentials.
func (c *intakeCredentials) Clone() credentials.TransportCredentials {
	return &intakeCredentials{c.TransportCredentials.Clone(), c.intake}
}

func (in *intake) add(conn net.Conn, user string) *intakeConn {
	c := &intakeConn{
		Conn: conn, intake: in, user: user,
		received: frames{skip: len(http2.ClientPreface)},
		requests: requests{open: map[uint32]*request{}},
	}
	in.mu.Lock()
	defer in.mu.Unlock()
	in.conns[c] = struct{}{}
	return c
}

// remove stops counting a connection. in.mu must be held.
func (in *intake) remove(c *intakeConn) {
	delete(in.conns, c)
	c.mu.Lock()
	defer c.mu.Unlock()
	in.total.Add(-int64(c.requests.bytes))
	c.requests = requests{}
	c.removed = true
}

// removeLargest removes and returns the connection with the most bytes, or nil if the limit is no longer exceeded.
func (in *intake) removeLargest() (largest *intakeConn) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.total.Load() <= in.limit {
		return nil
	}
	most := -1
	for c := range in.conns {
		if bytes := c.bytes(); bytes > most {
			largest, most = c, bytes
		}
	}
	in.remove(largest)
	return largest
}

// enforce closes a connection if the limit is exceeded.
func (in *intake) enforce() {
	if in.total.Load() <= in.limit {
		return
	}
	c := in.removeLargest()
	if c == nil {
		return
	}
	in.logger.Warn("closed a gRPC connection with too many large requests",
		"client", c.RemoteAddr().String(), "user", c.user, "limitMiB", in.limit>>20)
	// A client that does not read must not delay the connection that noticed the excess.
	go c.goAway(fmt.Sprintf("the server reached its limit of %d MiB for gRPC requests in progress, and this connection had the most: "+
		"send fewer large requests at once", in.limit>>20))
}

// intakeConn counts the requests on a connection.
type intakeConn struct {
	net.Conn
	intake *intake
	user   string

	writing sync.Mutex // before mu; keeps goAway out of another frame

	mu             sync.Mutex
	received, sent frames
	requests       requests
	removed        bool
}

func (c *intakeConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if !c.follow(&c.received, p[:n], fromClient{&c.requests}) {
		return 0, net.ErrClosed
	}
	c.intake.enforce()
	return n, err
}

func (c *intakeConn) Write(p []byte) (int, error) {
	c.writing.Lock()
	defer c.writing.Unlock()
	if !c.follow(&c.sent, p, fromServer{&c.requests}) {
		return 0, net.ErrClosed
	}
	return c.Conn.Write(p)
}

func (c *intakeConn) Close() error {
	c.intake.mu.Lock()
	_, counted := c.intake.conns[c]
	c.intake.remove(c)
	c.intake.mu.Unlock()
	if !counted {
		return nil // goAway closes the connection, or Close did.
	}
	return c.Conn.Close()
}

// follow counts the next bytes in one direction. It returns false if the connection is being closed.
func (c *intakeConn) follow(direction *frames, p []byte, observer frameObserver) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.removed {
		return false
	}
	before := c.requests.bytes
	direction.follow(p, observer)
	if change := c.requests.bytes - before; change != 0 {
		c.intake.total.Add(int64(change))
	}
	return true
}

func (c *intakeConn) bytes() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.requests.bytes
}

// goAway tells the client why its removed connection ends, and closes the connection. gRPC clients put the reason
// into the errors of their calls.
func (c *intakeConn) goAway(reason string) {
	defer c.Conn.Close()
	_ = c.SetWriteDeadline(time.Now().Add(goAwayTimeout))
	c.writing.Lock()
	defer c.writing.Unlock()
	if c.sent.between() {
		// The server may have processed any stream, so the client must not retry a call transparently.
		const everyStream = 1<<31 - 1
		_ = http2.NewFramer(c.Conn, nil).WriteGoAway(everyStream, http2.ErrCodeEnhanceYourCalm, []byte(reason))
	}
}
