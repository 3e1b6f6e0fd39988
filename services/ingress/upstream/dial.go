package upstream

import (
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"syscall"
	"time"

	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/internal/model/podsleep"
	"github.com/musterhq/muster/services/ingress/socket"
)

const connectTimeout = 5 * time.Second

// ErrUnreachable is wrapped by the error of a failed connection attempt. The endpoint has received nothing.
var ErrUnreachable = errors.New("connection failed")

// metadata lists the cloud metadata services that are not on link-local addresses. They serve credentials.
var metadata = []netip.Addr{netip.MustParseAddr("fd00:ec2::254"), netip.MustParseAddr("fd20:ce::254"), netip.MustParseAddr("100.100.100.200")}

// Forbidden reports whether a user-supplied hostname must not resolve to an address, because only the proxy
// itself should reach that address.
func Forbidden(a netip.Addr) bool {
	a = a.Unmap().WithZone("")
	return !a.IsGlobalUnicast() || slices.Contains(metadata, a)
}

// ErrOutOfReach is wrapped by the error for a cluster address that a route may not use.
var ErrOutOfReach = errors.New("a backend in the cluster must be named as SERVICE.NAMESPACE.svc, and be shared with the route's namespace")

// dialerWithin returns a dialer for user-supplied addresses. It checks each resolved address just before it connects, which
// prevents DNS rebinding.
func (r *Registry) dialerWithin(reach *ingressconfig.Reach) net.Dialer {
	check := func(_, address string, _ syscall.RawConn) error {
		to, err := netip.ParseAddrPort(address)
		isAllowedLoopback := r.allowLoopback && to.Addr().IsLoopback()
		switch {
		case err != nil || (Forbidden(to.Addr()) && !isAllowedLoopback):
			return errors.New("a backend must not have a loopback, link-local or multicast address")
		case !reach.Includes(to.Addr()):
			return ErrOutOfReach
		}
		return nil
	}
	return net.Dialer{Resolver: r.Resolver, Control: check}
}

// DialAddress connects to a user-supplied address, unless it resolves to one that is Forbidden or outside the reach.
func (r *Registry) DialAddress(ctx context.Context, network, address string, reach *ingressconfig.Reach) (net.Conn, error) {
	dialer := r.dialerWithin(reach)
	dialer.Timeout = connectTimeout
	return dialer.DialContext(ctx, network, address)
}

// Dial connects to an endpoint for a stream, with the backend's TLS unless the network is udp.
func (b *Backend) Dial(ctx context.Context, network string, e *Endpoint) (net.Conn, error) {
	return b.dial(ctx, network, e, 0)
}

func (b *Backend) dial(ctx context.Context, network string, e *Endpoint, timeout time.Duration, protocols ...string) (net.Conn, error) {
	if e.maySleep {
		timeout = max(timeout, podsleep.WakeTimeout)
	}
	limited, cancel := context.WithTimeout(ctx, cmp.Or(timeout, connectTimeout))
	defer cancel()
	c, err := b.dialer.DialContext(limited, network, e.Address)
	if err != nil {
		if ctx.Err() == nil {
			e.Eject()
		}
		return nil, fmt.Errorf("%w: %w", ErrUnreachable, err)
	}
	// Streams are not wrapped, so that the kernel can splice them.
	if len(protocols) > 0 {
		c = socket.New(c.(*net.TCPConn))
	}
	if b.tls == nil || network == "udp" {
		return c, nil
	}
	config := b.tls.Clone()
	config.NextProtos = protocols
	secure := tls.Client(c, config)
	// Do not eject the endpoint: other routes may have TLS settings that work.
	if err := secure.HandshakeContext(limited); err != nil {
		c.Close()
		return nil, fmt.Errorf("%w: TLS to %s: %w", ErrUnreachable, e.Address, err)
	}
	return secure, nil
}

// profile is a digest of an ingressconfig.ClientTLS. The zero value means no TLS.
type profile [2]uint64

func clientTLS(backend *ingressconfig.Backend) (*tls.Config, profile, error) {
	spec := *backend.TLS
	if spec.ServerName == "" {
		spec.ServerName, _, _ = net.SplitHostPort(backend.Address)
	}
	// crypto/tls verifies only a single name, so verify replaces its verification.
	config := &tls.Config{ServerName: spec.ServerName, InsecureSkipVerify: true}
	if c := spec.Certificate; c != nil {
		pair, err := tls.X509KeyPair([]byte(c.Chain), []byte(c.Key))
		if err != nil {
			return nil, profile{}, fmt.Errorf("client certificate: %w", err)
		}
		config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &pair, nil }
	}
	if !spec.Unverified {
		var roots *x509.CertPool
		if spec.CAs != "" {
			roots = x509.NewCertPool()
			if !roots.AppendCertsFromPEM([]byte(spec.CAs)) {
				return nil, profile{}, errors.New("the CAs contain no PEM-encoded certificate")
			}
		}
		config.VerifyConnection = func(s tls.ConnectionState) error { return verify(&spec, roots, s.PeerCertificates) }
	}
	text, err := json.Marshal(spec)
	sum := sha256.Sum256(text)
	return config, profile{binary.BigEndian.Uint64(sum[:]), binary.BigEndian.Uint64(sum[8:])}, err
}

func verify(spec *ingressconfig.ClientTLS, roots *x509.CertPool, chain []*x509.Certificate) error {
	leaf, options := chain[0], x509.VerifyOptions{Roots: roots, Intermediates: x509.NewCertPool()}
	for _, c := range chain[1:] {
		options.Intermediates.AddCert(c)
	}
	if _, err := leaf.Verify(options); err != nil {
		return err
	}
	if len(spec.DNSNames)+len(spec.URIs) == 0 {
		return leaf.VerifyHostname(spec.ServerName)
	}
	if slices.ContainsFunc(spec.DNSNames, func(name string) bool { return leaf.VerifyHostname(name) == nil }) ||
		slices.ContainsFunc(leaf.URIs, func(u *url.URL) bool { return slices.Contains(spec.URIs, u.String()) }) {
		return nil
	}
	return fmt.Errorf("the certificate is not valid for any of %q", slices.Concat(spec.DNSNames, spec.URIs))
}
