package cli

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/client/pod/podlogs"
	"github.com/musterhq/muster/internal/model/logquery"
	logsv1 "github.com/musterhq/muster/proto/muster/logs/v1"
)

// followTail is how many existing lines --follow shows by default.
const followTail = 10

// logsFlags are the flags of `muster logs`.
type logsFlags struct {
	access       accessFlags
	query        logsv1.Query
	since, until cmdline.Time
	tail         int32
	ignoreCase   bool
	previous     bool
	output       cmdline.OutputFlag
	format       podlogs.Format
}

func newLogs() *cobra.Command {
	var f logsFlags
	c := &cobra.Command{
		Use:   "logs [POD | KIND/NAME]",
		Short: "Search and follow the logs of current and deleted pods",
		Long: `Print the logs of a pod, a workload or a whole namespace, merged by time. The result
includes restarted containers and deleted pods, whose logs each node archives for up to
7 days by default.

KIND is deployment (deploy), statefulset (sts), daemonset (ds), replicaset (rs), job,
cronjob (cj), pod, or the kind of any other controller. The object need not exist any more.

You need permission to get pods/log in the namespace. If a node is down, the command
prints a warning and the lines of the other nodes. Control characters in logs are
escaped, and color codes are removed.`,
		Example: `  muster logs deploy/web --since 2d --grep timeout
  muster logs deploy/web -f
  muster logs web-5d9c7b-x2x4z --tail 50
  muster logs -n shop -l tier=backend --since "2026-01-31 02:00" --until "2026-01-31 03:00"
  muster logs cronjob/report -o json`,
		Args:              cmdline.MaxArgs(1),
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE:              f.run,
	}
	f.access.Add(c)
	cmdline.AddNamespaceFlag(c, &f.query.Namespace)
	flags := c.Flags()
	flags.StringVarP(&f.query.LabelSelector, "selector", "l", "", "show only pods that match this label `SELECTOR`, such as app=web")
	flags.StringVarP(&f.query.Container, "container", "c", "", "show only containers with this `NAME` (default: all containers)")
	flags.StringVar(&f.query.Pattern, "grep", "", "show only lines that match this regular expression `PATTERN` (RE2 syntax)")
	flags.BoolVarP(&f.ignoreCase, "ignore-case", "i", false, "ignore case in the --grep pattern")
	flags.Var(&f.since, "since", "show lines from this `TIME` on: "+cmdline.TimeFormats)
	flags.Var(&f.until, "until", "show lines before this `TIME`: "+cmdline.TimeFormats)
	flags.Int32Var(&f.tail, "tail", -1, fmt.Sprintf("show only the last `N` matching lines of all pods together, up to %d; -1 shows all lines", logquery.MaxTail))
	flags.BoolVarP(&f.query.Follow, "follow", "f", false, fmt.Sprintf("keep printing new lines, also of new pods; starts with the last %d lines unless --since or --tail is set", followTail))
	flags.BoolVar(&f.format.Timestamps, "timestamps", false, "print the local time of each line")
	flags.BoolVar(&f.format.Prefix, "prefix", true, "print the pod and container of each line")
	f.output.AddFormats(c, "text, or json for one object per line", "text", "json")
	flags.BoolVarP(&f.previous, "previous", "p", false, "rejected with an explanation for users of kubectl")
	_ = flags.MarkHidden("previous") // cannot fail: the flag exists
	return c
}

func (f *logsFlags) run(c *cobra.Command, args []string) error {
	if err := f.complete(c, args); err != nil {
		return cmdline.UsageError(err)
	}
	access, client, err := f.access.Connect()
	if err != nil {
		return err
	}
	defer client.Close()
	f.query.Namespace = cmp.Or(f.query.GetNamespace(), access.Namespace, "default")
	f.format.Color = cmdline.CanRedraw(c.OutOrStdout()) && os.Getenv("NO_COLOR") == ""
	f.format.JSON = f.output.Is("json")
	return podlogs.Print(c.Context(), logsv1.NewLogServiceClient(client.Conn()), &f.query, f.format, c.OutOrStdout(), c.ErrOrStderr())
}

// complete fills in the query, and validates it before the command contacts the cluster.
func (f *logsFlags) complete(c *cobra.Command, args []string) error {
	q, now := &f.query, time.Now()
	if f.previous {
		return errors.New("--previous is not needed: the result includes all restarts, and -o json shows each line's restart count")
	}
	if len(args) > 0 {
		if err := podlogs.Select(q, args[0]); err != nil {
			return err
		}
	}
	if at := f.since.At(now); !at.IsZero() {
		q.Since = timestamppb.New(at)
	}
	if at := f.until.At(now); !at.IsZero() {
		q.Until = timestamppb.New(at)
	}
	switch {
	case f.tail != -1:
		q.Tail = &f.tail
	case q.GetFollow() && q.GetSince() == nil && !c.Flags().Changed("tail"):
		q.Tail = proto.Int32(followTail)
	}
	if f.ignoreCase {
		if q.GetPattern() == "" {
			return errors.New("--ignore-case needs --grep")
		}
		q.Pattern = "(?i)" + q.GetPattern()
	}
	checked := proto.CloneOf(q)
	checked.Namespace = cmp.Or(q.GetNamespace(), "default")
	_, err := logquery.Compile(checked)
	return err
}
