// Command qualify runs the test suites and benchmarks that the checked-out commit has not passed yet. See RELEASING.md.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"regexp"
	"slices"
	"syscall"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/integration/qualify"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	if err := run(ctx); err != nil {
		fmt.Fprintln(os.Stderr, "qualify:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context) error {
	var only, skip regexp.Regexp
	flag.TextVar(&only, "run", regexp.MustCompile(""), "select the suites whose names match this regular `expression`")
	flag.TextVar(&skip, "skip", regexp.MustCompile("^$"), "omit the suites whose names match this regular `expression`")
	set := flag.String("set", "", "select the suites of the `set` with this name in integration/suites.yaml, such as release")
	keep := flag.Bool("keep", false, "do not repeat suites that have passed on any commit since the latest release, except ci and conformance")
	status := flag.Bool("status", false, "print the record, and run nothing")
	publish := flag.Bool("publish", false, "write the record into the manual's tables, and run nothing")
	flag.Parse()
	if flag.NArg() > 0 {
		return fmt.Errorf("unexpected argument %q; select suites with -run", flag.Arg(0))
	}
	checkout := qualify.Checkout(harness.Root())
	suites, err := checkout.Suites()
	if err != nil {
		return err
	}
	suites = slices.DeleteFunc(suites, func(s qualify.Suite) bool {
		inSet := *set == "" || slices.Contains(s.Sets, *set)
		return !inSet || !only.MatchString(s.Name) || skip.MatchString(s.Name)
	})
	keepAfter := ""
	if *keep {
		keepAfter = harness.LatestRelease().Commit
	}
	switch {
	case *publish:
		return checkout.Publish()
	case len(suites) == 0:
		return errors.New("-set, -run and -skip select no suite; make qualify ARGS=-status lists all suites")
	case *status:
	case os.Geteuid() != 0:
		return errors.New("the suites start clusters, which needs root; run the command with sudo")
	default:
		if err := checkout.Run(ctx, suites, keepAfter, os.Stdout); err != nil {
			return err
		}
	}
	return checkout.Status(ctx, suites, keepAfter, os.Stdout)
}
