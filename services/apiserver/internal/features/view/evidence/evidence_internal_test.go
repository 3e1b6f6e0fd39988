package evidence

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	"github.com/musterhq/muster/services/apiserver/internal/features/view/problems"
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
		for _, rise := range (&tally{from: from}).rises(samples) {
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
			c.Fetch(t.Context(), r, func(string) (*grpc.ClientConn, error) {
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

func TestServerErrorsWithoutAFaultAreTheBackends(t *testing.T) {
	got := reconcile(problems.Interval{Faults: map[string]int{serverErrors: 10, "timeout": 3}}).Faults
	if fmt.Sprint(got) != "map[backend:7 timeout:3]" {
		t.Error(got)
	}
}
