package host

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/grpccall"
	"github.com/musterhq/muster/cmd/muster/internal/host/diagnose/health"
	"github.com/musterhq/muster/internal/text/columns"
)

func newHealth() *cobra.Command {
	var dataDir, host string
	var timeout time.Duration
	var output cmdline.OutputFlag
	c := &cobra.Command{
		Use:   "health",
		Short: "Check the health of the components on this machine",
		Long: `Check the server, node, scheduler and controller manager that have a data directory on
this machine. Use --data-dir to check only one of them.

The command is suitable as a supervisor's health check. It exits with status 0 if all
components are healthy, and 1 if a check fails or times out. Warnings, such as a nearly
full disk or an expiring certificate, do not affect the status, because a restart
would not fix them.

A server is healthy when it has a leader. A standby scheduler or controller manager is
healthy too. A node is healthy when it can reach a server, is registered and ready,
and has a responding containerd, a configured network, a service proxy that routes to
the API, working cluster DNS, and free disk space.`,
		Example: `  # Check all components on this machine
  sudo muster health

  # Check only the node, or only a standalone scheduler
  muster health --data-dir /var/lib/muster/agent
  muster health --data-dir /var/lib/muster/scheduler

  muster health -o json`,
		Args: cmdline.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			ctx, cancel := context.WithTimeout(c.Context(), timeout)
			defer cancel()
			reports, err := health.Ask(ctx, dataDir, host)
			if err != nil {
				return fmt.Errorf("health: %w", err)
			}
			for _, r := range reports {
				for i := range r.Checks {
					r.Checks[i].Detail = grpccall.Simplify(r.Checks[i].Detail)
				}
			}
			if err := output.Print(c.OutOrStdout(), reports, func(out io.Writer) error { return printHealth(out, reports) }); err != nil {
				return err
			}
			return unhealthy(reports)
		},
	}
	c.Flags().StringVar(&dataDir, "data-dir", "/var/lib/muster", "data directory of the component to check, or the parent directory of all")
	c.Flags().StringVar(&host, "host", "", "`ADDRESS` at which to reach the component (default: 127.0.0.1, or the node's IP for a node)")
	c.Flags().DurationVar(&timeout, "timeout", 3*time.Second, "how long to wait for a response")
	output.Add(c)
	return c
}

// unhealthy returns an error that lists the failed checks, or nil.
func unhealthy(reports []health.Report) error {
	var failed []string
	for _, r := range reports {
		for _, c := range r.Failed() {
			failed = append(failed, fmt.Sprintf("%s (%s %s)", c.Name, r.Part, r.Name))
		}
	}
	if len(failed) == 0 {
		return nil
	}
	return fmt.Errorf("health checks failed: %s", strings.Join(failed, ", "))
}

// printHealth prints just "serving" for a single healthy component other than a node, as scripts expect.
// Otherwise it lists the checks.
func printHealth(out io.Writer, reports []health.Report) error {
	fine := !slices.ContainsFunc(reports[0].Checks, func(c health.Check) bool { return c.Status != health.OK })
	if len(reports) == 1 && reports[0].Part != "node" && fine {
		_, err := fmt.Fprintln(out, "serving")
		return err
	}
	w := columns.NewWriter(out)
	_, _ = fmt.Fprintln(w, "COMPONENT\tNAME\tCHECK\tSTATUS\tDETAIL")
	for _, r := range reports {
		for _, c := range r.Checks {
			_, _ = fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\n", r.Part, r.Name, c.Name, c.Status, c.Detail)
		}
	}
	return w.Flush()
}
