// Command bench measures the control planes of Muster, Kubernetes and Nomad in turn, in a network namespace
// with no route to the outside.
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"os/signal"
	"path/filepath"
	"regexp"
	"runtime/debug"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/musterhq/muster/integration/bench/api"
	"github.com/musterhq/muster/integration/bench/controlplane"
	"github.com/musterhq/muster/integration/bench/process"
	"github.com/musterhq/muster/integration/bench/report"
	"github.com/musterhq/muster/integration/framework/harness"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx); err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context) error {
	o := api.Options{Progress: os.Stderr, Baselines: map[string]string{}}
	suite := flag.String("suite", "comparison", "`suite` of cases to measure: comparison, api, growth or overload")
	pattern := flag.String("run", "", "measure only the cases that match this regular `expression`, such as 'create|list'")
	systems := flag.String("systems", "muster,kubernetes,nomad", "comma-separated `list` of the systems to measure")
	out := flag.String("out", filepath.Join(harness.Root(), "build", "bench"), "`directory` for the JSON file, the chart and the servers' logs")
	flag.StringVar(&o.Muster, "muster", harness.Muster(), "`path` of the muster binary to measure")
	flag.Func("baseline", "`NAME=PATH` of another muster binary to measure in the same run; repeatable", func(value string) (err error) {
		name, path, ok := strings.Cut(value, "=")
		if !ok || slices.Contains([]string{"", report.Muster, report.Kubernetes, report.Nomad}, name) {
			return errors.New("use a new name and a path, such as before=/tmp/muster")
		}
		o.Baselines[name], err = filepath.Abs(path)
		return err
	})
	flag.StringVar(&o.Profiles, "profile", "", "`directory` for Muster's CPU and heap profiles; needs the binary that make bench PROFILE=DIR builds")
	flag.IntVar(&o.Rounds, "rounds", 3, "number of rounds per case; the median is reported")
	flag.DurationVar(&o.Duration, "duration", 4*time.Second, "time to measure a request rate")
	flag.DurationVar(&o.Warmup, "warmup", time.Second, "time to send requests before measuring their rate")
	flag.DurationVar(&o.Idle, "idle", 15*time.Second, "time to measure an idle server")
	flag.DurationVar(&o.Settle, "settle", 10*time.Second, "time to wait before measuring an idle server")
	flag.DurationVar(&o.Churn, "churn", 30*time.Second, "time to create and delete pods on simulated agents")
	flag.IntVar(&o.ChurnRate, "churn-rate", 50, "`pods` to create and delete per second on simulated agents")
	flag.Parse()
	if flag.NArg() > 0 {
		return fmt.Errorf("unexpected argument %q; select cases with -run", flag.Arg(0))
	}
	if min(o.Rounds, o.ChurnRate) < 1 || min(o.Duration, o.Idle, o.Churn) < time.Second {
		return errors.New("-rounds and -churn-rate must be at least 1, and -duration, -idle and -churn at least 1s")
	}
	cases, err := selectCases(*suite, *pattern)
	if err != nil {
		return err
	}
	if o.Muster, err = filepath.Abs(o.Muster); err != nil {
		return err
	}
	results := &report.Comparison{Machine: report.Machine(), Versions: map[string]string{}}
	if err := prepare(ctx, results, strings.Split(*systems, ","), cases, o); err != nil {
		return err
	}
	o.Logs = filepath.Join(*out, *suite+"-logs")
	if err := errors.Join(os.RemoveAll(o.Logs), os.MkdirAll(o.Logs, 0o755)); err != nil {
		return err
	}
	// The generator shares the CPUs with the servers, so it trades memory for CPU time.
	debug.SetGCPercent(800)
	debug.SetMemoryLimit(6 << 30)
	if err := api.Run(ctx, cases, o, results); err != nil {
		return errors.Join(err, results.Print(os.Stdout))
	}
	return write(results, *out, *suite)
}

func selectCases(suite, pattern string) (cases []api.Case, err error) {
	expression, err := regexp.Compile(pattern)
	if err != nil {
		return nil, fmt.Errorf("-run: %w", err)
	}
	var names []string
	for _, c := range api.Suites()[suite] {
		names = append(names, c.Name)
		if expression.MatchString(c.Name) {
			cases = append(cases, c)
		}
	}
	if names == nil {
		return nil, fmt.Errorf("unknown -suite %q; use comparison, api, growth or overload", suite)
	}
	if cases == nil {
		return nil, fmt.Errorf("-run %q matches none of these cases: %s", pattern, strings.Join(names, ", "))
	}
	return cases, nil
}

// prepare installs the systems that support one of the cases, isolates the process, and records the systems
// and their versions in results.
func prepare(ctx context.Context, results *report.Comparison, systems []string, cases []api.Case, o api.Options) error {
	peers := map[string]controlplane.Peer{report.Kubernetes: controlplane.Kubernetes, report.Nomad: controlplane.Nomad}
	programs := map[string]string{} // paths by name
	for _, system := range systems {
		if peer, ok := peers[system]; ok {
			if !slices.ContainsFunc(cases, func(c api.Case) bool { return slices.Contains(c.Peers, system) }) {
				continue
			}
			if err := peer.Install(); err != nil {
				return fmt.Errorf("%w\nTo measure only Muster, use -systems muster", err)
			}
			for _, program := range peer.Programs() {
				programs[filepath.Base(program)] = program
			}
		} else if system == report.Muster {
			programs[system] = o.Muster
		} else {
			return fmt.Errorf("unknown system %q in -systems; use muster, kubernetes or nomad", system)
		}
		results.Systems = append(results.Systems, system)
	}
	if results.Systems == nil {
		return errors.New("none of the systems in -systems supports the selected cases")
	}
	maps.Copy(programs, o.Baselines)
	results.Systems = append(results.Systems, slices.Sorted(maps.Keys(o.Baselines))...)
	// The data must be on a disk, and /tmp may be in memory.
	if err := errors.Join(os.Setenv("TMPDIR", cmp.Or(os.Getenv("TMPDIR"), "/var/tmp")), harness.Isolate()); err != nil {
		return err
	}
	fmt.Println(results.Machine)
	for _, name := range slices.Sorted(maps.Keys(programs)) {
		program := programs[name]
		if err := process.Evict(program); err != nil {
			return err
		}
		out, err := harness.Output(ctx, program, "--version")
		if err != nil {
			return err
		}
		version, _, _ := strings.Cut(out, "\n")
		results.Versions[name] = version
		fmt.Printf("%-24s %s\n", name, version)
	}
	return nil
}

func write(results *report.Comparison, dir, suite string) error {
	fmt.Println("\nValues are medians. CPU time and memory are totals of all server processes. A ratio above 1 favours Muster.")
	err := errors.Join(results.Print(os.Stdout), report.Save(dir, suite, results))
	if chart := results.Chart(); chart != nil {
		err = errors.Join(err, os.WriteFile(filepath.Join(dir, suite+".svg"), chart, 0o644))
	}
	fmt.Printf("The results are in %s.*\n", filepath.Join(dir, suite))
	return err
}
