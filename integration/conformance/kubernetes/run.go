package conformance

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// Options are what a run of the suite needs.
type Options struct {
	// Suite is the path of Kubernetes' e2e.test, Kubectl of a kubectl of its version, and
	// Ginkgo of the program that runs several specs at once.
	Suite, Kubectl, Ginkgo, Kubeconfig string
	// Procs is how many specs run at once; those that are marked Serial run alone.
	Procs int
	// Dir is where the run writes report.json, suite.log and summary.txt.
	Dir    string
	Choice Choice
	// Focus is what names of specs must match.
	Focus *regexp.Regexp
	// Timeout ends the run; specs that were not reached are told.
	Timeout time.Duration
	Skips   []Skip
}

// grace is how long the suite may clean up after it was told to stop.
const grace = 2 * time.Minute

// Run runs the suite and returns how its specs ended. Specs that fail
// are no error. Progress, a line for each spec, goes to the log in Dir.
func Run(ctx context.Context, o Options) ([]Spec, error) {
	for _, path := range []*string{&o.Suite, &o.Kubectl, &o.Ginkgo, &o.Kubeconfig, &o.Dir} {
		var err error
		if *path, err = filepath.Abs(*path); err != nil { // The suite runs in its own directory.
			return nil, err
		}
	}
	if o.Choice.alone != "" {
		return o.runAloneFirst(ctx)
	}
	procs := "--procs=" + strconv.Itoa(o.Procs)
	if o.Choice.names == "" || o.Focus.String() == "" {
		return o.results(ctx, procs, "--focus="+cmp.Or(o.Choice.names, o.Focus.String()))
	}
	// Ginkgo cannot intersect two expressions, so a dry run lists the specs that match both.
	listed, err := o.results(ctx, "--dry-run", "--focus="+o.Choice.names)
	if err != nil {
		return nil, err
	}
	var both []Skip
	for _, s := range listed {
		if s.State == Passed {
			both = append(both, Skip{Part: s.Name})
		}
	}
	if len(both) == 0 {
		return listed, nil
	}
	return o.results(ctx, procs, "--focus="+Expression(both))
}

// runAloneFirst runs the spec that needs the whole machine, with its log in the directory "alone", and then the others.
func (o Options) runAloneFirst(ctx context.Context) ([]Spec, error) {
	part := o.Choice.alone
	o.Choice.alone = ""

	first := o
	first.Procs = 1
	first.Choice.names = regexp.QuoteMeta(part)
	first.Dir = filepath.Join(o.Dir, "alone")
	if err := os.MkdirAll(first.Dir, 0o755); err != nil {
		return nil, err
	}
	alone, err := Run(ctx, first)
	if err != nil {
		return nil, err
	}

	o.Skips = append(slices.Clone(o.Skips), Skip{Part: part})
	others, err := Run(ctx, o)
	if err != nil {
		return nil, err
	}
	others = slices.DeleteFunc(others, func(s Spec) bool { return strings.Contains(s.Name, part) })
	return append(alone, others...), nil
}

// results runs ginkgo with additional flags, and reads its report.
func (o Options) results(ctx context.Context, flags ...string) ([]Spec, error) {
	log, err := os.Create(filepath.Join(o.Dir, "suite.log"))
	if err != nil {
		return nil, err
	}
	defer log.Close()
	report := filepath.Join(o.Dir, "report.json")
	if err := os.RemoveAll(report); err != nil {
		return nil, err
	}
	if err := o.run(ctx, log, append(flags, o.arguments(report)...)); err != nil {
		return nil, fmt.Errorf("run the suite (log: %s): %w", log.Name(), err)
	}
	file, err := os.Open(report)
	if err != nil {
		return nil, fmt.Errorf("the suite left no report, see %s: %w", log.Name(), err)
	}
	defer file.Close()
	return Read(file, o.Choice, o.Skips, o.Focus)
}

func (o Options) run(ctx context.Context, log io.Writer, args []string) error {
	cmd := exec.CommandContext(ctx, o.Ginkgo, args...)
	cmd.Stdout, cmd.Stderr = log, log
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGINT) }
	cmd.WaitDelay = grace
	err := cmd.Run()
	if exit := (*exec.ExitError)(nil); errors.As(err, &exit) && exit.Exited() {
		return nil // that is how it says that a spec failed
	}
	return err
}

// arguments of ginkgo, and behind them those of the suite. Nodes of Muster run no system
// pods that could be waited for, and who has no cloud is the provider "skeleton".
func (o Options) arguments(report string) []string {
	args := []string{
		"--label-filter=" + o.Choice.filter, "--timeout=" + o.Timeout.String(), "--json-report=" + report, "--no-color", "-v",
	}
	if o.Choice.files != "" {
		args = append(args, "--focus-file="+o.Choice.files)
	}
	if len(o.Skips) > 0 {
		args = append(args, "--skip="+Expression(o.Skips))
	}
	return append(args, o.Suite, "--",
		"--provider=skeleton", "--kubeconfig="+o.Kubeconfig, "--kubectl-path="+o.Kubectl,
		"--minStartupPods=0", "--allowed-not-ready-nodes=0", "--num-nodes=2", "--dump-logs-on-failure=false")
}
