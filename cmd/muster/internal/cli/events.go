package cli

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/client/history"
	historyv1 "github.com/musterhq/muster/proto/muster/history/v1"
)

type eventsFlags struct {
	historyQuery
	warnings bool
}

func newEvents() *cobra.Command {
	var f eventsFlags
	c := &cobra.Command{
		Use:   "events [KIND | KIND/NAME]",
		Short: "Show events, including those that have expired from the API",
		Long: `Show events, oldest first. kubectl shows events for one hour; this command shows them
for as long as the servers keep their history, also for deleted objects.

The events of a Deployment, StatefulSet, DaemonSet, CronJob or Job include those of
its pods. You need permission to list events.`,
		Example: `  muster events -n shop --since 2d --warnings
  muster events deploy/web -n shop`,
		Args: cmdline.MaxArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			return f.run(c, args, func(client history.Client, t historyTarget) error {
				if len(args) > 0 && t.object.Kind == "" {
					return cmdline.UsageError(fmt.Errorf("muster events needs a kind that the cluster serves, got %q", args[0]))
				}
				return f.show(c, client, t)
			})
		},
	}
	f.add(c, "events", 200)
	c.Flags().BoolVar(&f.warnings, "warnings", false, "show only events of the type Warning")
	return c
}

func (f *eventsFlags) show(c *cobra.Command, client history.Client, t historyTarget) error {
	query := &historyv1.ListEventsRequest{Namespace: t.namespace, Kind: t.object.Kind, Name: t.object.Name, Since: timestampOf(&f.since), Until: timestampOf(&f.until)}
	if t.object.IsWorkload() {
		query.Kind, query.Name, query.WorkloadKind, query.Workload = "", "", t.object.Kind, t.object.Name
	}
	if f.warnings {
		query.Type = corev1.EventTypeWarning
	}
	events, err := client.Events(c.Context(), query, f.limit)
	if err != nil {
		return err
	}
	return f.output.Print(c.OutOrStdout(), events, func(out io.Writer) error {
		if len(events.GetEvents()) == 0 {
			_, err := fmt.Fprintf(c.ErrOrStderr(), "No events found%s.\n", inNamespace(t.namespace))
			return err
		}
		return history.PrintEvents(out, events.GetEvents(), t.namespace == "")
	})
}
