package apiserver

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"slices"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc/health"

	"github.com/musterhq/muster/internal/process/account"
	"github.com/musterhq/muster/internal/process/wait"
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
	"github.com/musterhq/muster/services/apiserver/internal/cluster/heartbeat"
	"github.com/musterhq/muster/services/apiserver/internal/cluster/rotation"
	"github.com/musterhq/muster/services/apiserver/internal/endpoints/rpc"
	"github.com/musterhq/muster/services/apiserver/internal/fairness"
	"github.com/musterhq/muster/services/apiserver/internal/fairness/defaults"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/podproxy"
	"github.com/musterhq/muster/services/apiserver/internal/store/expiry"
	"github.com/musterhq/muster/services/apiserver/internal/store/floor"
	"github.com/musterhq/muster/services/apiserver/internal/store/replica"
)

// Server is one API server.
type Server struct {
	config    Config
	replica   *floor.Replica
	cluster   *cluster.Service
	objects   *objects.Service
	backends  *podproxy.Finder
	bootstrap *bootstrap.Controller
	roles     *defaultroles.Controller
	types     *typecheck.Controller
	flows     *defaults.Controller
	sweeper   *expiry.Sweeper
	signer    *csrsigner.Signer
	// aggregator tracks the aggregated API servers.
	aggregator *aggregation.Aggregator
	tokens     *auth.Tokens
	authn      *auth.Authenticator
	rest       *http.Server
	api        http.Handler // of the REST and dashboard listeners
	grpc       rpcServer
	readers    *serve.Readers
	// handover receives the gRPC clients that connect to the REST port.
	handover *serve.Handover
	// callers tracks the connections with client certificates, on both listeners.
	callers serve.Callers
	gate    *fairness.Gate
	charges *account.Accounts // of the users' memory
	rpc     *rpc.Service
	health  *health.Server
	logger  *slog.Logger

	tunnels *tunnel.Hub
	dialer  *tunnel.Dialer
	agents  *agentclient.Client

	startup    *startupGate
	authorizer *auth.Authorizer
	accounts   *serviceaccount.Tokens // nil without a key
	issuers    *oidc.Issuers
	rotation   *rotation.Service // nil if keys cannot be persisted
	audit      *audit.Log        // nil without a policy

	heartbeats *heartbeat.Service

	features features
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
	charges := account.New(account.DefaultLimits(), fairness.ReleaseSeat)
	s := &Server{
		config: config, logger: config.Logger.With("component", "apiserver"),
		gate: fairness.New(fairness.DefaultLimits()), charges: charges, readers: serve.NewReaders(writeStallTimeout, charges),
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
	group.Go(func() error {
		if ready := s.config.TestCluster.Ready; ready != nil {
			wait.For(open, ready, wait.Forever)
		}
		return serve.HTTP(open, s.logger, s.unlessSidelined(s.config.RESTListener), s.rest)
	})
	group.Go(func() error {
		return serve.GRPC(open, s.logger, s.readers.Listen(s.unlessSidelined(s.config.GRPCListener)), s.grpc.Server)
	})
	group.Go(func() error {
		// serve.GRPC above stops the server on both listeners.
		if err := s.grpc.Serve(s.readers.Listen(s.handover)); open.Err() == nil {
			return err
		}
		return nil
	})
	for _, run := range slices.Concat(s.coreLoops(), s.featureLoops()) {
		group.Go(func() error { return run(open) })
	}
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

// loop is background work that runs until its context ends. An error stops the server.
type loop func(context.Context) error

func (s *Server) coreLoops() []loop {
	compact := func(ctx context.Context) error { return expiry.CompactHistory(ctx, s.replica.Store()) }
	return []loop{
		s.cluster.Run, s.startup.catchUp, s.reportHealth,
		s.rotate, s.disconnectOldCA, s.disconnectRevoked, s.updateEnrollments, s.fillSecrets, s.followIssuers, s.removeFloorCopy,
		s.maintainDefaults, s.roles.Run, s.types.Run, s.flows.Run, s.signer.Run, s.aggregator.Run,
		s.sweeper.Run, s.heartbeats.Run, compact,
	}
}

// WaitReady returns once this member serves reads and writes, and the default objects exist.
func (s *Server) WaitReady(ctx context.Context) error {
	if err := s.replica.WaitReady(ctx); errors.Is(err, replica.ErrStopped) {
		<-ctx.Done() // Run returns the cause
		return context.Cause(ctx)
	} else if err != nil {
		return err
	}
	for _, done := range []<-chan struct{}{s.cluster.Settled(), s.bootstrap.Done(), s.features.settings.Loaded(), s.features.dashboard.opened} {
		select {
		case <-done:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return nil
}
