package probe_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/probe"
	"github.com/musterhq/muster/agent/runtime"
)

// healthCase describes a container by its age in seconds.
type healthCase struct {
	check   runtime.Healthcheck
	passes  func(age float64) bool
	listens func(age float64) bool
	// A check that starts before hangsUntil runs until its timeout.
	hangsUntil float64
	err        error
	want       string
}

// transitions returns the changes of the health within two minutes, with their second.
func (c healthCase) transitions(t *testing.T) string {
	begin := time.Now()
	age := func() float64 { return time.Since(begin).Seconds() }
	var p *probe.Prober
	var seen []string
	p = probe.New(probe.Config{
		Container: &corev1.Container{}, Healthcheck: &c.check, StartedAt: begin, Failed: func(string, error) {},
		Listens: func() bool { return c.listens(age()) },
		Changed: func() {
			seen = append(seen, fmt.Sprintf("%d:%v", int(age()), p.Health().Status == probe.Healthy && p.Ready()))
		},
		ExecVerbatim: func(ctx context.Context, _ []string, limit time.Duration) ([]byte, int, error) {
			if age() < c.hangsUntil {
				ctx, cancel := context.WithTimeout(ctx, limit)
				defer cancel()
				sent := time.Now()
				<-ctx.Done()
				if time.Since(sent) < limit && age() < 120 {
					t.Errorf("a check was killed after %v, before its timeout", time.Since(sent))
				}
				return nil, 0, runtime.ErrTimeout
			}
			if c.passes != nil && c.passes(age()) {
				return nil, 0, nil
			}
			return nil, 1, c.err
		},
	})
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	p.Run(ctx)
	if p.FailedProbe() != "" {
		t.Error("a health check requires a restart")
	}
	return strings.Join(seen, " ")
}

func TestHealthcheck(t *testing.T) {
	plain := runtime.Healthcheck{Interval: 10 * time.Second, Timeout: time.Minute, Retries: 3, StartInterval: 5 * time.Second}
	patient, server, hasty := plain, plain, plain
	patient.StartPeriod, server.ExposesTCP, hasty.Timeout = 42*time.Second, true, 500*time.Millisecond
	from := func(start float64) func(float64) bool { return func(age float64) bool { return age >= start } }
	missing := &runtime.CommandError{Cause: errors.New("not found")}
	for name, c := range map[string]healthCase{
		"an early check passes":           {check: plain, passes: from(2), want: "2:true"},
		"early failures do not count":     {check: plain, want: "30:false"},
		"nor those in the start period":   {check: patient, want: "65:false"},
		"a success ends the start period": {check: patient, passes: func(age float64) bool { return age < 1 }, want: "0:true 30:false"},
		"one success recovers":            {check: plain, passes: from(35), want: "30:false 40:true"},
		"a success resets the failures":   {check: plain, passes: func(age float64) bool { return int(age)%30 == 0 }, want: "0:true"},
		"an early check hangs":            {check: plain, hangsUntil: 1, passes: from(0), want: "60:true"},
		"timeouts count":                  {check: hasty, hangsUntil: 200, want: "31:false"},
		"a missing program counts":        {check: plain, err: missing, want: "30:false"},
		"the runtime's errors do not":     {check: plain, err: errors.New("containerd is down"), want: ""},
		"a temporary database server":     {check: server, passes: from(1), listens: from(4), want: "4:true"},
		"a server that never listens":     {check: server, passes: from(0), listens: from(200), want: "10:true"},
	} {
		synctest.Test(t, func(t *testing.T) {
			if got := c.transitions(t); got != c.want {
				t.Errorf("%s: got %q, want %q", name, got, c.want)
			}
		})
	}
}
