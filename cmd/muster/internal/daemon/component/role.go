// Package component runs the scheduler and the controller manager, inside a server or standalone. Each is an
// API client with its own identity, and listens on its own port.
package component

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"strconv"
	"syscall"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"
	"google.golang.org/grpc/health"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/memberaddr"
	"github.com/musterhq/muster/cmd/muster/internal/identity/enroll"
	"github.com/musterhq/muster/internal/model/clusternetwork"
	"github.com/musterhq/muster/internal/model/lbpool"
	"github.com/musterhq/muster/internal/model/settings"
	"github.com/musterhq/muster/internal/process/metrics"
	"github.com/musterhq/muster/internal/process/support"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/internal/transport/serve"
	accessv1 "github.com/musterhq/muster/proto/muster/access/v1"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
	supportv1 "github.com/musterhq/muster/proto/muster/support/v1"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/election"
	"github.com/musterhq/muster/sdk/review"
	"github.com/musterhq/muster/services/controllermanager"
	"github.com/musterhq/muster/services/scheduler"
)

// listenRetry is how often a role in a server retries a port that is in use.
const listenRetry = 10 * time.Second

// service is what a role runs.
type service interface {
	Run(ctx context.Context) error
	Register(r grpc.ServiceRegistrar)
}

// Role is the scheduler or the controller manager.
type Role struct {
	// Kind is what a standalone instance joins as.
	enroll.Kind
	// Port is the port that the role listens on.
	Port int
	make func(Instance, *sdk.Client) (service, error)
}

// Scheduler assigns pods to nodes.
func Scheduler() Role {
	return Role{
		Kind: kind("scheduler", clusterv1.CertificateRole_CERTIFICATE_ROLE_SCHEDULER, pki.UserScheduler),
		Port: memberaddr.SchedulerPort,
		make: func(i Instance, client *sdk.Client) (service, error) {
			return scheduler.New(scheduler.Config{Client: client, Identity: i.Identity, Election: election.Config{Peers: i.Peers}, Metrics: i.metrics, Logger: i.Logger})
		},
	}
}

// ControllerManager runs the controllers.
func ControllerManager() Role {
	return Role{
		Kind: kind("controller-manager", clusterv1.CertificateRole_CERTIFICATE_ROLE_CONTROLLER_MANAGER, pki.UserControllerManager),
		Port: memberaddr.ControllerManagerPort,
		make: func(i Instance, client *sdk.Client) (service, error) {
			source := controllermanager.Source{
				Live: i.Settings, Flags: i.Flags, CheckPool: func(pool lbpool.Pool) error { return CheckPool(pool, i.Networking) },
			}
			return controllermanager.NewSupervisor(controllermanager.Config{
				Client: client, Identity: i.Identity, PodCIDR: i.Networking.PodCIDR, NodeMaskSize: i.Networking.NodeMaskSize, SecondPart: i.Networking.SecondPart, WatchRootCA: i.Own.WatchCA,
				ProbeTLS: i.Own.PeerTLS(pki.IsAnyNode, "h2"), ServerTLS: i.Own.PeerTLS(pki.IsServer), Disable: i.Disable, API: &apiTransport{own: i.Own},
				LoadBalancerPool: i.LoadBalancerPool, TerminatedPodThreshold: i.TerminatedPodThreshold, Metrics: i.metrics, Logger: i.Logger,
				UnreachableSeconds: i.UnreachableSeconds, Peers: i.Peers, Network: i.Networking,
			}, source)
		},
	}
}

// All returns the roles that a server runs alongside its apiserver.
func All() []Role { return []Role{Scheduler(), ControllerManager()} }

// kind describes a role whose certificate has the same name. All instances share one user, and differ only by
// their leader election identity.
func kind(name string, role clusterv1.CertificateRole, user string) enroll.Kind {
	return enroll.Kind{
		Name: name, Role: role, Pair: name, Service: name,
		Identity: func(string) pki.Identity { return pki.Identity{User: user} },
	}
}

// Instance configures a running instance of a role.
type Instance struct {
	// Identity for leader election. It must be unique among the instances of a role.
	Identity string
	// Own is the client certificate, and Serving the server certificate.
	Own, Serving *pki.KeyPair
	// Servers are the gRPC addresses of the apiservers.
	Servers []string
	// Networking is the cluster's network configuration.
	Networking clusternetwork.Plan
	// Disable lists the disabled components of the controller manager.
	Disable []string
	// LoadBalancerPool contains the addresses that the controller manager assigns to Services.
	LoadBalancerPool lbpool.Pool
	// TerminatedPodThreshold is how many terminated pods the controller manager keeps; 0 keeps all.
	TerminatedPodThreshold int
	// UnreachableSeconds is the value of --default-unreachable-toleration-seconds, or nil.
	UnreachableSeconds *int64
	// Settings are the enclosing server's cluster settings, which override the four fields above. A standalone instance
	// watches the settings itself, and has in Flags the settings that its own flags set.
	Settings *settings.Live
	Flags    settings.Values
	// Client, if not nil, is called once the API client exists. An error from it stops the instance.
	Client func(context.Context, *sdk.Client) error
	// Peers is passed to the leader election. It is nil in a standalone instance.
	Peers election.Peers
	// Shared is the cache that the roles of this process share; nil disables sharing.
	Shared *sdk.Shared
	// Gatherers is where the enclosing server collects metrics for support dumps. If it is nil, the instance
	// serves its own support reports.
	Gatherers *support.Gatherers
	Logger    *slog.Logger

	metrics *prometheus.Registry
}

// ErrNotStarted means that an instance could not start: its configuration is invalid, or it is standalone and its
// port is in use.
var ErrNotStarted = errors.New("not started")

// Run runs an instance until ctx ends. Instances elect a leader among themselves. A startup error wraps
// ErrNotStarted.
func (r Role) Run(ctx context.Context, i Instance) error {
	if err := r.run(ctx, i); err != nil {
		return fmt.Errorf("%s: %w", r.Name, err)
	}
	return nil
}

// CleanUp finishes pending deletions as the controller manager, without starting the other controllers.
func CleanUp(ctx context.Context, i Instance) error {
	i.metrics = metrics.New()
	client, err := ControllerManager().dial(i)
	if err != nil {
		return err
	}
	err = controllermanager.CleanUp(ctx, client, i.Logger)
	return errors.Join(err, client.Close())
}

func (r Role) dial(i Instance) (*sdk.Client, error) {
	return sdk.Dial(sdk.Config{
		Servers: i.Servers, TLS: i.Own.PeerTLS(pki.IsServer, "h2"), UserAgent: "muster-" + r.Name, Answered: metrics.Calls(i.metrics),
		Shared: i.Shared, Logger: i.Logger, FirstConnectTimeout: -1,
	})
}

func (r Role) run(ctx context.Context, i Instance) (err error) {
	i.metrics = metrics.New()
	client, err := r.dial(i)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, client.Close()) }()
	s, err := r.make(i, client)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrNotStarted, err)
	}
	lis, err := r.listen()
	if inServer := i.Peers != nil; err != nil && !inServer {
		return fmt.Errorf("%w: %w", ErrNotStarted, err)
	} else if err != nil {
		i.Logger.Error("the component's port is unavailable; it runs without its metrics and diagnostics",
			"role", r.Name, "port", r.Port, "error", err)
	}
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return r.serve(ctx, lis, s, i, monitoringHandler(i, review.New(client))) })
	group.Go(func() error { return s.Run(ctx) })
	if i.Client != nil {
		group.Go(func() error { return i.Client(ctx, client) })
	}
	return group.Wait()
}

// serve serves the role's port until ctx ends. If lis is nil, it first waits until the port is free.
func (r Role) serve(ctx context.Context, lis net.Listener, s service, i Instance, api http.Handler) error {
	for lis == nil {
		if !wait.Sleep(ctx, listenRetry) {
			return nil
		}
		lis, _ = r.listen() // The first failure was logged.
	}
	both, err := r.newServer(lis, s, i, api)
	if err != nil {
		_ = lis.Close()
		return err
	}
	return both.Run(ctx)
}

func (r Role) listen() (net.Listener, error) {
	lis, err := net.Listen("tcp", net.JoinHostPort("", strconv.Itoa(r.Port)))
	if errors.Is(err, syscall.EADDRINUSE) {
		err = fmt.Errorf("%w: is another %s, or a `muster server` that includes one, already running here? `ss -ltnp sport = :%d` shows which process uses the port", err, r.Name, r.Port)
	}
	return lis, err
}

// newServer serves a role's gRPC service, the gRPC health service and the monitoring endpoints.
func (r Role) newServer(lis net.Listener, s service, i Instance, api http.Handler) (*serve.Both, error) {
	guard := access.NewGuard(access.UserFromPeer)
	guard.Declare([]accessv1.Role{accessv1.Role_ROLE_ANONYMOUS},
		healthv1.Health_Check_FullMethodName, healthv1.Health_Watch_FullMethodName, healthv1.Health_List_FullMethodName)
	both := serve.NewBoth(i.Logger, lis, i.Serving, guard, api)
	s.Register(both.GRPC)
	if i.Gatherers == nil {
		i.Gatherers = new(support.Gatherers)
		supportv1.RegisterSupportServiceServer(both.GRPC, &support.Service{Logger: i.Logger, Gatherers: i.Gatherers})
	}
	i.Gatherers.Set(r.Name, i.metrics)
	healthv1.RegisterHealthServer(both.GRPC, health.NewServer())
	return both, guard.CheckServer(both.GRPC)
}
