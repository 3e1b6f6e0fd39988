package sdk

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/resolver"
	"google.golang.org/grpc/resolver/manual"
	"google.golang.org/grpc/stats"

	"github.com/musterhq/muster/internal/process/jitter"
	apiv1 "github.com/musterhq/muster/proto/muster/api/v1"
	"github.com/musterhq/muster/sdk/exchange"
)

const (
	// keepaliveTime is the minimum that gRPC allows for a client.
	keepaliveTime = 10 * time.Second
	// connectTimeout limits a dial, and a first handshake.
	connectTimeout = 2 * time.Second
	// unackedTimeout is how long sent data may stay unacknowledged before the connection is closed, on a
	// LAN.
	unackedTimeout = 2 * time.Second
	// streamWindow and connWindow are the flow control windows, in bytes. They are static because gRPC's
	// dynamic sizing costs a ping round trip for nearly every stream message.
	streamWindow, connWindow = 4 << 20, 16 << 20
	// maxMessage is the maximum message size in either direction.
	maxMessage = 64 << 20
)

// Config holds the server addresses, credentials and options of a client.
type Config struct {
	// Servers are the gRPC addresses (host:port) of the API servers. The client uses one at a time, and
	// fails over when it stops responding and another one responds. A client that may list the cluster's members
	// also discovers added and removed servers.
	Servers []string
	// TLS configures server and client authentication. The caller chooses how servers are verified: cluster
	// components verify the CA and group, other clients the host name. Nil means plaintext, which real
	// servers do not accept.
	TLS *tls.Config
	// Token returns the bearer token to send, with or without a client certificate. It is called for every
	// RPC, so it should cache the token, and reread a token file that is rotated. It may be nil.
	Token func(ctx context.Context) (string, error)
	// Impersonate is the user to impersonate. The zero value disables impersonation.
	Impersonate Impersonate
	// Dialer opens the underlying connection. Nil means TCP.
	Dialer func(ctx context.Context, address string) (net.Conn, error)
	// CallTimeout limits calls whose context has no deadline. The default is 30 s.
	CallTimeout time.Duration
	// FirstConnectTimeout is how long a call or watch whose context has no deadline waits for the client's first
	// connection, before it fails with [ErrUnreachable]. It does not apply once the client has been connected, or to
	// calls on [Client.Conn]. The default is CallTimeout if you set that, and otherwise 5 s. A negative value
	// disables the limit, for a program that may start before the servers.
	FirstConnectTimeout time.Duration
	// ProbeInterval is how long the current server may be silent while a call is pending before the client
	// probes its health. An idle client waits four times as long. With only one known server, the factors are 4 and 20.
	// The default is 250 ms; a negative value disables probes.
	ProbeInterval time.Duration
	// ProbeTimeout is the timeout of a health probe. The default is 750 ms. On a slow link, the timeout grows
	// with the measured round-trip time.
	ProbeTimeout time.Duration
	// UserAgent identifies the program to the server.
	UserAgent string
	// StatsHandler, if set, observes every RPC and connection, for metrics and tracing. Single-object calls
	// share one streaming RPC.
	StatsHandler stats.Handler
	// Answered, if set, is called with the result of each attempt of a call, and for a stream when the
	// server first responds. method is the full name of the corresponding RPC. It is called from any
	// goroutine and must not block.
	Answered func(method string, err error)
	// Shared, if set, lets the informers of several clients in this process share cached objects.
	Shared *Shared
	// Logger logs failovers and changes to the server list. Nil disables logging.
	Logger *slog.Logger
}

// Client is a connection to a cluster. It is safe for concurrent use.
type Client struct {
	conn    *grpc.ClientConn
	objects apiv1.ObjectServiceClient
	calls   *exchange.Caller
	report  answeredFunc
	probe   *probe
	links   *links
	reach   *reachability
	timeout time.Duration
	shared  *Shared
	log     *slog.Logger
	// observed is set if a stats handler sees the responses, which it may retain.
	observed bool

	// parent and account are set in a client that AsController returned.
	parent  *Client
	account string

	mu          sync.Mutex
	controllers map[string]*Client // by account; a sync.Map would be compiled again in every importing package

	stop context.CancelFunc
	done sync.WaitGroup
}

// Dial creates a client without blocking. The first call connects, and waits for a server until its context's
// deadline, or else for Config.FirstConnectTimeout.
func Dial(cfg Config) (*Client, error) {
	if len(cfg.Servers) == 0 {
		return nil, errors.New("dial: no servers configured")
	}
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	cfg.FirstConnectTimeout = cmp.Or(cfg.FirstConnectTimeout, cfg.CallTimeout, 5*time.Second)
	cfg.CallTimeout = cmp.Or(cfg.CallTimeout, 30*time.Second)
	ctx, stop := context.WithCancel(context.Background())
	c := &Client{timeout: cfg.CallTimeout, report: cfg.Answered, shared: cfg.Shared, observed: cfg.StatsHandler != nil, log: cfg.Logger.With("component", "sdk"), stop: stop}

	addresses := append([]string(nil), cfg.Servers...)
	// Shuffle to spread clients across the servers.
	jitter.Shuffle(addresses)
	res := manual.NewBuilderWithScheme("muster")
	c.links = newLinks(addresses, cfg.Dialer, func(order []string) { res.UpdateState(state(order)) })
	res.InitialState(state(addresses))

	c.probe = newProbe(cfg, c.links, c.log)
	conn, err := grpc.NewClient("muster:///"+addresses[0], append(options(cfg, res, c.links), grpc.WithUnaryInterceptor(c.probe.watch))...)
	if err != nil {
		stop()
		return nil, fmt.Errorf("dial %v: %w", cfg.Servers, err)
	}
	c.conn, c.objects = conn, apiv1.NewObjectServiceClient(conn)
	c.calls = exchange.NewCaller(c.objects)
	c.done.Go(func() { c.discover(ctx, cfg.Servers) })
	c.reach = &reachability{conn: conn, links: c.links, timeout: cfg.FirstConnectTimeout, reached: make(chan struct{})}
	c.done.Go(func() { c.reach.run(ctx) })
	c.probe.conn = conn
	c.done.Go(func() { c.probe.run(ctx) })
	return c, nil
}

// transportOptions returns the options that the client's connection shares with trial connections.
func transportOptions(cfg Config, res resolver.Builder, dial func(context.Context, string) (net.Conn, error), timeout time.Duration) []grpc.DialOption {
	creds := insecure.NewCredentials()
	if cfg.TLS != nil {
		creds = patientCredentials{credentials.NewTLS(cfg.TLS)}
	}
	opts := []grpc.DialOption{
		grpc.WithResolvers(res),
		grpc.WithTransportCredentials(creds),
		grpc.WithContextDialer(dial),
		grpc.WithNoProxy(),
		grpc.WithDisableServiceConfig(),
		// pick_first starts connection attempts 250 ms apart, so a dead first address costs 250 ms.
		grpc.WithDefaultServiceConfig(`{"loadBalancingConfig":[{"pick_first":{}}]}`),
		grpc.WithIdleTimeout(0),
		grpc.WithStaticStreamWindowSize(streamWindow),
		grpc.WithStaticConnWindowSize(connWindow),
		grpc.WithConnectParams(grpc.ConnectParams{
			MinConnectTimeout: timeout,
			Backoff:           backoff.Config{BaseDelay: 50 * time.Millisecond, Multiplier: 1.6, Jitter: 0.3, MaxDelay: time.Second},
		}),
		grpc.WithDefaultCallOptions(
			grpc.WaitForReady(true),
			grpc.MaxCallRecvMsgSize(maxMessage), grpc.MaxCallSendMsgSize(maxMessage)),
	}
	if cfg.TLS != nil {
		opts = append(opts, grpc.WithReadBufferSize(0)) // TLS has a buffer.
	}
	return opts
}

func options(cfg Config, res resolver.Builder, l *links) []grpc.DialOption {
	timeout := maxConnectTime
	if cfg.TLS == nil {
		timeout = connectTimeout
	}
	opts := transportOptions(cfg, res, l.dial, timeout)
	// A keepalive also closes the connection to a server that is only slow. With probes, it is needed only for the
	// streams on a connection that has been replaced.
	ping := keepalive.ClientParameters{Time: time.Minute, Timeout: 10 * time.Minute}
	if cfg.ProbeInterval < 0 {
		ping = keepalive.ClientParameters{Time: keepaliveTime, Timeout: unackedTimeout}
	}
	opts = append(opts, grpc.WithKeepaliveParams(ping))
	if cfg.StatsHandler != nil {
		opts = append(opts, grpc.WithStatsHandler(cfg.StatsHandler))
	}
	if cfg.Token != nil {
		opts = append(opts, grpc.WithPerRPCCredentials(bearer(cfg.Token)))
	}
	opts = append(opts, answeredFunc(cfg.Answered).options()...)
	opts = append(opts, cfg.Impersonate.options()...)
	if cfg.UserAgent != "" {
		opts = append(opts, grpc.WithUserAgent(cfg.UserAgent))
	}
	return opts
}

// bearer sends a token with each RPC, and only over TLS.
type bearer func(ctx context.Context) (string, error)

// GetRequestMetadata implements credentials.PerRPCCredentials.
func (b bearer) GetRequestMetadata(ctx context.Context, _ ...string) (map[string]string, error) {
	token, err := b(ctx)
	if err != nil {
		return nil, fmt.Errorf("get bearer token: %w", err)
	}
	return map[string]string{"authorization": "Bearer " + token}, nil
}

// RequireTransportSecurity implements credentials.PerRPCCredentials.
func (bearer) RequireTransportSecurity() bool { return true }

func state(addresses []string) resolver.State {
	var s resolver.State
	for _, a := range addresses {
		// Verify each server's certificate against its own address.
		s.Addresses = append(s.Addresses, resolver.Address{Addr: a, ServerName: a})
	}
	return s
}

// Conn returns the underlying gRPC connection, for calling the cluster's other services.
func (c *Client) Conn() grpc.ClientConnInterface {
	if c.parent != nil {
		return controllerConn{c.conn, c.account}
	}
	return c.conn
}

// Shared returns Config.Shared. It accepts a nil receiver, because informers that are created only to
// inspect a controller's inputs have no client.
func (c *Client) Shared() *Shared {
	if c == nil {
		return nil
	}
	return c.shared
}

// Server returns the address of the current server, or "" if the client is not connected.
func (c *Client) Server() string { return c.links.current() }

// Close closes the connection and cancels all calls and watches.
func (c *Client) Close() error {
	if c.parent != nil {
		return c.parent.Close()
	}
	c.stop()
	c.calls.Close()
	c.mu.Lock()
	for _, derived := range c.controllers {
		derived.calls.Close()
	}
	c.mu.Unlock()
	err := c.conn.Close()
	c.done.Wait()
	return err
}

// withDefaultTimeout applies Config.CallTimeout if ctx has no deadline.
func (c *Client) withDefaultTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	if _, ok := ctx.Deadline(); ok {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, c.timeout)
}
