package proxy

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/internal/transport/coalesce"
)

// maxHello limits the size of a TLS ClientHello, in bytes.
const maxHello = 64 << 10

// serverTLS is a parsed ingressconfig.ServerTLS. A virtual host with a ServerTLS but no serverTLS is broken.
type serverTLS struct {
	certificates []tls.Certificate
	clientCAs    *x509.CertPool
}

func newServerTLS(spec *ingressconfig.VirtualHost) (*serverTLS, error) {
	s := &serverTLS{}
	for _, c := range spec.TLS.Certificates {
		pair, err := tls.X509KeyPair([]byte(c.Chain), []byte(c.Key))
		if err != nil {
			return nil, err
		}
		if len(spec.TLS.Certificates) == 1 {
			// The leaf is needed only to choose among certificates, and takes more memory than all the rest.
			pair.Leaf = nil
		}
		s.certificates = append(s.certificates, pair)
	}
	if spec.TLS.ClientCAs != "" {
		s.clientCAs = x509.NewCertPool()
		if !s.clientCAs.AppendCertsFromPEM([]byte(spec.TLS.ClientCAs)) {
			return nil, errors.New("the client CAs contain no PEM-encoded certificate")
		}
	}
	return s, nil
}

// defaultVirtualHost completes the handshakes that match no virtual host. It has no routes: the Host header
// selects those.
var defaultVirtualHost = &vhost{VirtualHost: &ingressconfig.VirtualHost{Protocol: ingressconfig.HTTPS, TLS: &ingressconfig.ServerTLS{}}, tls: &serverTLS{}}

// SetDefaultCertificate sets the certificate for hostnames without one. With nil, or after an error,
// Ingresses present a self-signed certificate, and Gateways reject unknown hostnames.
func (p *Proxy) SetDefaultCertificate(c *ingressconfig.Certificate) error {
	if c == nil {
		p.defaultCertificate.Store(nil)
		return nil
	}
	pair, err := tls.X509KeyPair([]byte(c.Chain), []byte(c.Key))
	if err != nil {
		p.defaultCertificate.Store(nil)
		return fmt.Errorf("load the default certificate from tls.crt and tls.key: %w", err)
	}
	p.defaultCertificate.Store(&pair)
	return nil
}

func (l *tcpListener) defaultCertificate(*tls.ClientHelloInfo) (*tls.Certificate, error) {
	if c := l.proxy.defaultCertificate.Load(); c != nil {
		return c, nil
	}
	return selfSigned()
}

// acceptsUnknownNames reports whether a handshake that matches no virtual host gets the default certificate.
// A Gateway serves only the hostnames of its listeners, unless an administrator has set that certificate.
func (l *tcpListener) acceptsUnknownNames() bool {
	return l.frontendPort.frontend == ingressconfig.IngressFrontend || (l.proxy.defaultCertificate.Load() != nil && l.proxy.table.hasHTTPS(l.frontendPort))
}

// selfSigned is the built-in default certificate.
var selfSigned = sync.OnceValues(func() (*tls.Certificate, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: "Muster ingress: this host has no certificate"}, DNSNames: []string{"ingress.invalid"},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().AddDate(1, 0, 0),
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	return &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}, err
})

// config is built for each handshake, which is cheaper than keeping one for each of thousands of virtual hosts.
func (l *tcpListener) config(s *vhost) *tls.Config {
	c := &tls.Config{Certificates: s.tls.certificates, MinVersion: tls.VersionTLS12}
	if len(c.Certificates) == 0 {
		c.GetCertificate = l.defaultCertificate
	}
	if s.Protocol == ingressconfig.HTTPS {
		c.NextProtos = []string{"h2", "http/1.1"}
	}
	if s.tls.clientCAs != nil {
		// A resumed session from another virtual host, or from before a change, must not replace a client certificate.
		c.ClientCAs, c.ClientAuth, c.SessionTicketsDisabled = s.tls.clientCAs, tls.RequireAndVerifyClientCert, true
		if s.TLS.ClientOptional {
			c.ClientAuth = tls.RequestClientCert
		}
	}
	return c
}

// clientCertRequested reports whether the client's handshake had the client certificate settings of s. A
// client that connected to another virtual host has had no chance to present its certificate.
func (c *client) clientCertRequested(s *vhost) bool {
	if s == nil || s.TLS == nil || s.TLS.ClientCAs == "" {
		return true
	}
	negotiated := c.vhost.TLS
	return negotiated.ClientCAs == s.TLS.ClientCAs && (s.TLS.ClientOptional || !negotiated.ClientOptional)
}

// passes reports whether the client has met the certificate requirement of s. Without this check, a client
// could connect to an open virtual host and then use the routes of a protected one.
func (c *client) passes(s *vhost) bool { return c.clientCertRequested(s) || s.TLS.ClientOptional }

var errNotOurs = errors.New("the proxy does not terminate this TLS connection")

// choose is called with the ClientHello. Unless the proxy terminates TLS, nothing is sent to the client here,
// and the connection is then passed through or rejected.
func (l *tcpListener) choose(hello *tls.ClientHelloInfo) (*tls.Config, error) {
	c := clientOf(hello.Conn)
	c.serverName, c.readingHello = strings.ToLower(hello.ServerName), false
	c.vhost = l.proxy.table.handshake(l.frontendPort, c.serverName)
	switch {
	case c.vhost == nil && l.acceptsUnknownNames(),
		// A listener is closed until it has its certificate, but an ACME server may be redirected to it.
		c.vhost != nil && c.vhost.Protocol == ingressconfig.TLS && c.vhost.stream == nil && l.proxy.table.challenged(l.frontendPort.frontend, c.serverName):
		c.vhost = defaultVirtualHost
	}
	if c.vhost == nil || c.vhost.tls == nil || (c.vhost.Protocol == ingressconfig.TLS && c.vhost.stream == nil) {
		c.mute = true
		return nil, errNotOurs
	}
	c.hello = nil
	return l.config(c.vhost), nil
}

// handshake reads the ClientHello, and then terminates TLS or passes it through.
func (l *tcpListener) handshake(c *client) {
	c.readingHello = true
	secure := tls.Server(coalesce.New(c), l.tls)
	_ = c.SetDeadline(time.Now().Add(l.proxy.config.HeaderTimeout))
	err := secure.HandshakeContext(l.ctx)
	_ = c.SetDeadline(time.Time{})
	switch {
	case errors.Is(err, errNotOurs) && c.vhost != nil && c.vhost.TLS == nil:
		l.relay(c, c.tcp, c.vhost)
	case errors.Is(err, errNotOurs) && c.vhost == nil:
		l.rejectHandshake(c)
	case err != nil:
		if wrong, ok := errors.AsType[tls.RecordHeaderError](err); ok && wrong.Conn != nil {
			_, _ = io.WriteString(c, "HTTP/1.0 400 Bad Request\r\n\r\nThis port requires TLS.\n")
		}
		l.proxy.dropped.WithLabelValues("handshake").Inc()
		l.proxy.config.Logger.Debug("TLS handshake failed", "client", c.RemoteAddr(), "host", c.serverName, "error", err)
		secure.NetConn().Close()
	case c.vhost.Protocol == ingressconfig.TLS:
		l.relay(c, secure, c.vhost)
	default:
		l.enqueueHTTP(c, secure)
	}
}

// unrecognizedName is the TLS record of the fatal alert unrecognized_name (RFC 6066, section 3).
const unrecognizedName = "\x15\x03\x03\x00\x02\x02\x70"

// rejectHandshake ends a handshake for an unknown name. A port that has only streams sends no alert, because
// Gateway API conformance requires the connection to be closed.
func (l *tcpListener) rejectHandshake(c *client) {
	defer c.Close()
	l.proxy.dropped.WithLabelValues("handshake").Inc()
	l.proxy.rejectionLog.Do(func() {
		l.proxy.config.Logger.Info("rejected a TLS handshake for an unknown server name; further rejections are only counted for 10 s",
			"client", c.RemoteAddr().String(), "host", c.serverName[:min(len(c.serverName), 253)], "frontend", l.frontendPort.frontend, "port", l.frontendPort.Number)
	})
	if l.proxy.table.hasHTTPS(l.frontendPort) {
		_, _ = io.WriteString(c.tcp, unrecognizedName)
	}
}
