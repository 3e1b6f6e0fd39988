package pki

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
)

// ServerTLS returns a server configuration. Client certificates are verified against the cluster CA according
// to clientAuth. It requires TLS 1.3, except on the REST port (no ALPN protocols, or http/1.1 among them),
// where old clients may use 1.2.
func (k *KeyPair) ServerTLS(clientAuth tls.ClientAuthType, alpn ...string) *tls.Config {
	config := k.serverTLS(clientAuth, alpn)
	if first := config.ClientCAs; clientAuth >= tls.VerifyClientCertIfGiven {
		config.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) {
			if k.Pool() == first {
				return nil, nil
			}
			now := k.serverTLS(clientAuth, alpn)
			now.SessionTicketsDisabled = true // A resumed session could predate the removal of a CA.
			return now, nil
		}
	}
	return config
}

func (k *KeyPair) serverTLS(clientAuth tls.ClientAuthType, alpn []string) *tls.Config {
	return &tls.Config{
		MinVersion: minVersion(alpn),
		NextProtos: alpn,
		ClientAuth: clientAuth,
		ClientCAs:  k.Pool(),
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
			return k.current.Load(), nil
		},
	}
}

// ClientTLS returns a client configuration that verifies the server against serverName, or against the dialed
// host if that is empty. It captures the currently trusted CAs, so do not keep it.
func (k *KeyPair) ClientTLS(serverName string, alpn ...string) *tls.Config {
	return &tls.Config{
		MinVersion:           tls.VersionTLS13,
		NextProtos:           alpn,
		RootCAs:              k.Pool(),
		ServerName:           serverName,
		GetClientCertificate: k.clientCertificate,
	}
}

// ControlALPN is offered after "h2" by every member that is not a node, and by administrators. It is never negotiated
// and grants nothing, but keeps their handshakes out of the queue of reconnecting agents.
const ControlALPN = "muster-control"

// PeerTLS returns a configuration for either end of a connection between members. Both sides present a
// certificate from the cluster CA, and check authorizes the peer by its identity instead of its address.
func (k *KeyPair) PeerTLS(check func(Identity) error, alpn ...string) *tls.Config {
	return &tls.Config{
		MinVersion:           tls.VersionTLS13,
		NextProtos:           k.offered(alpn),
		GetCertificate:       func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return k.current.Load(), nil },
		GetClientCertificate: k.clientCertificate,
		ClientAuth:           tls.RequireAnyClientCert,
		// Members are not identified by host name. VerifyConnection does the verification, also on resumed
		// connections.
		InsecureSkipVerify: true,
		VerifyConnection: func(state tls.ConnectionState) error {
			if len(state.PeerCertificates) == 0 {
				return errors.New("peer presented no certificate")
			}
			leaf := state.PeerCertificates[0]
			if err := verify(leaf, k.Pool()); err != nil {
				return err
			}
			return check(IdentityOf(leaf))
		},
	}
}

// offered adds ControlALPN to the protocols of a gRPC connection, unless the certificate is a node's.
func (k *KeyPair) offered(alpn []string) []string {
	if k == nil || k.current.Load() == nil || !slices.Contains(alpn, "h2") || k.Identity().NodeName() != "" {
		return alpn
	}
	return append(slices.Clip(alpn), ControlALPN)
}

func (k *KeyPair) clientCertificate(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
	return k.current.Load(), nil
}

// ErrForeignCluster means that a server's CA does not match the pin.
var ErrForeignCluster = errors.New("the server does not belong to the cluster that issued the token")

// PinnedTLS returns a configuration for a client that has only a join token. The peer must be an API server
// whose CA has the pin.
func PinnedTLS(pin string, alpn ...string) *tls.Config {
	return &tls.Config{
		MinVersion:         tls.VersionTLS13,
		NextProtos:         alpn,
		InsecureSkipVerify: true, // VerifyConnection verifies against the pin.
		VerifyConnection: func(state tls.ConnectionState) error {
			for _, cert := range state.PeerCertificates {
				if !cert.IsCA || PinOf(cert) != pin {
					continue
				}
				pool := x509.NewCertPool()
				pool.AddCert(cert)
				leaf := state.PeerCertificates[0]
				if err := verify(leaf, pool); err != nil {
					return err
				}
				return IsServer(IdentityOf(leaf))
			}
			return fmt.Errorf("%w (no CA with pin %s)", ErrForeignCluster, pin)
		},
	}
}

// CheckPin checks that one of the PEM CA certificates has the pin.
func CheckPin(caPEM []byte, pin string) error {
	bundle, err := ParseBundle(caPEM)
	if err != nil {
		return fmt.Errorf("CA certificate: %w", err)
	}
	if !bundle.Has(pin) {
		return fmt.Errorf("CA certificate has pin %s, but the token requires %s", PinOf(bundle[0]), pin)
	}
	return nil
}

// Verify checks that a client certificate was signed by a trusted CA and is currently valid.
func (k *KeyPair) Verify(leaf *x509.Certificate) error { return verify(leaf, k.Pool()) }

// Verify is like KeyPair.Verify, for a client that has only the CAs.
func (b Bundle) Verify(leaf *x509.Certificate) error { return verify(leaf, newTrusted(b, nil).pool) }

// verify requires the client auth usage, which every member's certificate has. A certificate that was
// requested only for serving must not authenticate a client.
func verify(leaf *x509.Certificate, roots *x509.CertPool) error {
	_, err := leaf.Verify(x509.VerifyOptions{Roots: roots, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}})
	if err != nil {
		return fmt.Errorf("verify certificate of %q: %w", leaf.Subject.CommonName, err)
	}
	return nil
}

func minVersion(alpn []string) uint16 {
	if slices.Contains(alpn, "http/1.1") {
		return tls.VersionTLS12
	}
	if len(alpn) == 0 {
		return tls.VersionTLS12
	}
	return tls.VersionTLS13
}
