package cli

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/compose"
	"github.com/musterhq/muster/internal/model/logquery"
)

func newComposeLogs() *cobra.Command {
	var f composeFlags
	var options compose.LogOptions
	var since, until cmdline.Time
	var tail string
	c := &cobra.Command{
		Use:   "logs [SERVICE...]",
		Short: "Print the logs of a Compose project's services",
		Long: `Print the logs of the current pods of a Compose project's services. For the pods that have
been replaced, use muster logs.

Before the verb, -f means --file. Here, -n means --namespace, and not --tail.`,
		RunE: func(c *cobra.Command, services []string) error {
			lines, err := strconv.ParseInt(tail, 10, 32)
			if err == nil && lines >= 0 && lines <= logquery.MaxTail {
				options.Tail = new(int32(lines))
			} else if tail != "all" && lines != -1 {
				return cmdline.UsageError(fmt.Errorf("--tail %s: use all, or a number up to %d", tail, logquery.MaxTail))
			}
			if _, err := strconv.Atoi(f.namespace); err == nil && !c.Flags().Changed("tail") {
				return cmdline.UsageError(fmt.Errorf("-n is the namespace: use --tail %s", f.namespace))
			}
			options.Services = services
			options.Since = since.At(time.Now())
			options.Until = until.At(time.Now())
			if options.Follow && !options.Until.IsZero() {
				return cmdline.UsageError(errors.New("--follow cannot be combined with --until"))
			}
			return f.deployed(c, func(ctx context.Context, client *compose.Client, _ *compose.File) error {
				return client.Logs(ctx, options)
			})
		},
	}
	flags := c.Flags()
	flags.BoolVarP(&options.Follow, "follow", "f", false, "keep printing new lines, also of new pods")
	flags.StringVar(&tail, "tail", "all", "`NUMBER` of lines to print from the end of each container's log, or all")
	flags.Var(&since, "since", "show lines from this `TIME` on: "+cmdline.TimeFormats)
	flags.Var(&until, "until", "show lines before this `TIME`: "+cmdline.TimeFormats)
	flags.BoolVarP(&options.Timestamps, "timestamps", "t", false, "print the local time of each line")
	flags.BoolVar(&options.NoPrefix, "no-log-prefix", false, "do not print the service of each line")
	addIndexFlag(c, &options.Index)
	f.add(c)
	return c
}
