// Package agentclient is the API server's client for node agents: logs, exec, port forwarding and resource
// usage.
package agentclient

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/keepalive"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/internal/transport/tunnel"
	agentv1 "github.com/musterhq/muster/proto/muster/agent/v1"
)

// keepaliveTime is the shortest that gRPC allows a client.
const (
	keepaliveTime    = 10 * time.Second
	keepaliveTimeout = 10 * time.Second
	// sessionCacheSize is how many TLS sessions are cached, of a few kilobytes each.
	sessionCacheSize = 1024
)

// Client calls agents with this server's certificate.
type Client struct {
	keys *pki.KeyPair
	// sessions make handshakes cheaper for the connections that are not kept.
	sessions tls.ClientSessionCache
	dial     tunnel.DialFunc
	pool     pool
}

// New returns a Client. dial opens raw connections; nil uses the network.
func New(keys *pki.KeyPair, dial tunnel.DialFunc) *Client {
	return &Client{keys: keys, dial: dial, sessions: tls.NewLRUClientSessionCache(sessionCacheSize)}
}

func (c *Client) tls(node string, alpn ...string) *tls.Config {
	config := c.keys.PeerTLS(pki.IsNode(node), alpn...)
	config.ClientSessionCache = sessionsOf{c.sessions, c.keys.Leaf().SerialNumber.String() + " "}
	return config
}

// sessionsOf scopes the session cache to one certificate of this server. A resumed session keeps the
// certificates of its first handshake, even during a CA rotation. Servers are the last to get a certificate
// from the new CA.
type sessionsOf struct {
	all         tls.ClientSessionCache
	certificate string
}

func (s sessionsOf) Get(key string) (*tls.ClientSessionState, bool) {
	return s.all.Get(s.certificate + key)
}

func (s sessionsOf) Put(key string, state *tls.ClientSessionState) {
	s.all.Put(s.certificate+key, state)
}

// Connect opens a connection to the agent at the address, which must present the node's certificate. Each
// log, command and forwarded port has a dedicated connection, so that a slow reader cannot block the others.
// gRPC connects on the first call.
func (c *Client) Connect(node, address string, extra ...grpc.DialOption) (*grpc.ClientConn, error) {
	options := []grpc.DialOption{
		grpc.WithTransportCredentials(credentials.NewTLS(c.tls(node))),
		// Keepalives end calls to a machine that has failed.
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: keepaliveTime, Timeout: keepaliveTimeout}),
		grpc.WithNoProxy(), // the host's HTTP proxy is only for the Internet
		grpc.WithContextDialer(c.dial.Dial),
	}
	conn, err := grpc.NewClient("passthrough:///"+address, append(options, extra...)...)
	if err != nil {
		return nil, fmt.Errorf("call agent of node %s: %w", node, err)
	}
	return conn, nil
}

// ConnectNode is Connect with the address in a Node.
func (c *Client) ConnectNode(node *corev1.Node) (*grpc.ClientConn, error) {
	address, err := Address(node)
	if err != nil {
		return nil, err
	}
	return c.Connect(node.Name, address)
}

// connectTimeout bounds an HTTP connection attempt, so that a client that queries many nodes does not wait
// long for a failed one.
const connectTimeout = 5 * time.Second

// Transport returns a transport for the HTTPS API of a node's agent, which must present the node's
// certificate.
func (c *Client) Transport(node string) *http.Transport {
	dial := func(ctx context.Context, _, address string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, connectTimeout)
		defer cancel()
		return c.dial.Dial(ctx, address)
	}
	return &http.Transport{
		DialContext: dial, TLSHandshakeTimeout: connectTimeout, DisableKeepAlives: true,
		TLSClientConfig: c.tls(node, "http/1.1"),
	}
}

// Usage returns the resource usage of the node and its pods.
func (c *Client) Usage(ctx context.Context, node, address string) (*agentv1.UsageResponse, error) {
	conn, err := c.borrow(ctx, node, address)
	if err != nil {
		return nil, err
	}
	defer func() { _ = conn.Close() }()
	return agentv1.NewAgentServiceClient(conn).Usage(ctx, &agentv1.UsageRequest{})
}

// InspectService returns how the node routes connections to a Service.
func (c *Client) InspectService(ctx context.Context, node, address string, request *agentv1.InspectServiceRequest) (*agentv1.InspectServiceResponse, error) {
	conn, err := c.Connect(node, address)
	if err != nil {
		return nil, err
	}
	defer func() { _ = conn.Close() }()
	return agentv1.NewAgentServiceClient(conn).InspectService(ctx, request)
}

// Logs streams a container's log until it ends, send fails or ctx ends.
func (c *Client) Logs(ctx context.Context, node, address string, request *agentv1.LogsRequest, send func([]byte) error) error {
	conn, err := c.Connect(node, address)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	stream, err := agentv1.NewAgentServiceClient(conn).Logs(ctx, request)
	if err != nil {
		return err
	}
	for {
		response, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		if err := send(response.GetData()); err != nil {
			return err
		}
	}
}
