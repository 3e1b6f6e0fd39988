package timeseries

import (
	"context"
	"math"
	"net"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/value"
	"github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/tsdb/chunkenc"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/test/bufconn"

	seriesv1 "github.com/musterhq/muster/proto/muster/series/v1"
)

const (
	day = 24 * hour
	// epoch is a midnight in 2024.
	epoch = 20_000 * day
	// stale stands for a staleness marker in results, because NaN is not equal to itself.
	stale = -1
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func open(t testing.TB, config Config) *Store {
	t.Helper()
	if config.Dir == "" {
		config.Dir = t.TempDir()
	}
	s, err := Open(config)
	must(t, err)
	s.disk = func() (int64, int64, error) { return 1 << 40, 1 << 40, nil }
	return s
}

func named(name string, pairs ...string) labels.Labels {
	return labels.FromStrings(append(pairs, "__name__", name)...)
}

func equal(name, value string) *labels.Matcher {
	return labels.MustNewMatcher(labels.MatchEqual, name, value)
}

func commit(b *Batch, at int64, v float64, list ...labels.Labels) error {
	b.Begin(time.UnixMilli(at))
	for _, l := range list {
		b.Add(l, v)
	}
	return b.Commit()
}

// commitRange commits a sample every 15 seconds from start until before end.
func commitRange(t testing.TB, b *Batch, start, end int64, v func(at int64) float64, list ...labels.Labels) {
	t.Helper()
	for at := start; at < end; at += 15 * second {
		must(t, commit(b, at, v(at), list...))
	}
}

func constant(v float64) func(int64) float64 { return func(int64) float64 { return v } }

// maintain does what Run does after a flush, with a clock that has been stable for a long time.
func maintain(t testing.TB, s *Store, now int64) {
	t.Helper()
	s.flush()
	downsample, expire := now-s.config.Retention.Milliseconds(), now-s.config.DownsampledRetention.Milliseconds()
	must(t, s.compact(t.Context(), cutoffs{now, downsample, expire}))
	must(t, s.trim())
}

// expand returns the samples of each series that has any, and checks the order of the series.
func expand(t testing.TB, set storage.SeriesSet) map[string][]sample {
	t.Helper()
	result := map[string][]sample{}
	var previous labels.Labels
	var it chunkenc.Iterator
	for set.Next() {
		l := set.At().Labels()
		if labels.Compare(previous, l) >= 0 {
			t.Fatalf("%s follows %s", l, previous)
		}
		previous = l
		var samples []sample
		for it = set.At().Iterator(it); it.Next() != chunkenc.ValNone; {
			at, v := it.At()
			if value.IsStaleNaN(v) {
				v = stale
			}
			samples = append(samples, sample{at, v})
		}
		must(t, it.Err())
		if len(samples) > 0 {
			result[l.String()] = samples
		}
	}
	must(t, set.Err())
	return result
}

func querierOf(t testing.TB, queryable storage.Queryable, mint, maxt int64) storage.Querier {
	t.Helper()
	q, err := queryable.Querier(mint, maxt)
	must(t, err)
	return q
}

func selectAll(t testing.TB, queryable storage.Queryable, matchers ...*labels.Matcher) storage.SeriesSet {
	return querierOf(t, queryable, math.MinInt64, math.MaxInt64).Select(t.Context(), true, nil, matchers...)
}

func samplesOf(t testing.TB, queryable storage.Queryable, l labels.Labels) []sample {
	t.Helper()
	return expand(t, selectAll(t, queryable))[l.String()]
}

// serve returns a client of a SeriesService in memory.
func serve(t testing.TB, queryable storage.Queryable) storage.Queryable {
	return Remote(dial(t, NewService(queryable)))
}

func dial(t testing.TB, service seriesv1.SeriesServiceServer) *grpc.ClientConn {
	listener, server := bufconn.Listen(64<<10), grpc.NewServer()
	seriesv1.RegisterSeriesServiceServer(server, service)
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(server.Stop)
	conn, err := grpc.NewClient("passthrough:///series", grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return listener.DialContext(ctx) }))
	must(t, err)
	t.Cleanup(func() { conn.Close() })
	return conn
}
