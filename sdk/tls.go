package sdk

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
)

// ALPN is the ALPN protocol that selects gRPC on a server's Kubernetes API port (6443), for clients that
// can reach only that port. List it in Config.TLS.NextProtos before "h2", which servers use on their gRPC
// port.
const ALPN = "muster-grpc"

// LoadTLS builds a value for Config.TLS from PEM files: the cluster's CA, a client certificate and its key.
// certFile and keyFile may both be empty for a client that uses a token. Servers are verified by name, so
// each address in Config.Servers must be in that server's certificate. The addresses that a server
// advertises are.
func LoadTLS(caFile, certFile, keyFile string) (*tls.Config, error) {
	pem, err := os.ReadFile(caFile)
	if err != nil {
		return nil, fmt.Errorf("load CA: %w", err)
	}
	cfg := &tls.Config{RootCAs: x509.NewCertPool(), MinVersion: tls.VersionTLS13}
	if !cfg.RootCAs.AppendCertsFromPEM(pem) {
		return nil, fmt.Errorf("load CA: %s contains no PEM certificate", caFile)
	}
	if certFile == "" && keyFile == "" {
		return cfg, nil
	}
	pair, err := tls.LoadX509KeyPair(certFile, keyFile)
	if err != nil {
		return nil, fmt.Errorf("load client certificate: %w", err)
	}
	cfg.Certificates = []tls.Certificate{pair}
	return cfg, nil
}
