package timeseries

import (
	"math"
	"testing"
	"time"

	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/storage"

	"github.com/musterhq/muster/internal/testing/randtest"
)

// evaluate returns a query's only value, or -1 if the result is empty.
func evaluate(t *testing.T, queryable storage.Queryable, query string, at int64) float64 {
	t.Helper()
	engine := promql.NewEngine(promql.EngineOpts{MaxSamples: 1e6, Timeout: time.Minute})
	q, err := engine.NewInstantQuery(t.Context(), queryable, nil, query, time.UnixMilli(at))
	must(t, err)
	defer q.Close()
	vector, err := q.Exec(t.Context()).Vector()
	must(t, err)
	if len(vector) == 0 {
		return -1
	}
	return vector[0].F
}

func TestQueriesOnDownsampledHistory(t *testing.T) {
	s, random := open(t, Config{}), randtest.New(t)
	start, end := epoch+day-3*hour, epoch+day+3*hour
	counter, gauge, total := s.NewBatch(), s.NewBatch(), 0.0
	for at := start; at < end; at += hour {
		commitRange(t, counter, at, at+hour, func(at int64) float64 {
			total += 30
			if at == start+62*minute || at == start+64*minute {
				total = 30
			}
			return total
		}, named("cpu_total"))
		commitRange(t, gauge, at, at+hour, func(at int64) float64 {
			return map[int64]float64{start + 101*minute: 900, start + 102*minute: -90}[at] + 100 + random.Float64()
		}, named("memory"))
		maintain(t, s, at+hour)
	}
	must(t, commit(gauge, end, 0))
	type check struct {
		query     string
		at        int64
		tolerance float64
	}
	checks := []check{
		{"increase(cpu_total[7h])", end, 0.01}, {"resets(cpu_total[7h])", end, 0},
		{"max_over_time(memory[7h])", end, 0}, {"min_over_time(memory[7h])", end, 0},
		{"memory", end - 1, 0}, {"memory", end, 0}, {"memory", start - 1, 0}, {"cpu_total", end + 5*minute, 0},
	}
	for at := start + 10*minute; at < end; at += 7*minute + 11*second {
		checks = append(checks, check{"rate(cpu_total[5m])", at, 0.02}, check{"rate(cpu_total[1m])", at, 0.02}, check{"count(memory)", at, 0})
	}
	var want []float64
	for _, c := range checks {
		want = append(want, evaluate(t, s, c.query, c.at))
	}
	size, remote := totalSize(s.segments), serve(t, s)
	for _, now := range []int64{epoch + 3*day, epoch + 4*day} { // first only the part before midnight
		maintain(t, s, now)
		for i, c := range checks {
			for _, queryable := range []storage.Queryable{s, remote} {
				if got := evaluate(t, queryable, c.query, c.at); math.Abs(got-want[i]) > c.tolerance*math.Abs(want[i]) {
					t.Errorf("%s at minute %d: got %v, want %v", c.query, (c.at-start)/minute, got, want[i])
				}
			}
		}
	}
	if after := totalSize(s.segments); after > size/4 {
		t.Errorf("downsampling reduced %d bytes only to %d", size, after)
	}
}

func TestOutageIsNotFilled(t *testing.T) {
	s, l := open(t, Config{}), named("up")
	commitRange(t, s.NewBatch(), epoch, epoch+hour, constant(1), l)
	commitRange(t, s.NewBatch(), epoch+2*hour, epoch+3*hour, constant(1), l)
	maintain(t, s, epoch+4*day)
	if got := evaluate(t, s, "up", epoch+hour+5*minute); got != -1 {
		t.Errorf("got %v during the outage", got)
	}
}
