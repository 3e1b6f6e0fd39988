package api

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"github.com/musterhq/muster/integration/bench/load"
	"github.com/musterhq/muster/integration/bench/process"
	"github.com/musterhq/muster/integration/bench/report"
)

// usage is the cost of one step of a case.
type usage struct {
	elapsed         time.Duration
	servers, client time.Duration // CPU time
	// resident and anonymous are the servers' bytes of memory at the end.
	resident, anonymous int64
}

// observe measures a step, and profiles Muster if that is enabled. The suffix names the profiles.
func (b *bed) observe(ctx context.Context, suffix string, step func() error) (u usage, err error) {
	if b.options.Profiles != "" && b.system == report.Muster && b.plane != nil {
		var stop func() error
		name := strings.NewReplacer("/", "-", "=", "").Replace(b.name + suffix)
		if stop, err = b.plane.Profile(ctx, filepath.Join(b.options.Profiles, name)); err != nil {
			return u, err
		}
		defer func() { err = errors.Join(err, stop()) }()
	}
	begin, servers, client := time.Now(), b.used(), process.Own()
	err = step()
	u = usage{elapsed: time.Since(begin), servers: b.used() - servers, client: process.Own() - client}
	for _, pid := range b.pids {
		resident, err1 := process.Resident(pid)
		anonymous, err2 := process.Anonymous(pid)
		u.resident, u.anonymous, err = u.resident+resident, u.anonymous+anonymous, errors.Join(err, err1, err2)
	}
	return u, err
}

// used is the CPU time of all servers.
func (b *bed) used() (sum time.Duration) {
	for _, pid := range b.pids {
		sum += process.Used(pid)
	}
	return sum
}

// quiesce waits until the servers have finished the work that a case's setup caused.
func (b *bed) quiesce(ctx context.Context) error {
	const interval, attempts = 500 * time.Millisecond, 60
	for range attempts {
		before := b.used()
		if err := load.Pause(ctx, interval); err != nil || b.used()-before < interval/4 {
			return err
		}
	}
	b.progress("the server is still busy; measuring anyway")
	return nil
}

func (u usage) memory() []Figure {
	return []Figure{{"/rss", "MiB", float64(u.resident) / (1 << 20)}, {"/anonymous", "MiB", float64(u.anonymous) / (1 << 20)}}
}

// percent returns CPU time as a share of one core.
func (u usage) percent(cpu time.Duration) float64 { return 100 * cpu.Seconds() / u.elapsed.Seconds() }

func microsEach(d time.Duration, count int) float64 {
	return float64(d.Microseconds()) / float64(count)
}

// generate calls op in a closed loop, and returns the rate, latency and CPU time of the calls.
func (b *bed) generate(ctx context.Context, callers int, op func(ctx context.Context, caller, n int) error) ([]Figure, error) {
	if err := b.quiesce(ctx); err != nil {
		return nil, err
	}
	var o load.Outcome
	var servers, client time.Duration
	_, err := b.observe(ctx, "", func() (err error) {
		o, err = load.Generator{
			Callers: callers, Warmup: b.options.Warmup, Duration: b.options.Duration,
			Begins: func() { servers, client = b.used(), process.Own() },
			Ends:   func() { servers, client = b.used()-servers, process.Own()-client },
		}.Run(ctx, op)
		return err
	})
	if err == nil && len(o.Latencies) == 0 {
		err = fmt.Errorf("no request finished within %v; set a longer -duration", b.options.Duration)
	}
	return []Figure{
		{"", "requests/s", o.PerSecond},
		{"/cpu", "µs", microsEach(servers, len(o.Latencies))},
		{"/p99", "ms", report.Quantile(o.Latencies, 0.99)},
		{"/generator-cpu", "µs", microsEach(client, len(o.Latencies))},
	}, err
}

// startup reports the time from an empty data directory to a working cluster.
func startup(_ context.Context, b *bed) ([]Figure, error) {
	return []Figure{{"", "s", b.startup.Seconds()}}, nil
}

// idle measures a cluster without requests.
func idle(ctx context.Context, b *bed) ([]Figure, error) { return b.idleFor(ctx, b.options.Idle) }

func (b *bed) idleFor(ctx context.Context, period time.Duration) ([]Figure, error) {
	if err := load.Pause(ctx, b.options.Settle); err != nil {
		return nil, err
	}
	u, err := b.observe(ctx, "", func() error { return load.Pause(ctx, period) })
	return append(u.memory(), Figure{"/cpu", "% of a core", u.percent(u.servers)}), err
}
