package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/client/top"
)

// topSteps is the least number of steps in output that has no charts.
const topSteps = 60

type topFlags struct {
	access            cmdline.AccessFlags
	output            cmdline.OutputFlag
	since, until      cmdline.Time
	namespace, sortBy string
	allNamespaces     bool
	width             int
}

func newTop() *cobra.Command {
	var flags topFlags
	c := &cobra.Command{
		Use:   "top [TYPE[/NAME]]",
		Short: "Show the history of CPU, memory and traffic",
		Long: `Show the metrics history in the terminal. With a TYPE, muster top lists the objects
with their latest value, their peak and a sparkline. With TYPE/NAME, it draws charts
of one object. Objects that no longer exist are included. A blank is a period without
data, and a dashed line is a limit.

The types are workloads (the default), deployments, statefulsets, daemonsets,
cronjobs, jobs, pods, nodes and pvcs. For traffic through the ingress proxies, the
types are routes, ingresses, httproutes, grpcroutes and services. kubectl's short
names work too.

If the output is not a terminal, muster top prints plain tables, unless you set
--width. Set NO_COLOR to disable colors. For other metrics, use muster query.`,
		Example: `  muster top --since 6h
  muster top pods --all-namespaces --sort-by memory
  muster top deploy/web -n shop --since 2d

  # Look at last night
  muster top node/first --since "2026-01-31 02:00" --until "2026-01-31 04:00"`,
		Args:              cmdline.MaxArgs(2),
		ValidArgsFunction: once(cobra.FixedCompletions(top.Types(), cobra.ShellCompDirectiveNoFileComp)),
		RunE:              flags.run,
	}
	flags.access.Add(c)
	flags.output.Add(c)
	cmdline.AddNamespaceFlag(c, &flags.namespace)
	c.Flags().Var(&flags.since, "since", "show the history from this `TIME` on: "+cmdline.TimeFormats+" (default: one hour before --until)")
	c.Flags().Var(&flags.until, "until", "show the history up to this `TIME`: "+cmdline.TimeFormats+" (default: now)")
	c.Flags().BoolVarP(&flags.allNamespaces, "all-namespaces", "A", false, "list the objects of all namespaces that you can read")
	c.Flags().StringVar(&flags.sortBy, "sort-by", "", "sort a list by name, or by the total of a `COLUMN` over the period, such as memory or restarts (default: the first metric)")
	c.Flags().IntVar(&flags.width, "width", 0, "draw charts and sparklines for a screen with this many `COLUMNS` (default: the terminal's width)")
	return c
}

func (f *topFlags) run(c *cobra.Command, args []string) error {
	request, err := f.request(args, time.Now())
	if err != nil {
		return cmdline.UsageError(err)
	}
	client, namespace, err := connectMetrics(c.Context(), &f.access)
	if err != nil {
		return err
	}
	defer client.HTTP.CloseIdleConnections()
	if !f.allNamespaces {
		request.Namespace = cmp.Or(f.namespace, namespace)
	}
	screen, steps := metricsScreen(c.OutOrStdout(), f.width), topSteps
	if request.Named() && screen.Width > 0 && f.output.IsTable() {
		steps = screen.ChartColumns()
	}
	report, err := client.Read(c.Context(), request, steps)
	if err != nil {
		return err
	}
	defer func() { // below the charts, which can be taller than the terminal
		for _, warning := range report.Warnings {
			_, _ = fmt.Fprintln(c.ErrOrStderr(), "Warning:", warning)
		}
	}()
	if len(report.Objects) == 0 && request.Named() {
		return errors.New(request.NoData())
	}
	return f.output.Print(c.OutOrStdout(), report, func(out io.Writer) error {
		if len(report.Objects) == 0 {
			_, _ = fmt.Fprintln(c.ErrOrStderr(), sentence(request.NoData()))
			return nil
		}
		return screen.Print(out, request, report)
	})
}

// request checks the command line. The namespace comes later, from the kubeconfig.
func (f *topFlags) request(args []string, now time.Time) (top.Request, error) {
	r, err := top.Parse(args)
	r.Since, r.Until, r.Now, r.SortBy = f.since.At(now), f.until.At(now), now, f.sortBy
	if r.Until.IsZero() || r.Until.After(now) {
		r.Until = now
	}
	if f.since.String() == "" {
		r.Since = r.Until.Add(-time.Hour)
	}
	switch {
	case err != nil:
	case r.Until.Sub(r.Since) < time.Minute:
		err = fmt.Errorf("--since %s: must be at least one minute before --until, which defaults to now", &f.since)
	case r.Until.Sub(r.Since) > top.MaxPeriod:
		err = fmt.Errorf("--since %s: the period must be at most %d days", &f.since, top.MaxPeriod/(24*time.Hour))
	case f.allNamespaces && r.Named():
		err = errors.New("--all-namespaces applies only to lists: select the object's namespace with --namespace")
	case f.width != 0 && f.width < top.MinWidth:
		err = fmt.Errorf("--width %d: must be at least %d", f.width, top.MinWidth)
	case f.sortBy != "":
		err = cmdline.OneOf("sort-by", f.sortBy, r.SortKeys()...)
	}
	return r, err
}

// connectMetrics returns a client for the metrics history, and the kubeconfig's namespace.
func connectMetrics(ctx context.Context, flags *cmdline.AccessFlags) (top.Client, string, error) {
	access, err := flags.Load()
	if err != nil {
		return top.Client{}, "", err
	}
	if err := access.CheckDates(); err != nil {
		return top.Client{}, "", err
	}
	flags.Follow(access)
	client, err := access.HTTPClient(ctx)
	return top.Client{HTTP: client, Server: access.Server}, access.Namespace, err
}

func metricsScreen(out io.Writer, width int) top.Screen {
	screen := top.Screen{Width: width, Location: time.Local}
	if cmdline.IsTerminal(out) {
		screen.Width = cmp.Or(width, cmdline.TerminalWidth(out), 80)
		screen.Color = os.Getenv("NO_COLOR") == "" && cmp.Or(os.Getenv("TERM"), "dumb") != "dumb"
	}
	return screen
}
