package apiserver_test

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"testing"
	"time"

	"go.uber.org/goleak"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/util/connrotation"

	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/internal/testing/poll"
	"github.com/musterhq/muster/services/apiserver"
)

func TestMain(m *testing.M) {
	// The audit log's library never stops the goroutine that rotates its files.
	goleak.VerifyTestMain(m, goleak.IgnoreTopFunction("gopkg.in/natefinch/lumberjack%2ev2.(*Logger).millRun"))
}

// testServer is one server over loopback, with a directory of its own.
type testServer struct {
	authority *pki.CA
	rest      string
	grpc      string
	// stop begins the orderly end.
	stop func()
}

func listen(t testing.TB) net.Listener {
	t.Helper()
	lis, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return lis
}

func newKeyPair(t testing.TB, ca *pki.CA, id pki.Identity) *pki.KeyPair {
	t.Helper()
	pair, err := ca.IssuePair(id, pki.ServerAddresses("127.0.0.1"), time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	return pair
}

func startServer(t testing.TB, change ...func(*apiserver.Config)) *testServer {
	t.Helper()
	ca, err := pki.NewCA("test")
	if err != nil {
		t.Fatal(err)
	}
	accountKey, err := pki.NewKey()
	if err != nil {
		t.Fatal(err)
	}
	out := &testServer{authority: ca}
	restLis, grpcLis := listen(t), listen(t)
	out.rest, out.grpc = restLis.Addr().String(), grpcLis.Addr().String()
	config := apiserver.Config{
		Name: "s1", DataDir: t.TempDir(), AdvertiseAddress: "192.0.2.1", ClusterID: "test",
		RESTListener: restLis, GRPCListener: grpcLis, RaftListener: listen(t),
		Authority: ca, KeyPair: newKeyPair(t, ca, pki.ServerIdentity("s1")), Bootstrap: true, InMemory: true,
		ServiceAccountKeyPEM: accountKey, Logger: slog.New(slog.DiscardHandler),
	}
	for _, f := range change {
		f(&config)
	}
	server, err := apiserver.New(config)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	out.stop = cancel
	done := make(chan error, 1)
	go func() { done <- server.Run(ctx) }()
	t.Cleanup(func() {
		cancel()
		if err := <-done; err != nil {
			t.Errorf("run: %v", err)
		}
	})
	ready, stop := context.WithTimeout(ctx, poll.Limit)
	defer stop()
	if err := server.WaitReady(ready); err != nil {
		t.Fatalf("wait ready: %v", err)
	}
	return out
}

// restConfig is a client's configuration with a certificate of the identity.
func (s *testServer) restConfig(t testing.TB, id pki.Identity) *rest.Config {
	t.Helper()
	pair := newKeyPair(t, s.authority, id)
	// An open HTTP/2 connection would delay the server's shutdown by a second.
	dialer := connrotation.NewDialer(new(net.Dialer).DialContext)
	t.Cleanup(dialer.CloseAll)
	return &rest.Config{
		Host: "https://" + s.rest, QPS: -1, Dial: dialer.DialContext,
		CAData: s.authority.CertificatePEM(), CertData: pair.CertificatePEM(), KeyData: pair.KeyPEM(),
	}
}

func (s *testServer) client(t testing.TB, id pki.Identity, change ...func(*rest.Config)) *kubernetes.Clientset {
	t.Helper()
	config := s.restConfig(t, id)
	for _, f := range change {
		f(config)
	}
	client, err := kubernetes.NewForConfig(config)
	if err != nil {
		t.Fatal(err)
	}
	return client
}

func protobuf(c *rest.Config) {
	c.ContentType = "application/vnd.kubernetes.protobuf"
	c.AcceptContentTypes = "application/vnd.kubernetes.protobuf,application/json"
}

func describe(v any) string { return fmt.Sprintf("%+v", v) }
