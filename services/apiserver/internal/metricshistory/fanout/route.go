package fanout

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/storage"

	"github.com/musterhq/muster/internal/model/workload"
	"github.com/musterhq/muster/services/apiserver/internal/metricshistory/record"
)

// Placements are looked up in a wider range than the query's, because servers and nodes sample at different
// times. Old placements are downsampled, and need the larger margin.
const (
	placementMargin    = time.Minute
	oldPlacementMargin = 10 * time.Minute
	oldPlacementAge    = 24 * time.Hour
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
		if !s.accepts("node", name) || hostOnly && !s.accepts("instance", name) {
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
	// This comes first, so that a sample that is recorded in between cannot hide a pod.
	nodes := q.members.Unrecorded(func(namespace string) bool { return s.accepts("namespace", namespace) })
	matchers := []*labels.Matcher{labels.MustNewMatcher(labels.MatchEqual, "__name__", record.Placement)}
	for _, m := range s {
		if slices.Contains([]string{"namespace", "node", workload.NameLabel, workload.KindLabel}, m.Name) {
			matchers = append(matchers, m)
		}
	}
	found, err := q.onServers(ctx, mint, maxt, matchers...)
	for _, series := range found {
		nodes = append(nodes, series.Labels().Get("node"))
	}
	if err != nil || len(found) > 0 {
		return nodes, err == nil
	}
	// Nodes keep recording while all servers are down. Pods cannot move then, so placements from either end
	// of the outage cover it, but a range within the outage has none.
	found, _ = q.onServers(ctx, mint, maxt,
		labels.MustNewMatcher(labels.MatchEqual, "__name__", "kube_namespace_created"), labels.MustNewMatcher(labels.MatchEqual, "namespace", "kube-system"))
	return nodes, len(found) > 0
}

// onServers returns the series, without samples, that the reachable servers have in the range.
func (q *querier) onServers(ctx context.Context, mint, maxt int64, matchers ...*labels.Matcher) ([]storage.Series, error) {
	parts, _, err := each(ctx, q, q.members.Servers(), mint, maxt, func(ctx context.Context, m Member, from storage.Querier) (*List, error) {
		return read(ctx, m, from, storage.SelectHints{Start: mint, End: maxt, Func: LabelsOnly}, matchers)
	})
	return merge(parts, nil).Series, err
}
