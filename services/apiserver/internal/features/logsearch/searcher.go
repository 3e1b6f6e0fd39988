// Package logsearch authorizes a log search, sends it to all nodes, and merges their lines by time. It queries
// every node, because only a node knows which deleted pods it has run.
package logsearch

import (
	"context"
	"errors"
	"fmt"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/internal/model/logquery"
	"github.com/musterhq/muster/internal/process/fair"
	"github.com/musterhq/muster/internal/security/access"
	logsv1 "github.com/musterhq/muster/proto/muster/logs/v1"
)

// How many searches a server runs at a time.
const (
	maxSearches     = 64
	maxUserSearches = 16
)

// Cluster is what a Searcher needs from the API server. Its methods are called concurrently.
type Cluster interface {
	// Authorize checks that the caller may get pods/log. An empty namespace or pod means all.
	Authorize(ctx context.Context, namespace, pod string) error
	// NamespaceCreated returns the creation time of the current namespace with this name.
	NamespaceCreated(ctx context.Context, name string) (time.Time, error)
	// Nodes lists all nodes.
	Nodes(ctx context.Context) ([]Node, error)
	// ScanLogs calls a node's agent, and passes each response to receive, which owns the response.
	ScanLogs(ctx context.Context, node, address string, request *logsv1.ScanRequest, receive func(*logsv1.ScanResponse) error) error
}

// Node is a node and the address of its agent. Address is empty if the node is known to be unreachable.
type Node struct{ Name, Address string }

// Searcher runs searches. It is safe for concurrent use.
type Searcher struct {
	cluster Cluster
	running fair.Quota
}

// New returns a Searcher.
func New(cluster Cluster) *Searcher {
	return &Searcher{cluster: cluster, running: fair.Quota{Size: maxSearches, PerTenant: maxUserSearches}}
}

// Search implements LogService's Search for the user in ctx. It returns Kubernetes API errors.
func (s *Searcher) Search(ctx context.Context, q *logsv1.Query, send func(*logsv1.SearchResponse) error) error {
	if _, err := logquery.Compile(q); err != nil {
		return apierrors.NewBadRequest(err.Error())
	}
	// A search continues only while its permission lasts. That also ends it before its namespace can be
	// re-created, because the namespace's RoleBindings are deleted first.
	scope := ""
	if s.cluster.Authorize(ctx, scope, q.GetPod()) != nil {
		scope = q.GetNamespace()
	}
	authorize := func() error { return s.cluster.Authorize(ctx, scope, q.GetPod()) }
	if err := authorize(); err != nil {
		return err
	}
	release, err := s.admit(ctx)
	if err != nil {
		return err
	}
	defer release()
	r := newRun(s.cluster, q, func(response *logsv1.SearchResponse) error {
		if err := authorize(); err != nil {
			return err
		}
		return send(response)
	})
	nodes, err := r.prepare(ctx, scope)
	if err != nil {
		return err
	}
	return r.run(ctx, nodes)
}

// prepare reads what a search needs from the store. scope is empty for a user with a cluster-wide permission.
func (r *run) prepare(ctx context.Context, scope string) ([]Node, error) {
	ctx, cancel := context.WithTimeout(ctx, silenceTimeout)
	defer cancel()
	if scope != "" {
		created, err := r.cluster.NamespaceCreated(ctx, scope)
		if err != nil {
			return nil, err
		}
		r.createdSince = timestamppb.New(created)
	}
	return r.cluster.Nodes(ctx)
}

func (s *Searcher) admit(ctx context.Context) (release func(), err error) {
	user, _ := access.UserFrom(ctx)
	tenant := fair.TenantOf(user.Name)
	if !s.running.Take(tenant) {
		return nil, apierrors.NewTooManyRequests(fmt.Sprintf("too many log searches: a server's limit is %d at a time, and %d for each user", maxSearches, maxUserSearches), 1)
	}
	return func() { s.running.Return(tenant) }, nil
}

// run sends the existing lines, and then the new lines if the query follows.
func (r *run) run(ctx context.Context, nodes []Node) error {
	ctx, cancel := context.WithCancel(ctx)
	defer r.calls.Wait()
	defer cancel()
	feeds := make([]*feed, len(nodes))
	for i, node := range nodes {
		feeds[i] = r.newFeed(node.Name, true)
		feeds[i].start(ctx, node.Address)
	}
	err := r.history(ctx, feeds)
	if errors.Is(err, errTooSlow) {
		return apierrors.NewTimeoutError(fmt.Sprintf("the log search exceeded the limit of %v; select a shorter time range or fewer pods", logquery.MaxDuration), 0)
	}
	if err != nil || !r.query.GetFollow() {
		return err
	}
	r.calls.Go(func() { r.reconnect(ctx, feeds) })
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case response := <-r.live:
			if err := r.send(&logsv1.SearchResponse{Lines: response.GetLines(), Warnings: response.GetWarnings()}); err != nil {
				return err
			}
		}
	}
}
