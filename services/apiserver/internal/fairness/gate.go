// Package fairness implements API Priority and Fairness. FlowSchemas assign each request to a priority level,
// where it takes seats (units of concurrency). If no seat is free, the request waits in a fair queue or is
// rejected.
package fairness

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"sync/atomic"

	flowcontrolv1 "k8s.io/api/flowcontrol/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	accessv1 "github.com/musterhq/muster/proto/muster/access/v1"

	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/services/apiserver/internal/fairness/seats"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// Gate assigns the seats of one API server, for both REST and gRPC. It is safe for concurrent use.
type Gate struct {
	limits Limits
	store  *state.Store

	table      atomic.Pointer[table]
	rebuilding sync.Mutex

	shared *seats.Pool
	exempt *seats.Pool
	// control and nodes are reserves for Muster's components when their priority level is full, so that no
	// FlowSchema can lock them out.
	control, nodes *seats.Level
	// nodeLists is for the long initial lists of agents. When all agents start simultaneously, their lists queue here
	// instead of in front of Leases and status updates.
	nodeLists *seats.Level
}

// New returns a Gate with the given limits. It uses the default FlowSchemas until Follow is called.
func New(l Limits) *Gate {
	g := &Gate{
		limits: l, shared: seats.NewPool(l.Wait), exempt: seats.NewPool(l.Wait),
		control: seats.NewLevel(l.dedicated("muster-control-plane", 0), l.Wait), nodes: seats.NewLevel(l.dedicated("muster-nodes", 0), l.Wait),
		nodeLists: seats.NewLevel(l.nodeLists(), nodeListWaits*l.Wait),
	}
	g.set((&table{}).next(state.New().View()))
	return g
}

// Follow makes the gate use the FlowSchemas in the store. It must be called before the first request.
func (g *Gate) Follow(store *state.Store) { g.store = store }

// now returns the table of the latest state.
func (g *Gate) now() *table {
	t := g.table.Load()
	if g.store == nil || t.current(g.store.View()) {
		return t
	}
	g.rebuilding.Lock()
	defer g.rebuilding.Unlock()
	view := g.store.View()
	t = g.table.Load()
	if t.current(view) {
		return t
	}
	return g.set(t.next(view))
}

// set gives the levels of a table their seats.
func (g *Gate) set(t *table) *table {
	levels := t.sorted()
	limited, exempt := g.limits.share(levels)
	always := g.exempt.Set([]seats.LevelConfig{exempt})[0]
	for i, l := range g.shared.Set(limited) {
		levels[i].seats = l
		if levels[i].exempt {
			levels[i].seats = always
		}
	}
	g.table.Store(t)
	return t
}

// Classification is a request's FlowSchema, priority level and flow.
type Classification struct {
	schema    *schema
	flow      seats.Flow
	reserve   *seats.Level // may be nil
	inspected bool         // the match depended on the request, so the user's other requests may differ
}

// Classify classifies a request of the caller in ctx.
func (g *Gate) Classify(ctx context.Context, attrs Attributes) Classification {
	u, _ := access.UserFrom(ctx)
	s, inspected := g.now().match(&u, attrs)
	c := Classification{schema: s, flow: seats.Flow{Schema: s.Name}, reserve: g.reserve(&u), inspected: inspected}
	switch by := s.Spec.DistinguisherMethod; {
	case s.level.exempt:
		c.flow = seats.Flow{Distinguisher: u.Name} // Each administrator is a separate flow.
	case s.level.inOrder:
		c.flow = seats.Flow{}
	case c.reserve != nil:
		c.flow.Distinguisher = u.Name // Components batch their calls across namespaces.
	case by != nil && by.Type == flowcontrolv1.FlowDistinguisherMethodByUserType:
		c.flow.Distinguisher = u.Name
	case by != nil:
		c.flow.Distinguisher = attrs.Request().Namespace
	}
	return c
}

// reserve returns the seats that are reserved for the user, or nil.
func (g *Gate) reserve(u *access.User) *seats.Level {
	switch u.Role() {
	case accessv1.Role_ROLE_SERVER, accessv1.Role_ROLE_SCHEDULER, accessv1.Role_ROLE_CONTROLLER_MANAGER:
		return g.control
	case accessv1.Role_ROLE_NODE:
		return g.nodes
	}
	return nil
}

// CoversAllRequests reports whether the classification applies to every request of the caller: no FlowSchema
// inspected the request, or the caller is a Muster component, which no FlowSchema can block.
func (c Classification) CoversAllRequests() bool { return !c.inspected || c.reserve != nil }

// Same reports whether two requests of one caller match the same FlowSchema.
func (c Classification) Same(as Classification) bool { return c.schema == as.schema }

// The response headers that identify the FlowSchema and priority level, in net/http's canonical form.
const (
	schemaHeader = "X-Kubernetes-Pf-Flowschema-Uid"
	levelHeader  = "X-Kubernetes-Pf-Prioritylevel-Uid"
)

// SetHeaders sets the response headers that identify the FlowSchema and priority level.
func (c Classification) SetHeaders(h http.Header) {
	h[schemaHeader], h[levelHeader] = c.schema.uid, c.schema.level.uid
}

// Acquire takes width seats for a request, and waits if none are free. A get has width 1. A rejected request
// gets Kubernetes' TooManyRequests error. The seat must be released.
func (c Classification) Acquire(ctx context.Context, width int) (seats.Seat, error) {
	level := c.schema.level.seats
	if c.reserve != nil {
		if s, ok := level.TryAcquire(c.flow, width); ok {
			return s, nil
		}
		level = c.reserve
	}
	return acquire(ctx, level, c.flow, width)
}

// AcquireWatch takes the seats for a watch that begins with a number of existing objects. See [Classification.Acquire].
func (g *Gate) AcquireWatch(ctx context.Context, c Classification, objects int) (seats.Seat, error) {
	if c.reserve == g.nodes && objects >= longList {
		return acquire(ctx, g.nodeLists, c.flow, ListWidth(objects))
	}
	return c.Acquire(ctx, ListWidth(objects))
}

func acquire(ctx context.Context, level *seats.Level, flow seats.Flow, width int) (seats.Seat, error) {
	s, err := level.Acquire(ctx, flow, width)
	if errors.Is(err, seats.ErrBusy) {
		return s, tooManyRequests(level.RetryAfter())
	}
	return s, err
}

// TryAcquire is Acquire without waiting.
func (c Classification) TryAcquire(width int) (seats.Seat, bool) {
	return c.schema.level.seats.TryAcquire(c.flow, width)
}

// tooManyRequests asks the client to retry after the given number of seconds.
func tooManyRequests(after int) error {
	return &apierrors.StatusError{ErrStatus: metav1.Status{
		Status: metav1.StatusFailure, Code: http.StatusTooManyRequests, Reason: metav1.StatusReasonTooManyRequests,
		Message: "Too many requests, please try again later.",
		Details: &metav1.StatusDetails{RetryAfterSeconds: int32(after)},
	}}
}

// String names the schema and the level.
func (c Classification) String() string { return c.schema.Name + " " + c.schema.level.Name }
