package cli

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/grpccall"
	alertsv1 "github.com/musterhq/muster/proto/muster/alerts/v1"
)

// noMatchHint follows a silence that is either meant for later alerts, or mistyped.
const noMatchHint = `
The silence applies to later alerts with exactly this name and these labels. An alert's
name is its cause, such as CrashLoop. Select a node with node=NAME, and a workload with
name=NAME.
`

func newAlertsSilence() *cobra.Command {
	var flags alertsFlags
	var all bool
	duration, request := cmdline.Duration(2*time.Hour), &alertsv1.AddSilenceRequest{}
	c := &cobra.Command{
		Use:   "silence [ID | NAME] [LABEL=VALUE...]",
		Short: "Stop the messages about some alerts for a time",
		Long: `Stop the messages about the alerts that match all arguments: the ID or the name from
` + "`muster alerts list`" + `, and labels such as node, kind and name. A silence also covers
alerts that begin later. An alert that still fires is sent when the silence ends.

With the role edit in a namespace, you can silence that namespace's alerts.`,
		Example: `  muster alerts silence 3f9a1c20b7e4d815 --for 1d --comment 'fixed tomorrow'
  muster alerts silence CrashLoop name=worker -n shop
  muster alerts silence node=worker1 --for 30m
  muster alerts silence --all --for 1h`,
		RunE: func(c *cobra.Command, args []string) error {
			if err := selectAlerts(request, args, all); err != nil {
				return cmdline.UsageError(err)
			}
			request.Duration = durationpb.New(time.Duration(duration))
			return flags.call(c, "add silence", grpccall.Timeout, func(ctx context.Context, service alertsv1.AlertServiceClient) error {
				added, err := service.AddSilence(ctx, request)
				if err != nil {
					return err
				}
				until := added.GetSilence().GetExpires().AsTime().Local().Format(time.DateTime)
				_, err = fmt.Fprintf(c.OutOrStdout(), "Silence %s lasts until %s. Alerts that it matches now: %d.\n",
					added.GetSilence().GetId(), until, added.GetMatched())
				if added.GetMatched() == 0 && !all {
					_, _ = fmt.Fprint(cmdline.Progress(c), noMatchHint)
				}
				return err
			})
		},
	}
	flags.add(c)
	c.Flags().StringVarP(&request.Namespace, "namespace", "n", "", "silence only alerts of this `NAMESPACE` (default: the whole cluster)")
	c.Flags().BoolVar(&all, "all", false, "silence all alerts of the namespace or of the cluster")
	c.Flags().Var(&duration, "for", "the silence's `DURATION`, such as 30m or 7d")
	c.Flags().StringVar(&request.Comment, "comment", "", "`TEXT` that tells others the reason for the silence")
	return c
}

func selectAlerts(request *alertsv1.AddSilenceRequest, args []string, all bool) error {
	if all == (len(args) > 0) {
		return errors.New("specify either an alert's ID, name or labels, or --all")
	}
	request.Labels = map[string]string{}
	for _, arg := range args {
		name, value, isLabel := strings.Cut(arg, "=")
		value = strings.Trim(value, `"`) // Prometheus and amtool quote values.
		_, repeated := request.Labels[name]
		switch {
		case arg == "" || (isLabel && (value == "" || strings.HasPrefix(value, "~"))):
			return fmt.Errorf("%q is neither an ID, a name nor LABEL=VALUE; patterns are not supported", arg)
		case isLabel && !repeated:
			request.Labels[name] = value
		case !isLabel && request.Alert == "":
			request.Alert = arg
		default:
			return fmt.Errorf("no alert can match both %q and an earlier argument; set the duration with --for", arg)
		}
	}
	return nil
}

func newAlertsUnsilence() *cobra.Command {
	var flags alertsFlags
	c := &cobra.Command{
		Use:     "unsilence ID",
		Short:   "End a silence",
		Long:    "End a silence before it expires. `muster alerts list` shows the IDs of the silences.",
		Example: "  muster alerts unsilence 8c1d44e09a7b52f3",
		Args:    cmdline.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			return flags.call(c, "end silence", grpccall.Timeout, func(ctx context.Context, service alertsv1.AlertServiceClient) error {
				_, err := service.RemoveSilence(ctx, &alertsv1.RemoveSilenceRequest{Id: args[0]})
				if err == nil {
					_, err = fmt.Fprintf(c.OutOrStdout(), "Silence %s has ended.\n", args[0])
				}
				return err
			})
		},
	}
	flags.add(c)
	return c
}
