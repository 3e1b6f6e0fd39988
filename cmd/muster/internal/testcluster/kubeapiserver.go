package testcluster

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"k8s.io/client-go/util/cert"
	"k8s.io/client-go/util/keyutil"

	"github.com/musterhq/muster/internal/model/clusternetwork"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/internal/version"
)

// RunKubeAPIServer takes kube-apiserver's arguments, and runs a cluster until ctx ends. The caller must then exit.
func RunKubeAPIServer(ctx context.Context, o Options, args []string) error {
	var flags serverFlags
	if err := flags.parse(args); err != nil {
		return fmt.Errorf("a test cluster cannot replace this kube-apiserver: %w", err)
	}
	if flags.version {
		_, err := fmt.Println("Kubernetes", version.Kubernetes(version.Version))
		return err
	}
	c, err := flags.newCluster(o)
	if err != nil {
		return err
	}
	return c.serve(ctx, func(ctx context.Context) error {
		<-ctx.Done()
		return nil
	})
}

// newCluster reads the files that the flags name, and listens.
func (f *serverFlags) newCluster(o Options) (*cluster, error) {
	c := &cluster{Options: o, server: f.server}
	certificate, err := f.servingCertificate()
	if err != nil {
		return nil, fmt.Errorf("load the serving certificate: %w", err)
	}
	c.server.TestCluster.Certificate = &certificate
	if c.clientCAs, err = f.clientCAs(); err != nil {
		return nil, fmt.Errorf("--client-ca-file: %w", err)
	}
	if c.server.ServiceAccountKeyPEM, err = f.serviceAccountKeys(); err != nil {
		return nil, fmt.Errorf("load the ServiceAccount keys: %w", err)
	}
	if c.authentication, err = f.oidc.configuration(); err != nil {
		return nil, err
	}
	c.server.RESTListener, err = listenOnLoopback(net.JoinHostPort(f.host, f.port))
	return c, err
}

// servingCertificate creates a self-signed certificate if the flags name none, as kube-apiserver does.
func (f *serverFlags) servingCertificate() (tls.Certificate, error) {
	certFile := cmp.Or(f.certFile, filepath.Join(f.certDir, "apiserver.crt"))
	keyFile := cmp.Or(f.keyFile, filepath.Join(f.certDir, "apiserver.key"))
	if f.certFile != "" || f.keyFile != "" {
		return tls.LoadX509KeyPair(certFile, keyFile)
	}
	_, certErr := os.Stat(certFile)
	_, keyErr := os.Stat(keyFile)
	if errors.Is(certErr, fs.ErrNotExist) && errors.Is(keyErr, fs.ErrNotExist) {
		if f.certDir == "" {
			return tls.Certificate{}, errors.New("set --cert-dir or --tls-cert-file")
		}
		certPEM, keyPEM, err := cert.GenerateSelfSignedCertKey(f.host, nil, []string{"localhost"})
		if err != nil {
			return tls.Certificate{}, err
		}
		if err := errors.Join(cert.WriteCert(certFile, certPEM), keyutil.WriteKey(keyFile, keyPEM)); err != nil {
			return tls.Certificate{}, err
		}
	}
	return tls.LoadX509KeyPair(certFile, keyFile)
}

func (f *serverFlags) clientCAs() (none pki.Bundle, _ error) {
	if f.clientCAFile == "" {
		return none, nil
	}
	text, err := os.ReadFile(f.clientCAFile)
	if err != nil {
		return none, err
	}
	return pki.ParseBundle(text)
}

// serviceAccountKeys returns the signing key, followed by the keys that only verify tokens.
func (f *serverFlags) serviceAccountKeys() (keys []byte, err error) {
	if f.signingKeyFile == "" {
		keys, err = pki.NewKey()
	} else {
		keys, err = os.ReadFile(f.signingKeyFile)
	}
	if err != nil {
		return nil, err
	}
	for _, path := range f.publicKeyFiles {
		key, err := os.ReadFile(path)
		if err != nil {
			return nil, err
		}
		keys = slices.Concat(keys, []byte("\n"), key)
	}
	return keys, nil
}

// networking adds a pod CIDR to each Service CIDR. The pod CIDRs are reserved for benchmarks (RFC 2544, RFC 5180).
func networking(serviceCIDRs string) (clusternetwork.Plan, error) {
	var services, pods []string
	for cidr := range strings.SplitSeq(serviceCIDRs, ",") {
		if _, aligned, err := net.ParseCIDR(cidr); err == nil { // kube-apiserver accepts 10.0.0.1/24.
			cidr = aligned.String()
		}
		services = append(services, cidr)
		if strings.Contains(cidr, ":") {
			pods = append(pods, "2001:2::/56")
		} else {
			pods = append(pods, "198.18.0.0/16")
		}
	}
	return clusternetwork.Choice{ServiceCIDR: strings.Join(services, ","), PodCIDR: strings.Join(pods, ",")}.Plan()
}
