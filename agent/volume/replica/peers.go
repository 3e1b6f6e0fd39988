package replica

import (
	"context"
	"errors"
	"net"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/keepalive"

	"github.com/musterhq/muster/internal/security/pki"
	volumev1 "github.com/musterhq/muster/proto/muster/volume/v1"
)

// Peers keeps the connections to other agents.
type Peers struct {
	KeyPair *pki.KeyPair
	// Dialer may be nil.
	Dialer func(ctx context.Context, address string) (net.Conn, error)
	// Find returns the name and the agent's address of the node with a hostname label.
	Find func(host string) (node, address string, err error)

	mu     sync.Mutex
	byNode map[string]peer
}

// peer has a dedicated connection for streams, so that a renewal never queues behind a transfer.
type peer struct {
	address        string
	calls, streams *grpc.ClientConn
}

func (p peer) Invoke(ctx context.Context, method string, request, response any, options ...grpc.CallOption) error {
	return p.calls.Invoke(ctx, method, request, response, options...)
}

func (p peer) NewStream(ctx context.Context, desc *grpc.StreamDesc, method string, options ...grpc.CallOption) (grpc.ClientStream, error) {
	return p.streams.NewStream(ctx, desc, method, options...)
}

func (p peer) close() error { return errors.Join(p.calls.Close(), p.streams.Close()) }

// Client implements Config.Peer.
func (p *Peers) Client(host string) (volumev1.ReplicaServiceClient, error) {
	node, address, err := p.Find(host)
	if err != nil {
		return nil, err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	known, found := p.byNode[node]
	if found && known.address == address {
		return volumev1.NewReplicaServiceClient(known), nil
	}
	next := peer{address: address}
	next.calls, err = p.connect(node, address)
	if err != nil {
		return nil, err
	}
	next.streams, err = p.connect(node, address)
	if err != nil {
		return nil, errors.Join(err, next.calls.Close())
	}
	if found {
		_ = known.close()
	}
	if p.byNode == nil {
		p.byNode = map[string]peer{}
	}
	p.byNode[node] = next
	return volumev1.NewReplicaServiceClient(next), nil
}

func (p *Peers) connect(node, address string) (*grpc.ClientConn, error) {
	options := []grpc.DialOption{
		grpc.WithTransportCredentials(credentials.NewTLS(p.KeyPair.PeerTLS(pki.IsNode(node), "h2"))),
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: 10 * time.Second, Timeout: 10 * time.Second}),
		// A standby that restarts must be found again within a lease.
		grpc.WithConnectParams(grpc.ConnectParams{
			Backoff:           backoff.Config{BaseDelay: 200 * time.Millisecond, Multiplier: 2, Jitter: 0.2, MaxDelay: renewRetry},
			MinConnectTimeout: 5 * time.Second,
		}),
		grpc.WithIdleTimeout(3 * time.Minute),
		grpc.WithNoProxy(),
	}
	if p.Dialer != nil {
		options = append(options, grpc.WithContextDialer(p.Dialer))
	}
	return grpc.NewClient("passthrough:///"+address, options...)
}

// Close closes the connections.
func (p *Peers) Close() (err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, known := range p.byNode {
		err = errors.Join(err, known.close())
	}
	clear(p.byNode)
	return err
}
