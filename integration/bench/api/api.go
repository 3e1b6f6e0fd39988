// Package api benchmarks control planes through their APIs. The systems run in turn, with one load generator.
package api

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"os"
	"slices"
	"time"

	"github.com/musterhq/muster/integration/bench/report"
)

// Options of a run.
type Options struct {
	// Muster is the absolute path of the binary.
	Muster string
	// Baselines are other Muster binaries, by their names in the results.
	Baselines map[string]string
	// Logs is the directory for the servers' logs, and Profiles the optional directory for Muster's profiles.
	Logs, Profiles string
	// Rounds is how often each case is measured.
	Rounds int
	// Warmup is the time under load before a measurement, and Duration the time of the measurement.
	Warmup, Duration time.Duration
	// Settle and Idle are the same for a server without load.
	Settle, Idle time.Duration
	// Churn is the time for which pods are created and deleted on simulated agents, at ChurnRate pods a second.
	Churn     time.Duration
	ChurnRate int
	// Progress receives a line for each step.
	Progress io.Writer
}

// resolve returns the system and the options for a name in the results.
func (o Options) resolve(name string) (string, Options) {
	binary, ok := o.Baselines[name]
	if !ok {
		return name, o
	}
	o.Muster = binary
	o.Profiles = ""
	return report.Muster, o
}

// Case is one measurement. Consecutive cases with the same shape share a cluster.
type Case struct {
	Name string
	// Peers are the systems besides Muster that support the case.
	Peers []string

	shape shape
	// alone gives the case a dedicated cluster, and once limits it to one round.
	alone, once bool
	measure     measure
}

type measure func(ctx context.Context, b *bed) ([]Figure, error)

// Figure is one number of a case.
type Figure struct {
	// Suffix to the case's name.
	Suffix string
	Unit   string
	Value  float64
}

// Run measures the cases for the systems of results, and adds the figures to results.
func Run(ctx context.Context, cases []Case, o Options, results *report.Comparison) error {
	begin := time.Now()
	for round := range o.Rounds {
		for group := range together(cases) {
			for i := range results.Systems {
				name := results.Systems[(i+round)%len(results.Systems)] // Each round starts with another system.
				system, options := o.resolve(name)
				supported := slices.DeleteFunc(slices.Clone(group), func(c Case) bool {
					return (c.once && round > 0) || (system != report.Muster && !slices.Contains(c.Peers, system))
				})
				if len(supported) == 0 {
					continue
				}
				b := &bed{system: system, shape: group[0].shape, options: options, progress: func(step string) {
					fmt.Fprintf(o.Progress, "%4.0f s  round %d of %d  %-10s  %s\n", time.Since(begin).Seconds(), round+1, o.Rounds, name, step)
				}}
				if err := b.run(ctx, name, supported, results); err != nil {
					return fmt.Errorf("%s: %w", name, err)
				}
			}
		}
	}
	return nil
}

// together yields the cases that share a cluster.
func together(cases []Case) iter.Seq[[]Case] {
	return func(yield func([]Case) bool) {
		for len(cases) > 0 {
			n := 1
			for n < len(cases) && !cases[0].alone && !cases[n].alone && cases[n].shape == cases[0].shape {
				n++
			}
			if !yield(cases[:n]) {
				return
			}
			cases = cases[n:]
		}
	}
}

// clusterTimeout ends the cases of a cluster that hangs.
const clusterTimeout = 30 * time.Minute

// run starts the cluster, measures the cases and removes the cluster.
func (b *bed) run(ctx context.Context, name string, cases []Case, results *report.Comparison) (err error) {
	ctx, cancel := context.WithTimeout(ctx, clusterTimeout)
	defer cancel()
	dir, err := os.MkdirTemp("", "bench-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, b.stop(), os.RemoveAll(dir)) }()
	if err := b.start(ctx, dir); err != nil {
		return err
	}
	for _, c := range cases {
		b.name = c.Name
		figures, err := c.measure(ctx, b)
		if err != nil {
			return fmt.Errorf("%s: %w", c.Name, err)
		}
		b.progress(fmt.Sprintf("%s%s: %s %s", c.Name, figures[0].Suffix, report.Number(figures[0].Value), figures[0].Unit))
		for _, f := range figures {
			results.Add(name, c.Name+f.Suffix, f.Unit, f.Value, goals[c.Name+f.Suffix])
		}
	}
	return nil
}
