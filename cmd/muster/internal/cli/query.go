package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/client/top"
)

const noSeries = "No series match. Check the metric's name, its labels, the time, and that you can read the namespace's metrics."

type queryFlags struct {
	access        cmdline.AccessFlags
	output        cmdline.OutputFlag
	since, until  cmdline.Time
	step          cmdline.Duration
	namespace     string
	allNamespaces bool
	width         int
}

func newQuery() *cobra.Command {
	var f queryFlags
	c := &cobra.Command{
		Use:        "query EXPRESSION",
		SuggestFor: []string{"promql", "prometheus"},
		Short:      "Query the metrics history with PromQL",
		Long: `Evaluate a PromQL expression, and print a table with a column for each label. The query
sees all series that you can read, unless you set --namespace.

In a terminal or with --width, the table omits the labels that all series share, and
--since shows each series' minimum, maximum, last value and a sparkline. Otherwise, the
table has every sample without rounding. JSON and YAML have the format of the Prometheus
HTTP API.

If a node is down, the command prints a warning and the result of the other nodes.`,
		Example: `  muster query 'topk(5, muster_workload_memory_working_set_bytes)'
  muster query 'sum by (code) (rate(muster_ingress_requests_total[5m]))' -n shop --since 6h
  muster query node_load1 --until "2026-01-31 02:00" -o json

  # List the metrics of a namespace
  muster query 'count by (__name__) ({namespace="shop"})'`,
		Args:              cmdline.MinArgs(1),
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE:              f.run,
	}
	f.access.Add(c)
	f.output.Add(c)
	cmdline.AddNamespaceFlag(c, &f.namespace)
	flags := c.Flags()
	flags.Lookup("namespace").Usage = "query only the series of this `NAMESPACE` (default: all series that you can read)"
	flags.BoolVarP(&f.allNamespaces, "all-namespaces", "A", false, "query all series that you can read, which is the default")
	flags.Var(&f.since, "since", "run a range query from this `TIME` on: "+cmdline.TimeFormats)
	flags.Var(&f.until, "until", "evaluate the query at this `TIME`, or up to it with --since: "+cmdline.TimeFormats+" (default: now)")
	flags.Var(&f.step, "step", "`DURATION` between the values of a range query (default: about a 60th of the period, and at least 15s)")
	flags.IntVar(&f.width, "width", 0, "draw sparklines for a screen with this many `COLUMNS` (default: the terminal's width)")
	return c
}

func (f *queryFlags) run(c *cobra.Command, args []string) error {
	if err := f.check(c, args); err != nil {
		return cmdline.UsageError(err)
	}
	query, err := f.query(args[0], time.Now())
	if err != nil {
		return cmdline.UsageError(err)
	}
	client, _, err := connectMetrics(c.Context(), &f.access)
	if err != nil {
		return err
	}
	defer client.HTTP.CloseIdleConnections()
	result, err := client.Evaluate(c.Context(), query)
	if err != nil {
		return err
	}
	err = f.output.Print(c.OutOrStdout(), result, func(out io.Writer) error {
		if result.Empty() {
			_, _ = fmt.Fprintln(c.ErrOrStderr(), noSeries)
			return nil
		}
		return metricsScreen(out, f.width).PrintResult(out, query, result)
	})
	for _, warning := range result.Warnings {
		_, _ = fmt.Fprintln(c.ErrOrStderr(), "Warning:", warning)
	}
	for _, info := range result.Infos {
		_, _ = fmt.Fprintln(c.ErrOrStderr(), info)
	}
	return err
}

func (f *queryFlags) check(c *cobra.Command, args []string) error {
	hasStep := c.Flags().Changed("step")
	switch {
	case len(args) > 1 || strings.TrimSpace(args[0]) == "":
		return errors.New("give one expression in single quotes, such as 'sum by (node) (node_load1)'")
	case f.allNamespaces && f.namespace != "":
		return errors.New("use either --namespace or --all-namespaces")
	case hasStep && f.since.String() == "":
		return errors.New("--step needs --since")
	case hasStep && (f.step == 0 || time.Duration(f.step)%time.Second != 0):
		return fmt.Errorf("--step %s: must be one or more whole seconds", &f.step)
	case f.width != 0 && f.width < top.MinWidth:
		return fmt.Errorf("--width %d: must be at least %d", f.width, top.MinWidth)
	}
	return nil
}

func (f *queryFlags) query(text string, now time.Time) (top.Query, error) {
	q := top.Query{Text: text, Namespace: f.namespace, Until: f.until.At(now)}
	if f.since.String() == "" {
		return q, nil
	}
	if q.Until.IsZero() || q.Until.After(now) {
		q.Until = now
	}
	q.Until = q.Until.Truncate(time.Second)
	q.Since = f.since.At(now).Truncate(time.Second)
	if !q.Since.Before(q.Until) {
		return q, fmt.Errorf("--since %s: must be before --until, which defaults to now", &f.since)
	}
	q.Step = cmp.Or(time.Duration(f.step), top.RoundStep(q.Until.Sub(q.Since), topSteps))
	return q, nil
}
