package cli

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose"
	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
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

Before the verb, -f means --file. After the verb, -n with a number or with all means --tail,
and otherwise --namespace.`,
		RunE: func(c *cobra.Command, services []string) error {
			lines, err := strconv.ParseInt(tail, 10, 32)
			if err == nil && lines >= 0 && lines <= logquery.MaxTail {
				options.Tail = new(int32(lines))
			} else if tail != "all" && lines != -1 {
				return cmdline.UsageError(fmt.Errorf("--tail %s: use all, or a number up to %d", tail, logquery.MaxTail))
			}
			options.Services = services
			options.Since = since.At(time.Now())
			options.Until = until.At(time.Now())
			if options.Follow && !options.Until.IsZero() {
				return cmdline.UsageError(errors.New("--follow cannot be combined with --until"))
			}
			return f.deployed(c, func(ctx context.Context, client *compose.Client, file *compose.File) error {
				options.File = file
				options.Out = c.OutOrStdout()
				return client.Logs(ctx, options)
			})
		},
	}
	flags := c.Flags()
	flags.BoolVarP(&options.Follow, "follow", "f", false, "keep printing new lines, also of new pods")
	flags.StringVar(&tail, "tail", "all", "`NUMBER` of lines to print from the end of each container's log, or all (also -n NUMBER)")
	flags.Var(&since, "since", "show lines from this `TIME` on: "+cmdline.TimeFormats)
	flags.Var(&until, "until", "show lines before this `TIME`: "+cmdline.TimeFormats)
	flags.BoolVarP(&options.Timestamps, "timestamps", "t", false, "print the local time of each line")
	flags.BoolVar(&options.NoPrefix, "no-log-prefix", false, "do not print the service of each line")
	addIndexFlag(c, &options.Index)
	f.add(c)
	return c
}

// withTailFlag replaces Docker Compose's -n NUMBER with --tail in the arguments of logs. With any other value, or
// together with --tail, -n is the namespace as in all other commands.
func withTailFlag(args []string) []string {
	if slices.ContainsFunc(args, func(arg string) bool { return strings.HasPrefix(arg, "--tail") }) {
		return args
	}
	shortTail := regexp.MustCompile(`^(-[ft]*)n[= ]?(all|-?[0-9]+)$`)
	for i, arg := range args {
		end := i + 1
		if strings.HasSuffix(arg, "n") && end < len(args) {
			end++
		}
		found := shortTail.FindStringSubmatch(strings.Join(args[i:end], " "))
		if found == nil {
			continue
		}
		flags := []string{"--tail=" + found[2]}
		if found[1] != "-" {
			flags = append(flags, found[1])
		}
		return slices.Concat(args[:i], flags, args[end:])
	}
	return args
}
