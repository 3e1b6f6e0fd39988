package dump_test

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"net"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	"github.com/musterhq/muster/cmd/muster/internal/host/diagnose/dump"
	"github.com/musterhq/muster/internal/process/logging"
	"github.com/musterhq/muster/internal/process/support"
	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/internal/transport/serve"
	supportv1 "github.com/musterhq/muster/proto/muster/support/v1"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/services/apiserver"
)

var wait = grpc.WaitForReady(true)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func noRoute(context.Context, string) (net.Conn, error) { return nil, errors.New("no route") }

func listen() net.Listener { return must(net.Listen("tcp", "127.0.0.1:0")) }

// cluster is a real API server, which reaches the nodes that the test starts and no others.
type cluster struct {
	ca     *pki.CA
	access kubeconfig.Access
	client *sdk.Client
	logger *slog.Logger
}

// downAddress is that of nodes that do not run.
const downAddress = "127.0.0.1:1"

func dial(ctx context.Context, address string) (net.Conn, error) {
	if address == downAddress {
		return noRoute(ctx, address)
	}
	return new(net.Dialer).DialContext(ctx, "tcp", address)
}

func (c *cluster) issue(id pki.Identity) *pki.KeyPair {
	return must(c.ca.IssuePair(id, pki.ServerAddresses("127.0.0.1"), time.Hour))
}

func startCluster(t *testing.T) *cluster {
	t.Helper()
	c, door := &cluster{ca: must(pki.NewCA("test")), logger: must(logging.New(io.Discard, "text", "info"))}, listen()
	server := must(apiserver.New(apiserver.Config{
		Name: "s1", DataDir: t.TempDir(), AdvertiseAddress: "127.0.0.1", ClusterID: "test", RESTListener: listen(), GRPCListener: door, RaftListener: listen(),
		Authority: c.ca, KeyPair: c.issue(pki.ServerIdentity("s1")), Bootstrap: true, InMemory: true, Dial: dial, Logger: c.logger,
	}))
	ended := make(chan error, 1)
	go func() { ended <- server.Run(t.Context()) }()
	t.Cleanup(func() { check(t, <-ended) })
	check(t, server.WaitReady(t.Context()))
	c.access = kubeconfig.Access{GRPC: []string{door.Addr().String()}, KeyPair: c.issue(pki.AdminIdentity()), Dial: dial}
	c.client = must(sdk.Dial(c.access.Client()))
	t.Cleanup(func() { check(t, c.client.Close()) })
	return c
}

func (c *cluster) config() dump.Config {
	config := thisMachine()
	config.Connect = func() (kubeconfig.Access, *sdk.Client, error) {
		client, err := sdk.Dial(c.access.Client())
		return c.access, client, err
	}
	return config
}

func (c *cluster) create(t *testing.T, objects ...sdk.AnyObject) {
	t.Helper()
	for _, obj := range objects {
		_, err := c.client.Transact(t.Context(), sdk.CreateOp(obj))
		check(t, err)
	}
}

func (c *cluster) register(t *testing.T, name string, port int) {
	t.Helper()
	node := must(sdk.Create(t.Context(), c.client, &corev1.Node{Name: name}))
	node.Status.Addresses = []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: "127.0.0.1"}}
	node.Status.DaemonEndpoints.KubeletEndpoint.Port = int32(port)
	must(sdk.UpdateStatus(t.Context(), c.client, node))
}

// startNode returns the logger of a node that answers. One that is not current has no reports.
func (c *cluster) startNode(t *testing.T, name string, current bool) *slog.Logger {
	t.Helper()
	logger := must(logging.New(io.Discard, "text", "info"))
	c.startNodeWith(t, logger, name, current)
	return logger
}

func (c *cluster) startNodeWith(t *testing.T, logger *slog.Logger, name string, current bool) {
	t.Helper()
	door := listen()
	keys := credentials.NewTLS(c.issue(pki.NodeIdentity(name)).ServerTLS(tls.RequireAndVerifyClientCert, "h2"))
	server := serve.NewGRPCServer(logger, keys, access.NewGuard(access.UserFromPeer))
	if current {
		supportv1.RegisterSupportServiceServer(server, &support.Service{Logger: logger, Gatherers: new(support.Gatherers)})
	}
	go func() { _ = server.Serve(door) }()
	t.Cleanup(server.Stop)
	c.register(t, name, door.Addr().(*net.TCPAddr).Port)
}
