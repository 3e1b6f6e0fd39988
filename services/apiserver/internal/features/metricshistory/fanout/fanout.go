// Package fanout presents the series stores of all servers and nodes as one storage.Queryable.
package fanout

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/util/annotations"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/services/apiserver/internal/features/metricshistory/record"
)

// MaxSeries limits the series that one Querier returns.
const MaxSeries = 20_000

// LabelsOnly is Prometheus' value of SelectHints.Func for a caller that needs no samples.
const LabelsOnly = "series"

// Member is a server or node that holds series.
type Member struct {
	Name string
	Node bool
	// Down means that the member is known to be unreachable.
	Down bool
	// Tunnelled means that the node is reached through a tunnel.
	Tunnelled bool
	// Connect is nil for this server.
	Connect Connect
}

func (m Member) String() string {
	if m.Node {
		return "node " + m.Name
	}
	return "server " + m.Name
}

// Members describes the cluster. Its methods are called concurrently, and do not block.
type Members interface {
	// Servers returns all servers, including this one, ordered by name.
	Servers() []Member
	// Nodes returns the names of all nodes.
	Nodes() []string
	// Node returns false for a node that has been removed.
	Node(name string) (Member, bool)
	// Unrecorded returns the nodes of the pods that changed after record.Placement was last recorded, in the
	// selected namespaces.
	Unrecorded(selected func(namespace string) bool) []string
}

// Cluster queries all members. It is safe for concurrent use.
type Cluster struct {
	own     storage.Queryable
	members Members
	silent  sync.Map // by Member.String, the time.Time until which a member is skipped
}

// New returns a Cluster. own is this server's store, whose series must outlive their Querier.
func New(own storage.Queryable, members Members) *Cluster {
	return &Cluster{own: own, members: members}
}

// Querier implements storage.Queryable. A member that does not respond yields a warning. Select returns
// sorted series, and its warnings are complete when it returns.
func (c *Cluster) Querier(mint, maxt int64) (storage.Querier, error) {
	return &querier{Cluster: c, mint: mint, maxt: maxt}, nil
}

type querier struct {
	*Cluster
	mint, maxt int64

	series atomic.Int64 // returned so far
	failed sync.Map     // by Member.String, the warning of a member that need not be tried again
}

// Close implements storage.Querier.
func (*querier) Close() error { return nil }

// Select implements storage.Querier.
func (q *querier) Select(ctx context.Context, _ bool, hints *storage.SelectHints, matchers ...*labels.Matcher) storage.SeriesSet {
	asked := ptr.Deref(hints, storage.SelectHints{Start: q.mint, End: q.maxt})
	members := q.route(ctx, asked.Start, asked.End, matchers)
	parts, warnings, err := each(ctx, q, members, asked.Start, asked.End, func(ctx context.Context, m Member, from storage.Querier) (*List, error) {
		list, err := read(ctx, m, from, asked, matchers)
		if err == nil && m.Node && q.series.Add(int64(len(list.Series))) > MaxSeries {
			return nil, errTooManySeries
		}
		return list, err
	})
	if err != nil {
		return storage.ErrSeriesSet(err)
	}
	// Servers hold copies of each other's series, so those count only after merging.
	all := merge(parts, warnings)
	fromServers := len(all.Series)
	for i, part := range parts {
		if part != nil && members[i].Node {
			fromServers -= len(part.Series)
		}
	}
	if q.series.Add(int64(fromServers)) > MaxSeries {
		return storage.ErrSeriesSet(errTooManySeries)
	}
	return all
}

// read returns a member's series. It drops those that a node has no authority over. timeseries.Remote has
// verified that the series are sorted and selected.
func read(ctx context.Context, m Member, from storage.Querier, hints storage.SelectHints, matchers []*labels.Matcher) (*List, error) {
	set, out := from.Select(ctx, true, &hints, slices.Clone(matchers)...), &List{}
	for set.Next() {
		s := set.At()
		l := s.Labels()
		if m.Node && (l.Get("node") != m.Name || record.OnlyByServers(l.Get("__name__"))) {
			continue
		}
		out.Series = append(out.Series, s)
		if len(out.Series) > MaxSeries {
			return nil, errTooManySeries
		}
	}
	if len(set.Warnings()) > 0 {
		out.Notes.Add(fmt.Errorf("%s could not read a part of its metrics history; its log has the cause", m))
	}
	return out, set.Err()
}

// LabelNames implements storage.Querier.
func (q *querier) LabelNames(ctx context.Context, _ *storage.LabelHints, matchers ...*labels.Matcher) ([]string, annotations.Annotations, error) {
	return q.strings(ctx, matchers, func(ctx context.Context, _ Member, from storage.Querier) ([]string, error) {
		names, _, err := from.LabelNames(ctx, nil, slices.Clone(matchers)...)
		return names, err
	})
}

// LabelValues implements storage.Querier.
func (q *querier) LabelValues(ctx context.Context, name string, _ *storage.LabelHints, matchers ...*labels.Matcher) ([]string, annotations.Annotations, error) {
	return q.strings(ctx, matchers, func(ctx context.Context, m Member, from storage.Querier) ([]string, error) {
		values, _, err := from.LabelValues(ctx, name, nil, slices.Clone(matchers)...)
		return slices.DeleteFunc(values, func(v string) bool { return m.Node && name == "node" && v != m.Name }), err
	})
}

func (q *querier) strings(ctx context.Context, matchers []*labels.Matcher, call func(context.Context, Member, storage.Querier) ([]string, error)) ([]string, annotations.Annotations, error) {
	parts, warnings, err := each(ctx, q, q.route(ctx, q.mint, q.maxt, matchers), q.mint, q.maxt, call)
	all := slices.Concat(parts...)
	slices.Sort(all)
	return slices.Compact(all), warnings, err
}
