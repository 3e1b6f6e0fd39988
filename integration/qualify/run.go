package qualify

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"text/tabwriter"
	"time"

	"github.com/musterhq/muster/integration/bench/report"
)

const (
	logDir = "build/qualify"
	// cleanupTime is how long an interrupted suite may take to remove its clusters.
	cleanupTime = 3 * time.Minute
)

// Run runs each suite that has not passed on the checked-out commit, also after another suite has failed. If keepAfter
// names a release, a pass on any later commit counts too, except for CI and conformance. An interrupted suite leaves the
// record unchanged.
func (c Checkout) Run(ctx context.Context, suites []Suite, keepAfter string, progress io.Writer) error {
	kept, err := c.commitsAfter(ctx, keepAfter)
	if err != nil {
		return err
	}
	for i, s := range suites {
		commit, err := c.candidate(ctx)
		if err != nil {
			return err
		}
		last, err := c.load(s.Name)
		if err != nil {
			return err
		}
		if last.stands(s, commit, kept) {
			continue
		}
		fmt.Fprintf(progress, "%s [%d/%d] %s (log: %s/%s.log)\n", time.Now().Format(time.TimeOnly), i+1, len(suites), s.Command, logDir, s.Name)
		r, err := c.run(ctx, s, commit)
		if err != nil {
			return fmt.Errorf("the result of %s was not recorded: %w", s.Name, err)
		}
		fmt.Fprintf(progress, "         %s after %d s: %v\n", cmp.Or(r.Error, "ok"), r.Seconds, r)
		if err := c.save(s.Name, r); err != nil {
			return err
		}
	}
	return nil
}

func (r *Result) stands(s Suite, commit string, kept []string) bool {
	if r == nil || r.Error != "" || r.Command != s.Command {
		return false
	}
	return r.Commit == commit || (!s.coversEveryChange() && slices.Contains(kept, r.Commit))
}

// run returns an error only if the run says nothing about the commit.
func (c Checkout) run(ctx context.Context, s Suite, commit string) (*Result, error) {
	if err := os.MkdirAll(c.path(logDir), 0o755); err != nil {
		return nil, err
	}
	log, err := os.Create(c.path(logDir, s.Name+".log"))
	if err != nil {
		return nil, err
	}
	defer log.Close()
	if err := s.report.remove(c); err != nil {
		return nil, err
	}
	began := time.Now()
	failure := c.execute(ctx, s.Command, log)
	if ctx.Err() != nil {
		return nil, errors.New("the run was interrupted; run the same command again to continue")
	}
	// A failed fuzz target saves its input among the sources.
	if now, err := c.candidate(ctx); now != commit && failure == nil {
		return nil, errors.Join(errors.New("the sources changed during the run"), err)
	}
	r := &Result{Command: s.Command, Commit: commit, Machine: report.Machine(), Seconds: int(time.Since(began).Seconds()), Failed: Cases{}, Skipped: Cases{}}
	if failure != nil {
		r.Error = failure.Error()
	}
	switch err := s.report.read(c, log.Name(), r); {
	case failure != nil:
	case err != nil:
		r.Error = err.Error()
	case len(r.Failed) > 0:
		r.Error = "tests failed"
	case r.Passed == 0 && r.Figures == nil:
		r.Error = "the suite reported no results"
	}
	output, err := os.ReadFile(log.Name())
	if err != nil {
		return nil, err
	}
	r.Stages = stagesIn(string(output))
	r.redact(c.privateNames(ctx))
	return r, nil
}

func (c Checkout) execute(ctx context.Context, command string, log io.Writer) error {
	cmd := exec.CommandContext(ctx, "bash", "-c", command)
	cmd.Dir, cmd.Stdout, cmd.Stderr = string(c), log, log
	// These variables would select a part of a suite, or make it test an older build. -count=1 keeps Go from reusing results.
	cmd.Env = append(os.Environ(), "MAKEFLAGS=", "GOFLAGS=-count=1", "MUSTER_BUILD=release", "ARGS=", "ONLY=", "FOCUS=", "SUITE=", "ARCH=", "PLATFORMS=", "DURATION=",
		"SEED=", "SEEDS=", "EXCEPT=", "PROFILE=")
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGTERM}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGTERM) }
	cmd.WaitDelay = cleanupTime
	return cmd.Run()
}

// Status prints the record of the suites, and returns an error if Run would run any of them.
func (c Checkout) Status(ctx context.Context, suites []Suite, keepAfter string, out io.Writer) error {
	kept, err := c.commitsAfter(ctx, keepAfter)
	if err != nil {
		return err
	}
	commit, err := c.candidate(ctx)
	if err != nil {
		return err
	}
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "SUITE\tSTATE\tCOMMIT\tTIME\tRESULT")
	var open []string
	for _, s := range suites {
		r, err := c.load(s.Name)
		if err != nil {
			return err
		}
		if !r.stands(s, commit, kept) {
			open = append(open, s.Name)
		}
		state := "passed"
		switch {
		case r == nil || r.Command != s.Command:
			fmt.Fprintf(table, "%s\tnot run\t-\t-\t-\n", s.Name)
			continue
		case r.Error != "":
			state = "FAILED"
		case keepAfter != "" && !slices.Contains(kept, r.Commit):
			state = "previous release"
		case r.Commit != commit:
			state = "passed earlier"
		}
		fmt.Fprintf(table, "%s\t%s\t%.8s\t%v\t%v\n", s.Name, state, r.Commit, time.Duration(r.Seconds)*time.Second, r)
	}
	if err := table.Flush(); err != nil || open == nil {
		return err
	}
	return fmt.Errorf("%d of %d suites have not passed on %.8s: %s", len(open), len(suites), commit, strings.Join(open, ", "))
}
