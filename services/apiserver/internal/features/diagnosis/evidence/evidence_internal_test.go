package evidence

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/prometheus/storage"

	"github.com/musterhq/muster/internal/transport/leanrpc"
)

func TestLastLines(t *testing.T) {
	trace := strings.Repeat("\tat frame\n", 30)
	for text, want := range map[string]string{
		"\x1b[31mred\x1b[0m\r\n\n\xffa\x07b\u202e":       "red|?a b",
		"starting\npanic: no URL\n" + trace:              "panic: no URL|…" + strings.Repeat("| at frame", 8),
		"Error: old\n" + trace + "TypeError: new\nexits": strings.Repeat(" at frame|", 8) + "TypeError: new|exits",
		strings.Repeat("é", 5000):                        strings.Repeat("é", 148) + "…",
	} {
		if got := strings.Join(lastLines(text), "|"); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestRisesOfCounters(t *testing.T) {
	from := time.Unix(0, 0)
	for want, c := range map[string]struct {
		first  time.Duration
		values []float64
	}{
		"[2]":     {interval, []float64{7, 7, 9}},
		"[7 2]":   {time.Minute, []float64{7, 7, 9}},
		"[1 3 1]": {0, []float64{7, 8, 3, 4}},
	} {
		var samples []sample
		for i, v := range c.values {
			samples = append(samples, sample{from.Add(c.first + time.Duration(i)*interval), v})
		}
		var got []float64
		node := tally{sampled: map[time.Time]bool{}}
		for i := range 8 {
			node.sampled[from.Add(time.Duration(i)*interval)] = true
		}
		for _, rise := range node.rises(samples) {
			got = append(got, rise.value)
		}
		if fmt.Sprint(got) != want {
			t.Errorf("%v: got %v, want %s", c.values, got, want)
		}
	}
}

func TestFailedNodeIsCalledOnceAnInterval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c Collector
		calls := 0
		for range 20 {
			r := c.Reader(map[string]NodeState{"silent": Up, "down": Down, "gone": Gone}, time.Now())
			if _, silent := r.Measurements(); !slices.Equal(silent, []string{"down", "silent"}) {
				t.Fatalf("silent nodes: %v", silent)
			}
			c.Fetch(t.Context(), r, func(context.Context, string) (leanrpc.ClientConn, error) {
				calls++
				return nil, errors.New("no route")
			})
			time.Sleep(time.Second)
		}
		if calls != 2 {
			t.Errorf("%d calls in 20 seconds", calls)
		}
	})
}

var end = time.Unix(3600, 0)

// series has one value for each interval, up to the end.
func series(values []float64, name string, pairs ...string) storage.Series {
	var times []int64
	for i := range values {
		times = append(times, end.Add(time.Duration(i+1-len(values))*interval).UnixMilli())
	}
	return storage.MockSeries(nil, times, values, append(pairs, "__name__", name))
}

func reduceAll(all ...storage.Series) measurements {
	return reduce(all, "n1", end.Add(-time.Hour), end)
}

func TestOldKillIsNotNewAfterAGap(t *testing.T) {
	kill := series([]float64{1, 1}, killsMetric)
	if kills := reduceAll(kill, series([]float64{0, 0}, pulseMetric)).Kills; len(kills) != 1 || !kills[0].Undated {
		t.Errorf("after the agent's restart: %v", kills)
	}
	if kills := reduceAll(kill, series([]float64{0, 0, 0, 0}, pulseMetric)).Kills; len(kills) != 1 || kills[0].Undated {
		t.Errorf("in a new container: %v", kills)
	}
}

func TestIgnoredRequestsNeitherFailNorSucceed(t *testing.T) {
	got := reduceAll(
		series([]float64{0, 10}, requestsMetric, "code", "4xx", "service", "web"),
		series([]float64{0, 10}, ignoredMetric, "code", "4xx", "service", "web"),
		series([]float64{0, 7}, requestsMetric, "code", "5xx", "service", "web"),
		series([]float64{0, 5}, ignoredMetric, "code", "5xx", "service", "web"),
		series([]float64{0, 2}, errorsMetric, "reason", "backend", "service", "web"),
		series([]float64{0, 2}, endpointMetric, "endpoint", "10.0.0.1:80", "service", "web"),
	).Routes[0].Intervals[0]
	if text := fmt.Sprint(got.Requests, got.Faults, got.Endpoints); text != "2 map[backend:2] map[10.0.0.1:80:2]" {
		t.Error(text)
	}
}

func TestMissingSeriesIsNoFullVolume(t *testing.T) {
	got := reduceAll(series([]float64{100}, volumePrefix+"capacity_bytes"))
	if v := got.Volumes[0]; v.Available < v.Capacity || v.InodesFree == 0 {
		t.Errorf("%+v", v)
	}
}

func TestNodeThatNeverRespondsLosesNothing(t *testing.T) {
	var c Collector
	for _, after := range []time.Duration{0, 2 * Window} {
		got, silent := c.Reader(map[string]NodeState{"n1": Up}, time.Now().Add(after)).Measurements()
		if len(silent) != 1 || got.Lost != (after == 0) {
			t.Errorf("after %s: %v are silent, and Lost is %v", after, silent, got.Lost)
		}
	}
}

func TestIdlePods(t *testing.T) {
	resting := series([]float64{7, 7, 7, 7.01}, cpuMetric)
	for name, all := range map[string][]storage.Series{
		"idle":          {resting},
		"computes":      {series([]float64{7, 8, 9, 10}, cpuMetric)},
		"downloads":     {resting, series([]float64{0, 1e6}, "container_network_receive_bytes_total")},
		"short history": {series([]float64{7, 7}, cpuMetric)},
		"no history":    nil,
	} {
		if got := isIdle(all, end.Add(-time.Minute), end); got != (name == "idle") {
			t.Errorf("%s: got %t", name, got)
		}
	}
}
