package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"k8s.io/apimachinery/pkg/util/duration"

	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/grpccall"
	"github.com/musterhq/muster/cmd/muster/internal/client/cluster/backupclient"
	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/internal/text/printable"
	backupv1 "github.com/musterhq/muster/proto/muster/backup/v1"
	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
	"github.com/musterhq/muster/sdk"
)

type statusFlags struct {
	access    accessFlags
	namespace string
	all       bool
	watch     bool
	dismiss   string
	output    cmdline.OutputFlag
}

func newStatus() *cobra.Command {
	var f statusFlags
	c := &cobra.Command{
		Use:   "status",
		Short: "Show what is wrong in the cluster, grouped by cause",
		Long: `Show what is wrong in the cluster: the same list of problems as in the dashboard.

Each problem is one root cause, with an explanation, the objects that it affects and a
next step. The last lines of a failing container's log are included if you may read
them. Pods that are starting and rollouts in progress are not problems. The list has
at most 100 problems, and uses only objects that you have permission to list. Without
quorum, the list has only that problem, because any other may be out of date.

A failure that has lasted for a minute stays a problem until its workloads work again.
It is then shown as recovering, for as long as its alert would stay open. Notices show
missing protection of data, such as volumes without a current standby or hourly backups.
An administrator also sees the host paths, which have no standby. None of these is a
problem. The command exits with status 1 if it finds a problem.`,
		Example: `  muster status
  muster status -n shop --watch
  muster status -o json`,
		Args: cmdline.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error { return f.run(c) },
	}
	f.access.Add(c)
	f.output.Add(c)
	c.Flags().StringVarP(&f.namespace, "namespace", "n", "", "show only problems that affect this `NAMESPACE` (default: all namespaces and the cluster)")
	c.Flags().BoolVarP(&f.all, "all-namespaces", "A", false, "show the problems of all namespaces and of the cluster, even if --namespace is set")
	c.Flags().BoolVarP(&f.watch, "watch", "w", false, "keep running, and print the list again whenever it changes")
	c.Flags().StringVar(&f.dismiss, "dismiss", "", "hide the notice with this `ID` from all users for a year")
	c.MarkFlagsMutuallyExclusive("dismiss", "watch")
	return c
}

func (f *statusFlags) run(c *cobra.Command) error {
	if f.all {
		f.namespace = ""
	}
	_, client, err := f.access.Connect()
	if err != nil {
		return err
	}
	defer client.Close()
	if c.Flags().Changed("dismiss") {
		return dismissNotice(c.Context(), c.OutOrStdout(), client, f.namespace, f.dismiss)
	}
	var total uint32
	var stale bool
	err = f.follow(c.Context(), c.ErrOrStderr(), func(ctx context.Context, received func()) error {
		views := viewv1.NewViewServiceClient(client.Conn())
		stream, response, err := f.open(ctx, views)
		for ; err == nil; response, err = stream.Recv() {
			received()
			stale = slices.ContainsFunc(response.GetProblems(), isQuorumLost)
			if !f.watch && response.GetTotal() == 0 {
				if err := f.checkNamespace(ctx, views); err != nil {
					return err
				}
			}
			total, err = response.GetTotal(), f.output.Print(c.OutOrStdout(), response, func(out io.Writer) error { return f.print(out, response, time.Now()) })
			if !f.watch || err != nil {
				break
			}
		}
		return err
	})
	if err == nil && !f.watch && !stale {
		f.noteHostPaths(c, client)
	}
	switch {
	case f.watch && c.Context().Err() != nil:
		return nil
	case err != nil:
		return errors.New(printable.Escape(grpccall.Wrap("list problems", err).Error()))
	case total == 1:
		return errors.New("found 1 problem")
	case total > 1:
		return fmt.Errorf("found %d problems", total)
	}
	return nil
}

// open returns the stream of problems with its first response. A client leaves a server without quorum for one that has
// quorum, which ends the stream, so open then starts again.
func (f *statusFlags) open(ctx context.Context, views viewv1.ViewServiceClient) (viewv1.ViewService_WatchProblemsClient, *viewv1.WatchProblemsResponse, error) {
	for attempt := 1; ; attempt++ {
		stream, err := views.WatchProblems(ctx, &viewv1.WatchProblemsRequest{Namespace: f.namespace})
		if err != nil {
			return nil, nil, err
		}
		first, err := stream.Recv()
		if status.Code(err) != codes.Unavailable || attempt == quorumAttempts {
			return stream, first, err
		}
	}
}

func isQuorumLost(p *viewv1.Problem) bool { return p.GetCause() == string(finding.QuorumLost) }

// noteHostPaths names the host paths, which have less protection than volumes. Only administrators see them.
func (f *statusFlags) noteHostPaths(c *cobra.Command, client *sdk.Client) {
	paths, _ := backupclient.HostPaths(c.Context(), client, &backupv1.ListHostPathsRequest{Namespace: f.namespace})
	out := c.OutOrStdout()
	if !f.output.IsTable() {
		out = c.ErrOrStderr()
	}
	_, _ = io.WriteString(out, backupclient.DescribeRisks(paths))
}

// checkNamespace keeps a mistyped namespace from looking healthy.
func (f *statusFlags) checkNamespace(ctx context.Context, views viewv1.ViewServiceClient) error {
	if f.namespace == "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, grpccall.Timeout)
	defer cancel()
	known, err := views.ListNamespaces(ctx, &viewv1.ListNamespacesRequest{})
	if err == nil && !slices.Contains(known.GetNames(), f.namespace) {
		return fmt.Errorf("namespace %q does not exist, or has no objects that you can list", f.namespace)
	}
	return err
}

// follow runs stream, and runs it again if a watch loses its server. It gives up if no server responds.
func (f *statusFlags) follow(ctx context.Context, notices io.Writer, stream func(ctx context.Context, received func()) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	limit := grpccall.Timeout + 10*time.Second // The server may wait that much for nodes.
	if f.watch {
		limit = time.Minute
	}
	timeout := time.AfterFunc(limit, func() {
		cancel(fmt.Errorf("no server responded within %.0f seconds: run `muster health` on a server", limit.Seconds()))
	})
	defer timeout.Stop()
	for {
		connected := false
		err := stream(ctx, func() { connected = true; timeout.Stop() })
		if err != nil && ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if !f.watch || status.Code(err) != codes.Unavailable {
			return err
		}
		if connected {
			fmt.Fprintln(notices, "The connection to the server was lost. Reconnecting.")
			timeout.Reset(limit)
		}
		if !wait.Sleep(ctx, time.Second) {
			return context.Cause(ctx)
		}
	}
}

func (f *statusFlags) print(out io.Writer, response *viewv1.WatchProblemsResponse, now time.Time) error {
	var text strings.Builder
	line := func(format string, arguments ...any) {
		text.WriteString(printable.Escape(fmt.Sprintf(format, arguments...)) + "\n")
	}
	if f.watch {
		line("--- %s", now.Format(time.DateTime))
	}
	for _, p := range response.GetProblems() {
		text.WriteString(describeProblem(p, now))
	}
	if shown := len(response.GetProblems()); shown == 0 {
		line("No problems found%s.", inNamespace(f.namespace))
	} else if more := int(response.GetTotal()) - shown; more > 0 {
		line("%d more are not shown. Select a namespace with -n.", more)
	}
	for _, p := range response.GetRecovering() {
		text.WriteString(describeRecovery(p, now))
	}
	for _, gap := range response.GetIncomplete() {
		line("Incomplete: %s", gap)
	}
	text.WriteString(describeNotices(response.GetNotices()))
	_, err := io.WriteString(out, text.String())
	return err
}

// describeProblem returns the lines of a problem, and an empty line.
func describeProblem(p *viewv1.Problem, now time.Time) string {
	var text strings.Builder
	line := func(format string, arguments ...any) {
		text.WriteString(printable.Escape(fmt.Sprintf(format, arguments...)) + "\n")
	}
	line("%-9s %s", strings.TrimPrefix(p.GetHealth().String(), "HEALTH_"), problemHeading(p, now, "for %s"))
	line("          %s", p.GetExplanation())
	if len(p.GetLogLines()) > 0 {
		line("          Log of %s:", p.GetLogSource())
	}
	for _, text := range p.GetLogLines() {
		line("          | %s", text)
	}
	if p.GetAffectedTotal() > 0 {
		line("          Affects: %s", affectedObjects(p))
	}
	line("          Next: %s", p.GetNextStep())
	for _, command := range commandsOf(p) {
		line("          $ %s", command)
	}
	line("")
	return text.String()
}

// describeRecovery returns an empty line, and the lines of an incident that is no longer a problem.
func describeRecovery(p *viewv1.Problem, now time.Time) string {
	return fmt.Sprintf("\nRECOVERING %s\n           %s\n", printable.Escape(problemHeading(p, now, "failed %s ago")), printable.Escape(p.GetExplanation()))
}

// problemHeading returns a problem's title, with its namespace and its age.
func problemHeading(p *viewv1.Problem, now time.Time, ageFormat string) string {
	var where []string
	if namespace := p.GetSubject().GetNamespace(); namespace != "" {
		where = append(where, "namespace "+namespace)
	}
	if p.GetSince() != nil {
		where = append(where, fmt.Sprintf(ageFormat, duration.HumanDuration(max(now.Sub(p.GetSince().AsTime()), 0))))
	}
	title := p.GetTitle()
	if len(where) > 0 {
		title += " (" + strings.Join(where, ", ") + ")"
	}
	return title
}

// affectedObjects names the first few objects that a problem affects.
func affectedObjects(p *viewv1.Problem) string {
	var names []string
	for _, r := range p.GetAffected()[:min(len(p.GetAffected()), 4)] {
		name := strings.ToLower(r.GetKind()) + "/" + r.GetName()
		if r.GetNamespace() != p.GetSubject().GetNamespace() {
			name += inNamespace(r.GetNamespace())
		}
		names = append(names, name)
	}
	if more := int(p.GetAffectedTotal()) - len(names); more > 0 {
		names = append(names, fmt.Sprintf("and %d more", more))
	}
	return strings.Join(names, ", ")
}
