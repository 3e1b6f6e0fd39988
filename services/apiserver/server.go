package apiserver

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"sync/atomic"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc/health"

	"github.com/musterhq/muster/internal/transport/serve"
	"github.com/musterhq/muster/internal/transport/tunnel"
	"github.com/musterhq/muster/services/apiserver/internal/admission/typecheck"
	"github.com/musterhq/muster/services/apiserver/internal/agentclient"
	"github.com/musterhq/muster/services/apiserver/internal/aggregation"
	"github.com/musterhq/muster/services/apiserver/internal/audit"
	"github.com/musterhq/muster/services/apiserver/internal/auth"
	"github.com/musterhq/muster/services/apiserver/internal/auth/csrsigner"
	"github.com/musterhq/muster/services/apiserver/internal/auth/defaultroles"
	"github.com/musterhq/muster/services/apiserver/internal/auth/oidc"
	"github.com/musterhq/muster/services/apiserver/internal/auth/serviceaccount"
	"github.com/musterhq/muster/services/apiserver/internal/cluster"
	"github.com/musterhq/muster/services/apiserver/internal/cluster/bootstrap"
	"github.com/musterhq/muster/services/apiserver/internal/cluster/rotation"
	"github.com/musterhq/muster/services/apiserver/internal/endpoints/rpc"
	"github.com/musterhq/muster/services/apiserver/internal/fairness"
	"github.com/musterhq/muster/services/apiserver/internal/fairness/defaults"
	"github.com/musterhq/muster/services/apiserver/internal/features/autobackup"
	"github.com/musterhq/muster/services/apiserver/internal/features/custommetrics"
	"github.com/musterhq/muster/services/apiserver/internal/features/imageregistry"
	"github.com/musterhq/muster/services/apiserver/internal/features/journal"
	"github.com/musterhq/muster/services/apiserver/internal/features/metricshistory"
	"github.com/musterhq/muster/services/apiserver/internal/features/resourcemetrics"
	"github.com/musterhq/muster/services/apiserver/internal/features/restore"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/podproxy"
	"github.com/musterhq/muster/services/apiserver/internal/store/expiry"
	"github.com/musterhq/muster/services/apiserver/internal/store/replica"
)

// Server is one API server.
type Server struct {
	config    Config
	replica   *replica.Replica
	cluster   *cluster.Service
	objects   *objects.Service
	backends  *podproxy.Finder
	meter     *resourcemetrics.Meter
	bootstrap *bootstrap.Controller
	roles     *defaultroles.Controller
	types     *typecheck.Controller
	flows     *defaults.Controller
	sweeper   *expiry.Sweeper
	images    *imageregistry.Registry
	signer    *csrsigner.Signer
	backups   *autobackup.Service
	restores  *restore.Service
	journal   *journal.Journal
	// aggregator tracks the aggregated API servers.
	aggregator *aggregation.Aggregator
	tokens     *auth.Tokens
	authn      *auth.Authenticator
	rest       *http.Server
	api        http.Handler // of the REST and dashboard listeners
	grpc       rpcServer
	dashboard  dashboardState
	readers    *serve.Readers
	// handover receives the gRPC clients that connect to the REST port.
	handover *serve.Handover
	// callers tracks the connections with client certificates, on both listeners.
	callers serve.Callers
	gate    *fairness.Gate
	rpc     *rpc.Service
	health  *health.Server
	logger  *slog.Logger

	tunnels *tunnel.Hub
	dialer  *tunnel.Dialer
	agents  *agentclient.Client

	metricsHistory *metricshistory.History // nil if disabled

	// catchingUp is closed when caughtUp is set, or when the server stops before that.
	catchingUp chan struct{}
	caughtUp   atomic.Bool

	authorizer *auth.Authorizer
	accounts   *serviceaccount.Tokens // nil without a key
	issuers    *oidc.Issuers          // nil without a file
	rotation   *rotation.Service      // nil if keys cannot be persisted
	audit      *audit.Log             // nil without a policy

	customMetrics *custommetrics.Service // nil if disabled
}

// New opens the data directory and the listeners. The caller must then call Run. New rejects a data directory
// that is corrupt or belongs to another cluster.
func New(config Config) (*Server, error) {
	config, err := config.withDefaults()
	if err != nil {
		return nil, err
	}
	if err := config.listen(); err != nil {
		return nil, err
	}
	s := &Server{
		config: config, logger: config.Logger.With("component", "apiserver"),
		gate: fairness.New(fairness.DefaultLimits()), readers: serve.NewReaders(writeStallTimeout),
		dashboard: dashboardState{opened: make(chan struct{})},
	}
	if err := s.openReplica(); err != nil {
		config.closeListeners()
		return nil, fmt.Errorf("new apiserver: %w", err)
	}
	if err := s.wire(); err != nil {
		s.replica.Close()
		config.closeListeners()
		return nil, fmt.Errorf("new apiserver: %w", err)
	}
	return s, nil
}

// Run serves until ctx ends, and returns once all goroutines have stopped. It returns an error if the Raft
// member fails.
func (s *Server) Run(ctx context.Context) error {
	defer s.config.closeListeners()
	defer s.excludeFromProxy()()
	// The listeners stop first, because their remaining requests need the replica.
	life, stop := context.WithCancel(context.WithoutCancel(ctx))
	defer stop()
	ended := make(chan error, 1)
	go func() { ended <- s.runReplica(life) }()

	group, open := errgroup.WithContext(ctx)
	defer context.AfterFunc(open, s.rpc.Stop)()
	group.Go(func() error { return serve.HTTP(open, s.logger, s.config.RESTListener, s.rest) })
	group.Go(func() error {
		return serve.GRPC(open, s.logger, s.readers.Listen(s.config.GRPCListener), s.grpc.Server)
	})
	group.Go(func() error { return s.serveDashboard(open) })
	group.Go(func() error {
		// serve.GRPC above stops the server on both listeners.
		if err := s.grpc.Serve(s.readers.Listen(s.handover)); open.Err() == nil {
			return err
		}
		return nil
	})
	group.Go(func() error { return s.cluster.Run(open) })
	group.Go(func() error { return s.rotate(open) })
	group.Go(func() error { return s.disconnectOldCA(open) })
	group.Go(func() error { return s.catchUp(open) })
	group.Go(func() error { return s.disconnectRevoked(open) })
	group.Go(func() error { return s.updateEnrollments(open) })
	group.Go(func() error { return s.bootstrap.Run(open) })
	group.Go(func() error { return s.roles.Run(open) })
	group.Go(func() error { return s.types.Run(open) })
	group.Go(func() error { return s.flows.Run(open) })
	group.Go(func() error { return s.fillSecrets(open) })
	group.Go(func() error { return s.followIssuers(open) })
	group.Go(func() error { return s.sweeper.Run(open) })
	group.Go(func() error { return s.images.Run(open) })
	group.Go(func() error { return s.images.CatchUp(open) })
	group.Go(func() error { return s.backups.Run(open) })
	group.Go(func() error { return s.restores.Run(open) })
	group.Go(func() error { return expiry.CompactHistory(open, s.replica.Store()) })
	group.Go(func() error { return s.metricsHistory.Run(open) })
	group.Go(func() error { return s.signer.Run(open) })
	group.Go(func() error { return s.aggregator.Run(open) })
	group.Go(func() error { return s.meter.Run(open) })
	if s.customMetrics != nil {
		group.Go(func() error { return s.customMetrics.Run(open) })
	}
	group.Go(func() error { return s.reportHealth(open) })
	group.Go(func() error {
		select {
		case <-open.Done():
			return nil
		case err := <-ended:
			ended <- nil
			return errors.Join(replica.ErrStopped, err)
		}
	})
	err := group.Wait()
	s.tunnels.Close()
	stop()
	return errors.Join(err, <-ended, s.audit.Close())
}

// WaitReady returns once this member serves reads and writes, and the default objects exist.
func (s *Server) WaitReady(ctx context.Context) error {
	if err := s.replica.WaitReady(ctx); errors.Is(err, replica.ErrStopped) {
		<-ctx.Done() // Run returns the cause
		return context.Cause(ctx)
	} else if err != nil {
		return err
	}
	for _, done := range []<-chan struct{}{s.cluster.Settled(), s.bootstrap.Done(), s.dashboard.opened} {
		select {
		case <-done:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return nil
}
