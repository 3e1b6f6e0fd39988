// Package view implements ViewService: tables, the node map, problems and search, computed on the server for
// user interfaces. See DESIGN.md.
package view

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"runtime"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc/status"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/internal/transport/leanrpc"
	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"

	"github.com/musterhq/muster/internal/process/fair"
	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/services/apiserver/internal/audit"
	"github.com/musterhq/muster/services/apiserver/internal/auth"
	"github.com/musterhq/muster/services/apiserver/internal/endpoints/rpc"
	"github.com/musterhq/muster/services/apiserver/internal/features/diagnosis"
	"github.com/musterhq/muster/services/apiserver/internal/features/diagnosis/evidence"
	"github.com/musterhq/muster/services/apiserver/internal/features/diagnosis/uptime"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

const roleBindings = "rolebindings.rbac.authorization.k8s.io"

// Config is what New needs.
type Config struct {
	// Objects supplies the served kinds.
	Objects    *objects.Service
	Store      *state.Store
	Authorizer *auth.Authorizer
	// ControlPlane reports the state of the servers, for WatchProblems. It may be nil.
	ControlPlane func(context.Context) (*viewv1.GetControlPlaneResponse, error)
	// ConnectNode returns a connection to a node's agent, for the evidence of problems. It may be nil.
	ConnectNode func(context.Context, *corev1.Node) (leanrpc.ClientConn, error)
	// OtherProblems returns the problems that other features have found. It runs in every search, and must not block. A
	// problem is shown to the callers who may list its subject, or read the control plane if it has none. It may be nil.
	OtherProblems func() []*viewv1.Problem
	// Dismissed returns the notices that users have dismissed. It must not block, and may be nil.
	Dismissed func(view state.View, now time.Time) map[diagnosis.Dismissal]bool
	// Incidents returns the open incidents. It must not block, and may be nil.
	Incidents func(view state.View) diagnosis.Incidents
	// Held returns why the server holds back its controllers, or "". It may be nil.
	Held func() string
	// Obstacle returns why the server has a quorum but does not serve, or nil. It may be nil.
	Obstacle func() error
	// Audit may be nil.
	Audit *audit.Log
}

// Service implements ViewService. Without callers, its only state is the record that Run keeps.
type Service struct {
	viewv1.UnimplementedViewServiceServer
	config   Config
	caches   shared[cache]              // by resource
	budgets  shared[budget]             // by tenant
	evidence shared[evidence.Collector] // only one
	// cores bounds the CPU time of all users together.
	cores  *fair.Slots
	uptime uptime.Record
}

// New returns a Service over config.
func New(config Config) *Service {
	return &Service{config: config, cores: fair.NewSlots(1, max(1, runtime.GOMAXPROCS(0)/2-1))}
}

// call describes a request.
type call struct {
	// method and namespace are for the audit log.
	method, namespace string
	// resources are the resources whose items the call reads.
	resources []string
	// consults are further resources whose items the call reads, but whose changes cause no refresh.
	consults []string
	// interval is the minimum time between the refreshes of a stream. It is 0 for unary calls.
	interval time.Duration
	// idle is the time after which a stream is refreshed even without a change; 0 means never.
	idle time.Duration
}

// watch admits and audits a call, and runs refresh. For a stream, it does so again after each change of the
// call's resources, of a CRD or of RBAC, until ctx ends or refresh fails.
func (s *Service) watch(ctx context.Context, c call, refresh func(*snapshot) error) error {
	user, ok := access.UserFrom(ctx)
	if !ok {
		return rpc.Refused(apierrors.NewUnauthorized("Unauthorized"))
	}
	entry := s.audit(ctx, c)
	if c.interval > 0 {
		entry.Started(http.StatusOK)
	}
	err := s.serve(ctx, user, c, refresh)
	if known := apierrors.APIStatus(nil); errors.As(err, &known) {
		failure := known.Status()
		entry.Completed(int(failure.Code), &failure, nil)
	} else { // A client ends a stream by cancelling it.
		entry.Completed(http.StatusOK, nil, nil)
	}
	return rpc.Refused(err)
}

func (s *Service) serve(ctx context.Context, user access.User, c call, refresh func(*snapshot) error) error {
	payer := user.Name
	if user.By != nil {
		payer = user.By.Name
	}
	tenant := fair.TenantOf(payer)
	turn := func() (func(), error) { return s.cores.Acquire(ctx, tenant) }
	budget, calls, release := s.budgets.hold(tenant)
	defer release()
	if calls > maxCalls {
		return apierrors.NewTooManyRequests(fmt.Sprintf("user %q has %d views open on this server, which is the limit: close some of them", payer, maxCalls), 5)
	}
	caches, releaseCaches := s.holdCaches(slices.Concat(c.resources, c.consults))
	defer releaseCaches()
	meter := s.newRequestMeter(ctx, user, reach(c.namespace))
	defer meter.close()
	for credit := firstCredit; ; credit = updateCredit {
		var snap *snapshot
		err := budget.spend(ctx, credit, turn, func() error {
			if ctx.Err() != nil {
				return status.FromContextError(ctx.Err()).Err()
			}
			snap = s.newSnapshot(user, caches)
			snap.requests = sync.OnceValue(meter.assess)
			return refresh(snap)
		})
		if err != nil || c.interval == 0 {
			return err
		}
		if snap.prepare != nil {
			snap.prepare(ctx)
			continue
		}
		// The snapshot must not keep an old state alive while the stream waits.
		revision, reply, pause := snap.view.Revision(), snap.reply, max(c.interval, snap.transferTime)
		next := c
		if snap.awaitsPods {
			next.idle = transitionTick
		}
		if reply != nil {
			if err := reply(); err != nil {
				return err
			}
		}
		if !wait.Sleep(ctx, pause) {
			return status.FromContextError(ctx.Err()).Err()
		}
		s.awaitChange(meter.untilFetched(), next, revision)
	}
}

// holdCaches returns the caches of resources, which exist at least until they are released.
func (s *Service) holdCaches(resources []string) (caches map[string]*cache, release func()) {
	caches = map[string]*cache{}
	var releases []func()
	for _, resource := range resources {
		cache, _, release := s.caches.hold(resource)
		caches[resource], releases = cache, append(releases, release)
	}
	return caches, func() {
		for _, release := range releases {
			release()
		}
	}
}

// awaitChange returns when something that the call depends on has changed after a revision.
func (s *Service) awaitChange(ctx context.Context, c call, revision uint64) {
	ctx, changed := context.WithCancel(ctx)
	defer changed()
	if c.idle > 0 {
		defer time.AfterFunc(c.idle, changed).Stop()
	}
	var waiters sync.WaitGroup
	for _, resource := range slices.Concat(c.resources, []string{
		roleBindings, "roles.rbac.authorization.k8s.io", "clusterroles.rbac.authorization.k8s.io",
		"clusterrolebindings.rbac.authorization.k8s.io", "customresourcedefinitions.apiextensions.k8s.io",
	}) {
		if kind := findKind(s.config.Objects.Kinds(), resource); kind != nil {
			resource = kind.StoreResource()
		}
		waiters.Go(func() {
			s.config.Store.WaitChange(ctx, resource, revision)
			changed()
		})
	}
	waiters.Wait()
}

// audit records a call that reads one resource as a watch of that resource, and other calls as views.muster.io.
func (s *Service) audit(ctx context.Context, c call) *audit.Entry {
	request := auth.Request{Verb: "watch", Resource: schema.GroupResource{Group: "muster.io", Resource: "views"}, Namespace: clipped(c.namespace)}
	if c.interval == 0 {
		request.Verb = "list"
	} else if len(c.resources) == 1 {
		request.Resource = schema.ParseGroupResource(clipped(c.resources[0]))
	}
	return s.config.Audit.BeginRPC(ctx, audit.Call{Request: request, URI: c.method})
}
