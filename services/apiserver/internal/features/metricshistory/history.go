// Package metricshistory records a server's series, and queries them together with those of the other
// servers and the nodes. See DESIGN.md.
package metricshistory

import (
	"context"
	"errors"
	"iter"
	"log/slog"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/prometheus/storage"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/internal/timeseries"
	"github.com/musterhq/muster/internal/transport/leanrpc"
	"github.com/musterhq/muster/services/apiserver/internal/auth"
	"github.com/musterhq/muster/services/apiserver/internal/features/metricshistory/fanout"
	"github.com/musterhq/muster/services/apiserver/internal/features/metricshistory/promapi"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// ErrDisabled is returned by the queries of a nil History.
var ErrDisabled = errors.New("metrics history is disabled on this server; to enable it, set --server-metrics-history-size to more than 0")

// Replica provides the cluster's state.
type Replica interface {
	// Read returns the current state, or fails without a quorum.
	Read(context.Context) (state.View, error)
	Store() *state.Store
}

// Config is what New needs.
type Config struct {
	// Name of this server.
	Name string
	// Store holds this server's series.
	Store   *timeseries.Store
	Replica Replica
	// Allowed authorizes a request.
	Allowed func(auth.Request) bool
	// Servers returns all servers, ordered by name.
	Servers func() []fanout.Member
	// ConnectNode returns a working connection to a node's agent.
	ConnectNode func(context.Context, *corev1.Node) (leanrpc.ClientConn, error)
	// Components yields the metrics of the components in this process, by name.
	Components iter.Seq2[string, prometheus.Gatherer]
	Logger     *slog.Logger
}

// History records and queries series. It is safe for concurrent use. A nil History is disabled.
type History struct {
	config  Config
	cluster *fanout.Cluster
	// recorded is the revision of the state whose placements were last recorded.
	recorded atomic.Uint64
}

// New returns a History. Run must follow.
func New(config Config) *History {
	config.Logger = config.Logger.With("component", "metrics-history")
	h := &History{config: config}
	h.cluster = fanout.New(config.Store, members{h})
	return h
}

// Run records series until ctx ends. Failures are logged, because history must not stop the server.
func (h *History) Run(ctx context.Context) error {
	if h == nil {
		return nil
	}
	// The store stops last, so that it flushes the last samples.
	storing, stop := context.WithCancel(context.WithoutCancel(ctx))
	var store, samplers sync.WaitGroup
	store.Go(func() {
		if err := h.config.Store.Run(storing); err != nil {
			h.config.Logger.Error("metrics history store failed", "server", h.config.Name, "error", err)
		}
	})
	samplers.Go(func() { h.sample(ctx) })
	samplers.Go(func() { h.summarize(ctx) })
	samplers.Wait()
	stop()
	store.Wait()
	return nil
}

// Own returns the series that this server recorded, for the other servers.
func (h *History) Own() storage.Queryable { return h.config.Store }

// Queryable returns the series of one namespace since its creation; "" returns those without a namespace. A
// member that does not respond yields a warning.
func (h *History) Queryable(namespace string) storage.Queryable {
	return storage.QueryableFunc(func(mint, maxt int64) (storage.Querier, error) {
		if h == nil {
			return nil, ErrDisabled
		}
		scope := fanout.Scope{}
		extend(scope, h.view(), namespace)
		return scope.Restrict(h.cluster).Querier(mint, maxt)
	})
}

// For returns the series that a user may read, or a promapi.Error. A namespace that is not empty narrows them.
func (h *History) For(user access.User, namespace string) (storage.Queryable, error) {
	if h == nil {
		return nil, promapi.Unavailable(ErrDisabled)
	}
	request := auth.Request{User: user, Verb: "get", Resource: schema.GroupResource{Group: "metrics.muster.io", Resource: "series"}}
	request.Namespace = namespace
	switch allowed := h.config.Allowed(request); {
	case allowed && namespace == "":
		return h.cluster, nil
	case allowed:
		return h.Queryable(namespace), nil
	case namespace != "":
		return nil, promapi.Forbidden(`User %q cannot get resource "series" in API group "metrics.muster.io" in the namespace %.63q; bind the ClusterRole muster:metrics-reader`, user.Name, namespace)
	}
	scope, view := fanout.Scope{}, h.view()
	for e := range view.List("namespaces", "") {
		request.Namespace = e.Key.Name
		if h.config.Allowed(request) {
			extend(scope, view, e.Key.Name)
		}
	}
	if len(scope) == 0 {
		return nil, promapi.Forbidden(`User %q cannot get resource "series" in API group "metrics.muster.io" in any namespace; bind the ClusterRole muster:metrics-reader`, user.Name)
	}
	return scope.Restrict(h.cluster), nil
}

func (h *History) view() state.View { return h.config.Replica.Store().View() }

// extend adds a namespace to a scope, if it exists.
func extend(scope fanout.Scope, view state.View, namespace string) {
	if namespace == "" {
		scope[""] = math.MinInt64
		return
	}
	var found corev1.Namespace
	if e, ok := view.Get(state.Key{Resource: "namespaces", Name: namespace}); ok && found.Unmarshal(e.Value()) == nil {
		// A creation timestamp is rounded down to seconds.
		scope[namespace] = found.CreationTimestamp.Add(time.Second).UnixMilli()
	}
}
