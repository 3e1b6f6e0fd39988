package serve

import (
	"context"
	"crypto/tls"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/keepalive"

	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/internal/transport/connqueue"
)

// The limits for HTTP clients, which match the API server's.
const (
	readHeaderTimeout = 32 * time.Second
	idleTimeout       = 90 * time.Second
	maxHeaderBytes    = 1 << 20 // bytes
)

const (
	// LastingALPN is the ALPN protocol for gRPC on a connection that the client keeps, but does not read, between calls.
	LastingALPN = "muster-lasting-h2"
	// LastingIdle is how long such a connection may be silent.
	LastingIdle = 5 * time.Minute
)

// Both serves gRPC and an HTTP API on one port. gRPC clients offer only HTTP/2, and must present a cluster
// certificate. All other clients get HTTP/1.1, and may use a token instead.
type Both struct {
	// GRPC is where services are registered before Run.
	GRPC     *grpc.Server
	logger   *slog.Logger
	lis      net.Listener
	api      *http.Server
	handover *Handover
	// newServer returns a gRPC server for handed-over connections.
	newServer func(...grpc.ServerOption) *grpc.Server
	// lasting and lastingConns are nil unless Lasting was called.
	lasting      *grpc.Server
	lastingConns *Handover
}

// NewBoth returns a server for lis. The handler must authenticate callers itself: HTTP client certificates
// are not verified.
func NewBoth(logger *slog.Logger, lis net.Listener, pair *pki.KeyPair, guard *access.Guard, api http.Handler) *Both {
	calls := pair.ServerTLS(tls.RequireAndVerifyClientCert, "h2")
	requests := pair.ServerTLS(tls.RequestClientCert, "http/1.1")
	b := &Both{logger: logger, lis: lis}
	b.api = &http.Server{
		Handler:           api,
		ReadHeaderTimeout: readHeaderTimeout, IdleTimeout: idleTimeout, MaxHeaderBytes: maxHeaderBytes,
		ErrorLog: slog.NewLogLogger(logger.Handler(), slog.LevelDebug),
		TLSConfig: &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
			if b.lasting != nil && slices.Contains(hello.SupportedProtos, LastingALPN) {
				return pair.ServerTLS(tls.RequireAndVerifyClientCert, LastingALPN), nil
			}
			if len(hello.SupportedProtos) > 0 && !slices.Contains(hello.SupportedProtos, "http/1.1") {
				return pair.ServerTLS(tls.RequireAndVerifyClientCert, "h2"), nil // with the currently trusted CAs
			}
			return requests, nil
		}},
	}
	b.handover = HandOver(b.api, "h2", lis.Addr())
	b.newServer = func(opts ...grpc.ServerOption) *grpc.Server {
		return NewGRPCServer(logger, HandedOver(credentials.NewTLS(calls), pair.Verify), guard, append(stillTrusted(pair), opts...)...)
	}
	b.GRPC = b.newServer()
	return b
}

// Lasting enables LastingALPN, and returns a registrar for the services that both kinds of gRPC connections offer.
// Call it once, before Run. A second server is needed because GRPC must detect a lost client within seconds.
func (b *Both) Lasting() grpc.ServiceRegistrar {
	b.lasting = b.newServer(grpc.KeepaliveParams(keepalive.ServerParameters{Time: LastingIdle}))
	b.lastingConns = &Handover{connqueue.New(b.lis.Addr())}
	b.api.TLSNextProto[LastingALPN] = b.lastingConns.take
	return registrars{b.GRPC, b.lasting}
}

type registrars []grpc.ServiceRegistrar

func (all registrars) RegisterService(desc *grpc.ServiceDesc, service any) {
	for _, r := range all {
		r.RegisterService(desc, service)
	}
}

// Run serves until ctx ends, as GRPC and HTTP do.
func (b *Both) Run(ctx context.Context) error {
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return HTTP(ctx, b.logger, b.lis, b.api) })
	group.Go(func() error { return GRPC(ctx, b.logger, b.handover, b.GRPC) })
	if b.lasting != nil {
		group.Go(func() error {
			_ = b.lasting.Serve(b.lastingConns) // The queue fails only after Stop.
			return nil
		})
		<-ctx.Done()
		b.lasting.Stop() // A graceful stop would wait for clients that do not read.
	}
	return group.Wait()
}
