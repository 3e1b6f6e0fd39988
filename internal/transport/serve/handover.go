package serve

import (
	"crypto/tls"
	"crypto/x509"
	"net"
	"net/http"
	"sync"

	"google.golang.org/grpc/credentials"

	"github.com/musterhq/muster/internal/transport/coalesce"
	"github.com/musterhq/muster/internal/transport/connqueue"
)

// Handover passes an HTTP server's connections that negotiate a given ALPN protocol to a gRPC server, for
// which it is the listener. Both can then share one port, which is often all that a load balancer or tunnel
// provides.
type Handover struct{ *connqueue.Listener }

// HandOver configures an HTTP server, which will listen on port, to hand over connections.
func HandOver(from *http.Server, protocol string, port net.Addr) *Handover {
	h := &Handover{connqueue.New(port)}
	from.TLSConfig.NextProtos = append([]string{protocol}, from.TLSConfig.NextProtos...)
	// Otherwise, setting TLSNextProto would disable HTTP/2.
	from.Protocols = new(http.Protocols)
	from.Protocols.SetHTTP1(true)
	from.Protocols.SetHTTP2(true)
	from.TLSNextProto = map[string]func(*http.Server, *tls.Conn, http.Handler){protocol: h.take}
	return h
}

// take blocks until the connection ends, because the HTTP server closes it on return.
func (h *Handover) take(_ *http.Server, conn *tls.Conn, _ http.Handler) {
	c := &handedOver{Conn: conn, ended: make(chan struct{})}
	if h.Put(c, nil) {
		<-c.ended
	}
}

// handedOver is a connection whose TLS handshake the HTTP server has completed.
type handedOver struct {
	*tls.Conn
	once  sync.Once
	ended chan struct{}
}

func (c *handedOver) Close() error {
	defer c.once.Do(func() { close(c.ended) })
	return c.Conn.Close()
}

// HandedOver returns the credentials of a gRPC server that accepts handed-over connections in addition to its
// own. The HTTP server may not have verified the client certificate, so verify does that once per connection.
func HandedOver(own credentials.TransportCredentials, verify func(*x509.Certificate) error) credentials.TransportCredentials {
	return &handshaken{own, verify}
}

type handshaken struct {
	credentials.TransportCredentials
	verify func(*x509.Certificate) error
}

// ServerHandshake implements credentials.TransportCredentials.
func (h *handshaken) ServerHandshake(conn net.Conn) (net.Conn, credentials.AuthInfo, error) {
	inner := conn
	if known, ok := conn.(*readersConn); ok {
		inner = known.Conn
	}
	c, ok := inner.(*handedOver)
	if !ok {
		// A listener could batch as well, but gRPC sets socket options only on a *net.TCPConn.
		return h.TransportCredentials.ServerHandshake(coalesce.New(conn))
	}
	state := c.ConnectionState()
	if len(state.PeerCertificates) > 0 {
		if err := h.verify(state.PeerCertificates[0]); err != nil {
			_ = conn.Close()
			return nil, nil, err
		}
	}
	return conn, credentials.TLSInfo{State: state, SecurityLevel: credentials.PrivacyAndIntegrity}, nil
}

// Clone implements credentials.TransportCredentials.
func (h *handshaken) Clone() credentials.TransportCredentials {
	return &handshaken{h.TransportCredentials.Clone(), h.verify}
}
