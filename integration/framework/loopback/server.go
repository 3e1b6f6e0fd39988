// Package loopback runs a standalone API server on loopback, in real time, for tests with third-party
// clients.
package loopback

import (
	"context"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/util/connrotation"

	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/internal/testing/poll"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/services/apiserver"
)

const host = "127.0.0.1"

// Server is an apiserver of one member.
type Server struct {
	// REST and GRPC are where its doors are, host:port.
	REST, GRPC string

	t         testing.TB
	authority *pki.CA
}

// Start runs a server until the test ends.
func Start(t testing.TB, changes ...func(*apiserver.Config)) *Server {
	t.Helper()
	ca, err := pki.NewCA("loopback")
	if err != nil {
		t.Fatal(err)
	}
	accounts, err := pki.NewKey()
	if err != nil {
		t.Fatal(err)
	}
	door, rpc := listen(t), listen(t)
	s := &Server{REST: door.Addr().String(), GRPC: rpc.Addr().String(), t: t, authority: ca}
	config := apiserver.Config{
		Name: "s1", DataDir: t.TempDir(), AdvertiseAddress: host, ClusterID: "loopback",
		RESTListener: door, GRPCListener: rpc, RaftListener: listen(t),
		Authority: ca, KeyPair: s.KeyPair(pki.ServerIdentity("s1")), Bootstrap: true, InMemory: true,
		ServiceAccountKeyPEM: accounts, Logger: slog.New(slog.DiscardHandler),
	}
	for _, change := range changes {
		change(&config)
	}
	server, err := apiserver.New(config)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- server.Run(ctx) }()
	t.Cleanup(func() {
		cancel()
		if err := <-ended; err != nil {
			t.Errorf("run: %v", err)
		}
	})
	ready, stop := context.WithTimeout(ctx, poll.Limit)
	defer stop()
	if err := server.WaitReady(ready); err != nil {
		t.Fatalf("wait ready: %v", err)
	}
	return s
}

func listen(t testing.TB) net.Listener {
	t.Helper()
	lis, err := net.Listen("tcp", net.JoinHostPort(host, "0"))
	if err != nil {
		t.Fatal(err)
	}
	return lis
}

// KeyPair is a certificate of the identity, good for an hour.
func (s *Server) KeyPair(id pki.Identity) *pki.KeyPair {
	s.t.Helper()
	pair, err := s.authority.IssuePair(id, pki.ServerAddresses(host), time.Hour)
	if err != nil {
		s.t.Fatal(err)
	}
	return pair
}

// Config is that of a client with a certificate of the identity; of one without
// credentials where that is empty. It never waits before it asks.
func (s *Server) Config(id pki.Identity) *rest.Config {
	s.t.Helper()
	// An open HTTP/2 connection would delay the server's shutdown by a second.
	dialer := connrotation.NewDialer(new(net.Dialer).DialContext)
	s.t.Cleanup(dialer.CloseAll)
	config := &rest.Config{Host: "https://" + s.REST, QPS: -1, Dial: dialer.DialContext, CAData: s.authority.CertificatePEM()}
	if id.User != "" {
		pair := s.KeyPair(id)
		config.CertData, config.KeyData = pair.CertificatePEM(), pair.KeyPEM()
	}
	return config
}

// SDK is an administrator's client of the gRPC door, closed when the test ends.
func (s *Server) SDK() *sdk.Client { return s.SDKOf(pki.AdminIdentity()) }

// SDKOf is the same with a certificate of the identity.
func (s *Server) SDKOf(id pki.Identity) *sdk.Client {
	s.t.Helper()
	client, err := sdk.Dial(sdk.Config{Servers: []string{s.GRPC}, TLS: s.KeyPair(id).PeerTLS(pki.IsServer, "h2")})
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { _ = client.Close() })
	return client
}

// Files are the paths of what an administrator's client reads.
type Files struct{ CA, Cert, Key string }

// Files writes an administrator's credentials into a directory of the test.
func (s *Server) Files() Files {
	s.t.Helper()
	dir, admin := s.t.TempDir(), s.KeyPair(pki.AdminIdentity())
	write := func(name string, data []byte) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, data, 0o600); err != nil {
			s.t.Fatal(err)
		}
		return path
	}
	return Files{
		CA:   write("ca.crt", s.authority.CertificatePEM()),
		Cert: write("admin.crt", admin.CertificatePEM()), Key: write("admin.key", admin.KeyPEM()),
	}
}
