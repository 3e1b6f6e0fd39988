package timeseries

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/storage"

	"github.com/musterhq/muster/internal/testing/randtest"
)

// The model is a list of samples for each series.
func TestAgainstModel(t *testing.T) {
	var universe []labels.Labels
	for i := range 200 { // more label pairs than one index page holds
		universe = append(universe, named(fmt.Sprint("m", i%3), "namespace", []string{"", "a", "b", "c"}[i%4], "pod", fmt.Sprint("p", i)).WithoutEmpty())
	}
	for _, seed := range randtest.Seeds(t, randtest.Iterations(3, 100)) {
		random := rand.New(rand.NewPCG(seed, 0))
		s := open(t, Config{})
		remote := serve(t, storage.QueryableFunc(func(mint, maxt int64) (storage.Querier, error) { return s.Querier(mint, maxt) }))
		batch, now := s.NewBatch(), epoch
		model, active := map[labels.Labels][]sample{}, map[labels.Labels]bool{}
		for range 300 {
			switch n := random.IntN(100); {
			case n < 70:
				now += 1 + random.Int64N(4*minute)
				v, present := random.Float64(), map[labels.Labels]bool{}
				for _, l := range universe {
					if active[l] != (random.IntN(10) == 0) {
						present[l], model[l] = true, append(model[l], sample{now, v})
					} else if active[l] {
						model[l] = append(model[l], sample{now, stale})
					}
				}
				active = present
				must(t, commit(batch, now, v, slices.Collect(maps.Keys(present))...))
				if n < 7 {
					maintain(t, s, now)
				}
			case n < 73:
				s.flush()
				s, active, now = open(t, s.config), nil, now+random.Int64N(hour)
				batch = s.NewBatch()
			default:
				mint := epoch + random.Int64N(now-epoch+1)
				checkQuery(t, []storage.Queryable{s, remote}[n%2], model, mint, mint+random.Int64N(3*hour), randomMatchers(random))
			}
		}
		if !slices.ContainsFunc(s.segments, func(g *segment) bool { return g.level == levelMerged }) {
			t.Error("the test merged no segments")
		}
	}
}

func randomMatchers(random *rand.Rand) (matchers []*labels.Matcher) {
	pod := fmt.Sprint("p", random.IntN(210))
	choices := [][2]string{{"__name__", "m1"}, {"__name__", "m0|m2"}, {"namespace", "a"}, {"namespace", ""},
		{"namespace", "b|"}, {"namespace", "a|c|a"}, {"pod", "p1.*"}, {"pod", pod}, {"pod", pod + "|p7"}, {"absent", "x"}}
	for range random.IntN(4) {
		choice := choices[random.IntN(len(choices))]
		matchers = append(matchers, labels.MustNewMatcher(labels.MatchType(random.IntN(4)), choice[0], choice[1]))
	}
	return matchers
}

func checkQuery(t *testing.T, queryable storage.Queryable, model map[labels.Labels][]sample, mint, maxt int64, matchers []*labels.Matcher) {
	t.Helper()
	want := map[string][]sample{}
	// Listings must have the series with a sample in the range, and may have those with samples on both sides.
	required, allowed := map[string]bool{}, map[string]bool{}
	for l, samples := range model {
		if slices.ContainsFunc(matchers, func(m *labels.Matcher) bool { return !m.Matches(l.Get(m.Name)) }) {
			continue
		}
		allowed[l.Get("pod")] = samples[0].t <= maxt && samples[len(samples)-1].t >= mint
		if in := slices.DeleteFunc(slices.Clone(samples), func(p sample) bool { return p.t < mint || p.t > maxt }); len(in) > 0 {
			want[l.String()], required[l.Get("pod")] = in, true
		}
	}
	q := querierOf(t, queryable, mint, maxt)
	if got := expand(t, q.Select(t.Context(), true, nil, matchers...)); !reflect.DeepEqual(got, want) {
		t.Fatalf("%v from %d to %d: the %d series differ from the model's %d", matchers, mint, maxt, len(got), len(want))
	}
	pods, _, err := q.LabelValues(t.Context(), "pod", nil, matchers...)
	must(t, err)
	for _, pod := range pods {
		delete(required, pod)
		if !allowed[pod] {
			t.Fatalf("%v from %d to %d lists %s", matchers, mint, maxt, pod)
		}
	}
	if len(required) > 0 || !slices.IsSorted(pods) {
		t.Fatalf("%v from %d to %d lists %v, and lacks %v", matchers, mint, maxt, pods, required)
	}
}
