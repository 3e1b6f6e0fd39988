package fanout

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/tsdb/chunkenc"

	"github.com/musterhq/muster/internal/model/workload"
	"github.com/musterhq/muster/services/apiserver/internal/features/metricshistory/record"
)

// Placements are looked up in a wider range than the query's, because servers and nodes sample at different
// times. Old placements are downsampled, and need the larger margin.
const (
	placementMargin    = time.Minute
	oldPlacementMargin = 10 * time.Minute
	oldPlacementAge    = 24 * time.Hour
)

// Placements count as complete up to these intervals between two samples.
const (
	maxPlacementGap    = 30 * time.Second
	maxOldPlacementGap = 5 * time.Minute
)

// selector is the matchers of one vector selector.
type selector []*labels.Matcher

// accepts reports whether a series can have the label value; "" means that it lacks the label.
func (s selector) accepts(label, value string) bool {
	return !slices.ContainsFunc(s, func(m *labels.Matcher) bool { return m.Name == label && !m.Matches(value) })
}

// requires reports whether a series must have one of the labels.
func (s selector) requires(names ...string) bool {
	return slices.ContainsFunc(names, func(label string) bool { return !s.accepts(label, "") })
}

// values returns the possible values of a label, or nil if the matchers do not list them.
func (s selector) values(label string) []string {
	for _, m := range s {
		if m.Name == label && m.Type == labels.MatchEqual {
			return []string{m.Value}
		}
		if m.Name == label && m.Type == labels.MatchRegexp && len(m.SetMatches()) > 0 {
			return m.SetMatches()
		}
	}
	return nil
}

// may reports whether the label can have a value that passes the test.
func (s selector) may(label string, test func(string) bool) bool {
	values := s.values(label)
	return values == nil || slices.ContainsFunc(values, test)
}

func not(test func(string) bool) func(string) bool { return func(s string) bool { return !test(s) } }

func prefixed(prefix string) func(string) bool {
	return func(s string) bool { return strings.HasPrefix(s, prefix) }
}

// route returns the members that can hold selected series.
func (q *querier) route(ctx context.Context, mint, maxt int64, s selector) []Member {
	var members []Member
	if s.may("__name__", record.ByServers) {
		members = q.members.Servers()
	}
	if !s.may("__name__", not(record.OnlyByServers)) || !s.may("job", not(record.ControlPlaneJob)) {
		return members
	}
	nodes := q.candidates(ctx, mint, maxt, s)
	slices.Sort(nodes)
	hostOnly := !s.may("__name__", not(prefixed("node_"))) // Their instance is the node.
	for _, name := range slices.Compact(nodes) {
		if !s.accepts("node", name) || (hostOnly && !s.accepts("instance", name)) {
			continue
		}
		if m, ok := q.members.Node(name); ok {
			members = append(members, m)
		}
	}
	return members
}

// candidates returns the names of the nodes that can hold selected series, possibly with duplicates.
func (q *querier) candidates(ctx context.Context, mint, maxt int64, s selector) []string {
	// A route's series are on the nodes of the ingress proxies, regardless of the route's namespace.
	routes := s.may("__name__", prefixed("muster_ingress_")) && !s.requires("pod", workload.NameLabel, workload.KindLabel)
	if !routes && s.requires("namespace", workload.NameLabel, workload.KindLabel) {
		if nodes, ok := q.placed(ctx, mint, maxt, s); ok {
			return nodes
		}
	}
	if nodes := s.values("node"); nodes != nil {
		return slices.Clone(nodes)
	}
	return q.members.Nodes()
}

// placed returns the nodes that had selected pods in the range, or false if that is unknown.
func (q *querier) placed(ctx context.Context, mint, maxt int64, s selector) ([]string, bool) {
	margin := placementMargin.Milliseconds()
	if mint < time.Now().Add(-oldPlacementAge).UnixMilli() {
		margin = oldPlacementMargin.Milliseconds()
	}
	mint, maxt = min(mint, mint-margin), max(maxt, maxt+margin) // without overflow
	// This server's own samples usually suffice.
	if !q.complete(ctx, []Member{{}}, mint, maxt) && !q.complete(ctx, q.members.Servers(), mint, maxt) {
		return nil, false
	}
	// This precedes the lookup, so that a sample that is recorded in between cannot hide a pod.
	nodes := q.members.Unrecorded(func(namespace string) bool { return s.accepts("namespace", namespace) })
	matchers := []*labels.Matcher{labels.MustNewMatcher(labels.MatchEqual, "__name__", record.Placement)}
	for _, m := range s {
		if slices.Contains([]string{"namespace", "node", workload.NameLabel, workload.KindLabel}, m.Name) {
			matchers = append(matchers, m)
		}
	}
	found, err := q.onServers(ctx, q.members.Servers(), storage.SelectHints{Start: mint, End: maxt, Func: LabelsOnly}, matchers...)
	for _, series := range found {
		nodes = append(nodes, series.Labels().Get("node"))
	}
	return nodes, err == nil
}

// complete reports whether the servers recorded placements throughout the range. Nodes can have series of any
// workload in a gap, which a crash, an outage or a full disk leaves.
func (q *querier) complete(ctx context.Context, servers []Member, mint, maxt int64) bool {
	// Every sample of objects has this series. Its value is the cluster's creation time.
	found, _ := q.onServers(ctx, servers, storage.SelectHints{Start: mint, End: maxt},
		labels.MustNewMatcher(labels.MatchEqual, "__name__", "kube_namespace_created"), labels.MustNewMatcher(labels.MatchEqual, "namespace", "kube-system"))
	if len(found) == 0 {
		return false
	}
	now := time.Now()
	old, covered := now.Add(-oldPlacementAge).UnixMilli(), mint
	for it := found[0].Iterator(nil); it.Next() == chunkenc.ValFloat; {
		t, created := it.At()
		gap := maxPlacementGap
		if t < old {
			gap = maxOldPlacementGap
		}
		if t-gap.Milliseconds() > max(covered, int64(created)*1000) {
			return false
		}
		covered = t
	}
	return covered >= min(maxt-placementMargin.Milliseconds(), now.Add(-maxPlacementGap).UnixMilli())
}

// onServers returns the series that the reachable ones of the servers have.
func (q *querier) onServers(ctx context.Context, servers []Member, hints storage.SelectHints, matchers ...*labels.Matcher) ([]storage.Series, error) {
	parts, _, err := each(ctx, q, servers, hints.Start, hints.End, func(ctx context.Context, m Member, from storage.Querier) (*List, error) {
		return read(ctx, m, from, hints, matchers)
	})
	return merge(parts, nil).Series, err
}
