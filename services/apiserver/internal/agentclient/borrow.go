package agentclient

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/transport/leanrpc"
	"github.com/musterhq/muster/internal/transport/serve"
)

const (
	// pingTimeout is how long a kept connection may take to respond. It leaves the caller time for a new connection.
	pingTimeout = time.Second
	// smallBuffer is the size up to which a TLS connection's read buffer does not count as grown.
	smallBuffer = 12 << 10
)

// BorrowNode returns a working connection to a node's agent, for short calls in sequence. Close keeps it for the next
// caller, so that periodic calls need no TLS handshake. ctx bounds only the connection attempt.
func (c *Client) BorrowNode(ctx context.Context, node *corev1.Node) (leanrpc.ClientConn, error) {
	address, err := Address(node)
	if err != nil {
		return nil, err
	}
	return c.borrow(ctx, node.Name, address)
}

func (c *Client) borrow(ctx context.Context, node, address string) (leanrpc.ClientConn, error) {
	current := terms{node: node, address: address, certificate: c.keys.Leaf(), trusted: c.keys.Pool()}
	if kept := c.pool.take(node); kept != nil {
		if kept.terms == current && time.Now().Before(kept.expires) && kept.responds(ctx) {
			return &loan{kept, &c.pool}, nil
		}
		kept.discard()
	}
	l, err := c.open(ctx, current)
	if err != nil {
		return nil, status.Errorf(codes.Unavailable, "connect to the agent of node %s: %v", node, err)
	}
	return &loan{l, &c.pool}, nil
}

func (c *Client) open(ctx context.Context, t terms) (*link, error) {
	conn, err := c.dial.Dial(ctx, t.address)
	if err != nil {
		return nil, err
	}
	raw := &rawConn{Conn: conn}
	config := c.tls(t.node, serve.LastingALPN, "h2")
	config.ServerName = t.node // This is the key of the session cache.
	secured := tls.Client(raw, config)
	if err := secured.HandshakeContext(ctx); err != nil {
		_ = raw.Close()
		return nil, err
	}
	state := secured.ConnectionState()
	l := &link{
		Conn: leanrpc.New(secured, t.address), terms: t, raw: raw,
		expires: state.PeerCertificates[0].NotAfter,
	}
	l.AllowLargeMessages()
	return l, nil
}

// terms is what a handshake depends on. A connection is not reused after a change, such as a step of a CA rotation.
type terms struct {
	node, address string
	certificate   *x509.Certificate
	trusted       *x509.CertPool
}

// link is a connection to an agent.
type link struct {
	*leanrpc.Conn
	terms
	raw *rawConn
	// expires is the end of the agent's certificate.
	expires  time.Time
	returned time.Time
}

// responds detects an agent that has restarted, and a NAT gateway that has forgotten the connection.
func (l *link) responds(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, pingTimeout)
	defer cancel()
	return l.Ping(ctx) == nil
}

func (l *link) discard() { _ = l.raw.Close() }

// loan is a link with one user.
type loan struct {
	*link
	pool *pool
}

func (l *loan) Close() error {
	if l.link == nil {
		return net.ErrClosed
	}
	kept := l.pool.put(l.link)
	if !kept {
		l.discard()
	}
	l.link = nil
	return nil
}

// rawConn notices when a large response has grown the read buffer of TLS, which never shrinks.
type rawConn struct {
	net.Conn
	grown bool
}

func (c *rawConn) Read(buffer []byte) (int, error) {
	c.grown = c.grown || len(buffer) > smallBuffer
	return c.Conn.Read(buffer)
}
