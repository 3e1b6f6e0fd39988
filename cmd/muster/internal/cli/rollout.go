package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"reflect"
	"time"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/client/rolloutclient"
	"github.com/musterhq/muster/internal/model/rollout"
	"github.com/musterhq/muster/internal/text/printable"
)

func newRollout() *cobra.Command {
	c := &cobra.Command{
		Use:   "rollout",
		Short: "Follow, promote, abort or retry a rollout",
		Long: `Follow and control the rollout of a Deployment, DaemonSet or StatefulSet.

With the annotation muster.io/rollout, Muster checks a workload's new pods and rolls
back if they fail. The value selects the strategy: rolling, or for a Deployment also
canary or blue-green. These commands never change the workload's spec.`,
	}
	c.AddCommand(newRolloutStatus(), newRolloutPromote(), newRolloutAbort(), newRolloutRetry())
	return c
}

func newRolloutStatus() *cobra.Command {
	var f rolloutFlags
	var watch bool
	c := &cobra.Command{
		Use:   "status KIND/NAME",
		Short: "Show the progress of a rollout, and wait for its verdict",
		Long: `Show the rollout of a workload's current pod template, with the numbers behind each
check, and wait until the rollout succeeds or fails. For a workload without the
annotation muster.io/rollout, wait until all pods are updated and available.

The command exits with status 1 if the rollout was rolled back, has halted or has
exceeded its progress deadline, and after a timeout. With --output json or yaml, it
prints one document for each change.`,
		Example: `  muster rollout status deployment/web
  muster rollout status statefulset/db -n shop --timeout 10m
  muster rollout status deployment/web --watch=false -o json`,
		RunE: func(c *cobra.Command, args []string) error {
			return f.run(c, args, "the rollout continues", func(ctx context.Context, client rolloutclient.Client, show func(rolloutclient.Status) error) error {
				return client.Follow(ctx, func(s rolloutclient.Status) (bool, error) {
					return s.Done() || !watch, cmp.Or(show(s), s.Err())
				})
			})
		},
	}
	f.add(c, 0, "how long to wait for the verdict; 0 disables the limit")
	c.Flags().BoolVarP(&watch, "watch", "w", true, "wait until the rollout succeeds or fails; with --watch=false, print the current status and exit")
	return c
}

func newRolloutPromote() *cobra.Command {
	var full bool
	c := rolloutAction(&cobra.Command{
		Use:   "promote KIND/NAME",
		Short: "End the current step of a rollout",
		Long: `End the current step of a rollout, whether it is timed or awaits approval. A canary
continues with its next step, and a blue-green rollout switches the traffic. After the
switch, a second promotion ends the time for switching back. The command returns when
the controller has acted.`,
		Example: `  muster rollout promote deployment/web
  muster rollout promote deployment/web --full`,
	}, func() rollout.Action {
		if full {
			return rollout.PromoteFull
		}
		return rollout.Promote
	})
	c.Flags().BoolVar(&full, "full", false, "skip all remaining steps, not only the current step")
	return c
}

func newRolloutAbort() *cobra.Command {
	return rolloutAction(&cobra.Command{
		Use:   "abort KIND/NAME",
		Short: "Roll back a rollout that is in progress or has halted",
		Long: `Fail a rollout and return to the stable revision, even if the workload is configured to
halt. The spec keeps the new pod template. The command returns when the controller has
acted. After a rollout has succeeded, use kubectl rollout undo instead.`,
		Example: `  muster rollout abort deployment/web`,
	}, func() rollout.Action { return rollout.Abort })
}

func newRolloutRetry() *cobra.Command {
	return rolloutAction(&cobra.Command{
		Use:   "retry KIND/NAME",
		Short: "Start a failed rollout again",
		Long: `Start a rollout that was rolled back or has halted again, from its first step and with
the same pod template. The command returns when the controller has acted.`,
		Example: `  muster rollout retry deployment/web && muster rollout status deployment/web`,
	}, func() rollout.Action { return rollout.Retry })
}

// rolloutAction completes a command that requests an action. action is called after the flags are parsed.
func rolloutAction(c *cobra.Command, action func() rollout.Action) *cobra.Command {
	var f rolloutFlags
	c.RunE = func(c *cobra.Command, args []string) error {
		const pending = "the controller may still act: check the rollout with `muster rollout status`"
		return f.run(c, args, pending, func(ctx context.Context, client rolloutclient.Client, show func(rolloutclient.Status) error) error {
			s, err := client.Act(ctx, action())
			if err != nil {
				return err
			}
			return cmp.Or(show(s), s.Held())
		})
	}
	f.add(c, time.Minute, "how long to wait for the controller to act; 0 disables the limit")
	return c
}

type rolloutFlags struct {
	access    accessFlags
	namespace string
	timeout   time.Duration
	output    cmdline.OutputFlag
}

func (f *rolloutFlags) add(c *cobra.Command, timeout time.Duration, timeoutHelp string) {
	c.Args = cmdline.MinArgs(1)
	f.access.Add(c)
	f.output.Add(c)
	cmdline.AddNamespaceFlag(c, &f.namespace)
	c.Flags().DurationVar(&f.timeout, "timeout", timeout, timeoutHelp)
}

// run connects and calls do. unfinished says what happens if the command ends before do does.
func (f *rolloutFlags) run(c *cobra.Command, args []string, unfinished string, do func(context.Context, rolloutclient.Client, func(rolloutclient.Status) error) error) error {
	target, err := rolloutclient.ParseTarget(args)
	if err != nil {
		return cmdline.UsageError(err)
	}
	if err := checkTimeout(f.timeout); err != nil {
		return err
	}
	access, client, err := f.access.Connect()
	if err != nil {
		return err
	}
	defer client.Close()
	target.Namespace = cmp.Or(f.namespace, access.Namespace, "default")
	return within(c.Context(), f.timeout, unfinished, func(ctx context.Context) error {
		if err := do(ctx, rolloutclient.Client{API: client, Target: target}, f.printer(c.OutOrStdout())); err != nil {
			return errors.New(printable.Escape(err.Error()))
		}
		return nil
	})
}

// printer returns a function that prints a status if it has changed.
func (f *rolloutFlags) printer(out io.Writer) func(rolloutclient.Status) error {
	text := &rolloutclient.Printer{Out: out}
	if cmdline.CanRedraw(out) {
		text.Width = func() int { return cmp.Or(cmdline.TerminalWidth(out), 80) }
	}
	var last *rolloutclient.Status
	return func(s rolloutclient.Status) error {
		if f.output.IsTable() {
			return text.Print(s, time.Now())
		}
		if reflect.DeepEqual(last, &s) {
			return nil
		}
		if last != nil && f.output.Is("yaml") {
			fmt.Fprintln(out, "---")
		}
		last = &s
		return f.output.Print(out, s, nil)
	}
}
