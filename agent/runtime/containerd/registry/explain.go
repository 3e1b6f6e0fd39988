package registry

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/containerd/containerd/v2/core/remotes/docker"
	"github.com/containerd/platforms"
	"github.com/distribution/reference"

	"github.com/musterhq/muster/agent/runtime"
)

// Explain adds a remedy to a pull error, if one is known. certs is the registry configuration directory.
func Explain(err error, image, certs string) error { return explain(err, image, certs, hasCABundle) }

func explain(err error, image, certs string, hasBundle func() bool) error {
	named, parseErr := reference.ParseNormalizedNamed(image)
	if err == nil || parseErr != nil {
		return err
	}
	host := reference.Domain(named)
	dir := filepath.Join(certs, host)
	text := err.Error()
	untrusted := errors.As(err, new(*tls.CertificateVerificationError)) || strings.Contains(text, "x509: ")
	switch {
	case errors.As(err, new(*rateLimited)):
		return fmt.Errorf("%w (the registry's rate limit is reached: log in to %s with an imagePullSecret or in "+
			"/var/lib/kubelet/config.json on this node, or use a mirror)", err, host)
	case untrusted && !hasBundle():
		return fmt.Errorf("%w (this node has no CA bundle: install the package ca-certificates and restart Muster, "+
			"or save a private CA's certificate as %s/ca.crt)", err, dir)
	case untrusted:
		return fmt.Errorf("%w (to trust the registry, save its CA certificate as %s/ca.crt on this node, "+
			"and add 'ca = \"ca.crt\"' to the hosts.toml in that directory, if there is one)", err, dir)
	// After a mirror's "not found", the error is the transport's, which net/http has not reworded.
	case strings.Contains(text, "server gave HTTP response to HTTPS client"), strings.Contains(text, "not look like a TLS handshake"):
		return fmt.Errorf("%w (to allow a registry without TLS, write 'server = \"http://%s\"' into %s/hosts.toml on this node)", err, host, dir)
	case errors.Is(err, docker.ErrInvalidAuthorization), strings.Contains(text, ": 401 Unauthorized"):
		return denied{fmt.Errorf("%w (the image does not exist, or it is private "+
			"and the pod needs an imagePullSecret that %s accepts, or the node a login in /var/lib/kubelet/config.json)", err, host)}
	case strings.Contains(text, ": 403 Forbidden"):
		return denied{err}
	case strings.Contains(text, "no match for platform"):
		return fmt.Errorf("%w (the image is built for other platforms, and this node is %s)", err, platforms.DefaultString())
	}
	return err
}

// hasCABundle reports whether the process has found any CA certificate of the system. It looks only once.
func hasCABundle() bool {
	pool, err := x509.SystemCertPool()
	return err == nil && !pool.Equal(x509.NewCertPool())
}

// denied makes an error match runtime.ErrDenied, and keeps its message.
type denied struct{ error }

// Unwrap returns the cause and runtime.ErrDenied.
func (d denied) Unwrap() []error { return []error{d.error, runtime.ErrDenied} }
