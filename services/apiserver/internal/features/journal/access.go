package journal

import (
	"context"
	"errors"
	"math"
	"net/http"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	historyv1 "github.com/musterhq/muster/proto/muster/history/v1"

	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/services/apiserver/internal/audit"
	"github.com/musterhq/muster/services/apiserver/internal/auth"
	"github.com/musterhq/muster/services/apiserver/internal/features/journal/record"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

var (
	errDisabled = status.Error(codes.FailedPrecondition, "the change journal is disabled on this server: set --history-days and --history-size above 0")
	errNoKey    = status.Error(codes.Unavailable, "the change journal has no encryption key yet")
	errStopped  = status.Error(codes.Unavailable, "the server is stopping")
)

// permission returns the permission to list or delete the history of a namespace, or of all if that is empty.
func permission(verb, namespace string) auth.Request {
	return auth.Request{Verb: verb, Resource: schema.GroupResource{Group: "muster.io", Resource: "history"}, Namespace: namespace}
}

// caller is an authorized call.
type caller struct {
	authorizer *auth.Authorizer
	store      *state.Store
	request    auth.Request
	// view has every write that was acknowledged before the call.
	view state.View
	// first is the first revision that the caller may see: 0 with a cluster-wide permission, and otherwise the
	// creation of the namespace.
	first uint64

	lists map[listKey]bool // cached decisions
}

type listKey struct{ resource, namespace string }

// serve authorizes and audits a call. target describes it in the audit log.
func (j *Journal) serve(ctx context.Context, method, target string, needs auth.Request, handle func(*caller) error) error {
	needs.User, _ = access.UserFrom(ctx)
	entry := j.config.Audit.BeginRPC(ctx, audit.Call{Request: needs, URI: method})
	if target != "/" {
		entry.Annotate("muster.io/object", target[:min(len(target), maxName)])
	}
	c, err := j.authorize(ctx, needs)
	if err == nil {
		err = handle(c)
	}
	if err == nil {
		entry.Completed(http.StatusOK, nil, nil)
		return nil
	}
	code, failure := httpCode(err)
	entry.Completed(code, &metav1.Status{Status: metav1.StatusFailure, Message: failure.Message()}, nil)
	return failure.Err()
}

// httpCode returns the status of an error, and its code for the audit log.
func httpCode(err error) (int, *status.Status) {
	if errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
		return http.StatusGatewayTimeout, status.FromContextError(err)
	}
	failure := status.Convert(err)
	switch failure.Code() {
	case codes.PermissionDenied:
		return http.StatusForbidden, failure
	case codes.InvalidArgument, codes.FailedPrecondition:
		return http.StatusBadRequest, failure
	case codes.ResourceExhausted:
		return http.StatusTooManyRequests, failure
	}
	return http.StatusInternalServerError, failure
}

func (j *Journal) authorize(ctx context.Context, needs auth.Request) (*caller, error) {
	if err := j.locked(func() error { return nil }); err != nil {
		return nil, err
	}
	read, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	view, err := j.config.Replica.Read(read)
	if err != nil {
		return nil, status.Errorf(codes.Unavailable, "history needs a quorum of servers: %v", err)
	}
	if err := j.config.Authorizer.Authorize(needs); err != nil {
		return nil, status.Error(codes.PermissionDenied, err.Error())
	}
	c := &caller{authorizer: j.config.Authorizer, store: j.store, request: needs, view: view, lists: map[listKey]bool{}}
	needs.Namespace = ""
	if !c.allowed(needs) {
		// RBAC may have used a later state than view, with another namespace of this name.
		c.first = created(j.store.View(), c.request.Namespace)
	}
	return c, nil
}

// created returns the revision at which a namespace was created, or the highest if it does not exist.
func created(view state.View, namespace string) uint64 {
	if e, ok := view.Get(state.Key{Resource: record.Namespaces, Name: namespace}); ok {
		return e.CreateRevision
	}
	return math.MaxUint64
}

func (c *caller) allowed(r auth.Request) bool {
	r.User = c.request.User
	allowed, _ := c.authorizer.Decide(r)
	return allowed
}

// mayRead reports whether the caller may list or get a record's object. RoleBindings apply only to the records
// of their own namespace, not to those of an earlier one with the same name.
func (c *caller) mayRead(r *historyv1.Record) bool {
	key := listKey{r.Resource, r.Namespace}
	if r.Revision < created(c.store.View(), r.Namespace) {
		key.namespace = ""
	}
	request := auth.Request{Verb: "list", Resource: schema.ParseGroupResource(r.Resource), Namespace: key.namespace}
	lists, known := c.lists[key]
	if !known {
		lists = c.allowed(request)
		c.lists[listKey{strings.Clone(key.resource), strings.Clone(key.namespace)}] = lists
	}
	request.Verb, request.Name = "get", r.Name
	return lists || c.allowed(request)
}
