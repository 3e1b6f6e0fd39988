package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/grpccall"
	"github.com/musterhq/muster/internal/text/printable"
	"github.com/musterhq/muster/internal/userfile"
	alertsv1 "github.com/musterhq/muster/proto/muster/alerts/v1"
)

// deliveryTimeout limits a call that sends a test message.
const deliveryTimeout = time.Minute

func newAlerts() *cobra.Command {
	c := withDefault(newAlertsList, &cobra.Command{
		Use:   "alerts",
		Short: "Send alerts to email, chat or a webhook",
		Long: `Send alerts to email, chat or a webhook.

As soon as the cluster has a receiver, the problems of ` + "`muster status`" + ` and the results of
alerting rules become alerts.`,
		Example: `  muster alerts add phone https://ntfy.sh/TOPIC
  muster alerts list
  muster alerts silence node=worker1 --for 1h`,
	})
	c.AddCommand(newAlertsAdd(), newAlertsHistory(), newAlertsRemove(), newAlertsTest(), newAlertsSilence(), newAlertsUnsilence())
	return c
}

// receiverArgs requires from least to most arguments. Its error does not quote them, because they may include a URL.
func receiverArgs(least, most int) cobra.PositionalArgs {
	return func(c *cobra.Command, args []string) error {
		urlFirst := len(args) > 0 && strings.Contains(args[0], "/")
		if len(args) < least || len(args) > most || urlFirst {
			return cmdline.UsageError(fmt.Errorf("%s takes %s", c.CommandPath(), strings.TrimPrefix(c.Use, c.Name()+" ")))
		}
		return nil
	}
}

func newAlertsAdd() *cobra.Command {
	var flags alertsFlags
	var caFile string
	request := &alertsv1.AddReceiverRequest{}
	c := &cobra.Command{
		Use:   "add NAME URL",
		Short: "Add a receiver of alerts",
		Long: `Send a test message to a URL, and add the URL as a receiver if the test succeeds. The
URL selects the type:

` + receiverTypeTable + `
A heartbeat gets no alerts. The leader requests it every minute, so that its service
can tell you when the whole cluster is down.

Put the URL in single quotes. To keep it out of your shell's history, use - and pass it
on standard input. The URL is stored in a Secret in kube-system, and is never shown.`,
		Example: `  muster alerts add phone https://ntfy.sh/TOPIC --severity critical
  muster alerts add shop-team - --namespaces shop <slack-url.txt
  muster alerts add watchdog https://status.example.com/ping/KEY --type heartbeat`,
		Args: receiverArgs(2, 2),
		RunE: func(c *cobra.Command, args []string) error {
			if err := completeReceiver(c, request, args, caFile); err != nil {
				return err
			}
			return flags.call(c, "add receiver", deliveryTimeout, func(ctx context.Context, service alertsv1.AlertServiceClient) error {
				added, err := addReceiver(ctx, c, service, request)
				recommendHeartbeat(c, added)
				return err
			})
		},
	}
	flags.add(c)
	c.Flags().StringVar(&request.Type, "type", "",
		"the receiver's `TYPE`: "+receiverTypeNames+" (default: derived from the URL)")
	c.Flags().StringSliceVar(&request.Namespaces, "namespaces", nil,
		"send only the alerts that concern these `NAMESPACES`, separated by commas")
	c.Flags().StringVar(&request.Severity, "severity", "", "send only the alerts with at least this `SEVERITY`: warning or critical")
	c.Flags().StringVar(&caFile, "ca-file", "", "verify the receiver's TLS certificate with the CA in this PEM `FILE`")
	c.Flags().BoolVar(&request.IncludeLog, "include-log", false,
		"add a failing container's last log line, and the output of its probes and commands, to this receiver's messages; the pod's Secret values are redacted, but other secrets are not")
	c.Flags().BoolVar(&request.SkipTest, "skip-test", false, "add the receiver without sending a test message")
	return c
}

// addReceiver tests and adds a receiver, and prints the result.
func addReceiver(
	ctx context.Context, c *cobra.Command, service alertsv1.AlertServiceClient, request *alertsv1.AddReceiverRequest,
) (*alertsv1.AddReceiverResponse, error) {
	added, err := service.AddReceiver(ctx, request)
	if err != nil {
		return nil, err
	}
	printAdded(c, added, request.GetSkipTest())
	warnOfMissingNamespaces(ctx, c.ErrOrStderr(), service, request.GetNamespaces())
	return added, nil
}

func completeReceiver(c *cobra.Command, request *alertsv1.AddReceiverRequest, args []string, caFile string) error {
	if c.Flags().Changed("namespaces") && len(request.GetNamespaces()) == 0 {
		return cmdline.UsageError(errors.New("--namespaces is empty; to send the alerts of all namespaces, omit the flag"))
	}
	text := func(content []byte) string {
		return strings.ToValidUTF8(strings.TrimSpace(string(userfile.Text(content))), "?")
	}
	request.Name = text([]byte(args[0]))
	request.Url = text([]byte(args[1]))
	if args[1] == "-" {
		content, err := io.ReadAll(io.LimitReader(cmdline.Stdin(c), tokenLimit))
		if err != nil {
			return fmt.Errorf("read the URL: %w", err)
		}
		request.Url = text(content)
	}
	if caFile != "" {
		content, err := os.ReadFile(caFile)
		request.Ca = text(content)
		if err == nil && request.Ca == "" {
			err = errors.New("the file is empty")
		}
		if err != nil {
			return fmt.Errorf("--ca-file: %w", err)
		}
	}
	return nil
}

func printAdded(c *cobra.Command, added *alertsv1.AddReceiverResponse, untested bool) {
	test := "It has accepted a test message."
	if untested {
		test = "It has not been tested."
	} else if added.GetReceiver().GetType() == "heartbeat" {
		test = "It has accepted a request, and gets one every minute."
	}
	r := added.GetReceiver()
	_, _ = fmt.Fprintf(c.OutOrStdout(), "Added the %s receiver %s. %s\n", r.GetType(), r.GetName(), test)
}

func recommendHeartbeat(c *cobra.Command, added *alertsv1.AddReceiverResponse) {
	if added.GetRecommendHeartbeat() {
		_, _ = fmt.Fprint(cmdline.Progress(c), "\nA cluster that is down sends no alerts. To find out about that too, add the URL of a\n"+
			"service such as Healthchecks or Uptime Kuma:\n\n  muster alerts add watchdog URL --type heartbeat\n")
	}
}

// warnOfMissingNamespaces keeps a mistyped filter from looking effective. It is no error, because a namespace may be
// created later.
func warnOfMissingNamespaces(ctx context.Context, out io.Writer, service alertsv1.AlertServiceClient, namespaces []string) {
	for _, namespace := range namespaces {
		if _, err := service.List(ctx, &alertsv1.ListRequest{Namespace: namespace}); status.Code(err) == codes.NotFound {
			_, _ = fmt.Fprintf(out, "Warning: namespace %q does not exist. To correct it, remove the receiver and add it again.\n",
				namespace)
		}
	}
}

func newAlertsRemove() *cobra.Command {
	var flags alertsFlags
	confirm := cmdline.ConfirmFlags{TerminalOnly: true}
	c := &cobra.Command{
		Use:        "remove NAME",
		SuggestFor: []string{"delete", "rm"},
		Short:      "Remove a receiver of alerts",
		Long: `Remove a receiver. On a terminal, the command asks for confirmation. Without any
receiver, the cluster evaluates no alerting rules.`,
		Example: "  muster alerts remove phone",
		Args:    receiverArgs(1, 1),
		RunE: func(c *cobra.Command, args []string) error {
			plan := fmt.Sprintf("This deletes the URL of the receiver %q, which then gets no more alerts.", args[0])
			if err := confirm.AskAbout(c, plan); err != nil {
				return err
			}
			return flags.call(c, "remove receiver", grpccall.Timeout, func(ctx context.Context, service alertsv1.AlertServiceClient) error {
				_, err := service.RemoveReceiver(ctx, &alertsv1.RemoveReceiverRequest{Name: args[0]})
				if err == nil {
					_, err = fmt.Fprintf(c.OutOrStdout(), "Removed the receiver %s.\n", args[0])
				}
				return err
			})
		},
	}
	flags.add(c)
	confirm.AddYes(c)
	return c
}

func newAlertsTest() *cobra.Command {
	var flags alertsFlags
	c := &cobra.Command{
		Use:   "test [NAME]",
		Short: "Send a test message to one receiver, or to all",
		Long: `Send a test message to one receiver, or to all. The server that responds sends the
message. The command exits with status 1 if a receiver does not accept it.`,
		Example: "  muster alerts test phone",
		Args:    receiverArgs(0, 1),
		RunE: func(c *cobra.Command, names []string) error {
			return flags.call(c, "test receivers", commandTimeout, func(ctx context.Context, service alertsv1.AlertServiceClient) error {
				return testReceivers(ctx, c.OutOrStdout(), service, names)
			})
		},
	}
	flags.add(c)
	return c
}

func testReceivers(ctx context.Context, out io.Writer, service alertsv1.AlertServiceClient, names []string) error {
	ask, cancel := context.WithTimeout(ctx, grpccall.Timeout)
	defer cancel()
	list, err := service.List(ask, &alertsv1.ListRequest{})
	switch {
	case err != nil:
		return err
	case !list.GetEnabled():
		return errors.New("the cluster has no receiver: add one with `muster alerts add NAME URL`")
	case len(names) == 0 && len(list.GetReceivers()) == 0:
		return errors.New("only an administrator can test receivers")
	case len(names) == 0:
		for _, r := range list.GetReceivers() {
			names = append(names, r.GetName())
		}
	}
	var failed []string
	for _, name := range names {
		result := name + ": accepted the test"
		if _, err := service.TestReceiver(ctx, &alertsv1.TestReceiverRequest{Name: name}); err != nil {
			result = grpccall.Wrap(name, err).Error()
			failed = append(failed, name)
		}
		_, _ = fmt.Fprintln(out, printable.Escape(result))
	}
	if len(failed) > 0 {
		return errors.New("the test failed for " + strings.Join(failed, ", "))
	}
	return nil
}
