package proxy

import (
	"bufio"
	"crypto/tls"
	"errors"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/musterhq/muster/internal/transport/coalesce"
	"github.com/musterhq/muster/services/ingress/proxyprotocol"
	"github.com/musterhq/muster/services/ingress/route"
	"github.com/musterhq/muster/services/ingress/socket"
)

// client is an accepted connection. It counts against MaxConnections until it is closed.
type client struct {
	*socket.Conn
	tcp    *net.TCPConn
	closed func()
	once   sync.Once
	about  route.Client
	// relayed is the connection's PROXY header, and early what was read beyond the header.
	relayed proxyprotocol.Header
	early   []byte
	// http1 is nil unless the client may speak HTTP/1.
	http1 *http1Conn

	// The remaining fields describe the TLS handshake, if any. While readingHello is set, reads are copied to hello.
	readingHello, mute bool
	hello              []byte
	serverName         string
	vhost              *vhost
}

// clientOf returns the client below the layer that batches a TLS connection's records.
func clientOf(batched net.Conn) *client { return batched.(*coalesce.Conn).NetConn().(*client) }

// belowTLS returns the connection that carries the records of a TLS connection, and otherwise the client. Unlike
// the client, it sends its last records before it closes.
func (c *client) belowTLS(conn net.Conn) net.Conn {
	if secure, ok := conn.(*tls.Conn); ok {
		return secure.NetConn()
	}
	return c
}

// readProxyHeader returns proxyprotocol.ErrAbsent, and loses no data, if there is no header.
func (c *client) readProxyHeader(timeout time.Duration) (err error) {
	_ = c.SetReadDeadline(time.Now().Add(timeout))
	in := bufio.NewReaderSize(c.Conn, 256)
	c.relayed, err = proxyprotocol.Read(in)
	c.early, _ = in.Peek(in.Buffered())
	_ = c.SetReadDeadline(time.Time{})
	return err
}

// RemoteAddr returns the address in the PROXY header, if there is one.
func (c *client) RemoteAddr() net.Addr {
	if c.relayed.Source.IsValid() {
		return net.TCPAddrFromAddrPort(c.relayed.Source)
	}
	return c.tcp.RemoteAddr()
}

func (c *client) address() netip.Addr {
	return c.RemoteAddr().(*net.TCPAddr).AddrPort().Addr().Unmap().WithZone("")
}

func (c *client) Read(p []byte) (n int, err error) {
	if len(c.early) > 0 {
		n = copy(p, c.early)
		c.early = c.early[n:]
	} else {
		n, err = c.Conn.Read(p)
	}
	if c.readingHello {
		c.hello = append(c.hello, p[:n]...)
		if len(c.hello) > maxHello {
			return 0, errors.New("the TLS ClientHello is too long")
		}
	}
	return n, err
}

func (c *client) Write(p []byte) (int, error) {
	if c.mute {
		return len(p), nil
	}
	return c.Conn.Write(p)
}

func (c *client) Close() error {
	defer c.once.Do(c.closed)
	return c.tcp.Close()
}
