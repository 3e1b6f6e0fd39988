package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/client/history"
	historyv1 "github.com/musterhq/muster/proto/muster/history/v1"
)

// historyScope has the flags that select a cluster and a namespace for the history commands.
type historyScope struct {
	access    accessFlags
	namespace string
	all       bool
	// hasApplications is true if the command accepts the kind application.
	hasApplications bool
}

func (f *historyScope) add(c *cobra.Command) {
	f.access.Add(c)
	cmdline.AddNamespaceFlag(c, &f.namespace)
}

// historyTarget is what the argument of a history command selects.
type historyTarget struct {
	id        uint64
	object    history.Object
	namespace string
	// isApplication is true if the object is an application, or all applications if it has no name.
	isApplication bool
}

// run connects, parses the argument, which is ID, KIND or KIND/NAME, and calls do. It searches all namespaces
// for an ID, if the user may do that.
func (f *historyScope) run(c *cobra.Command, args []string, do func(history.Client, historyTarget) error) error {
	access, connection, err := f.access.Connect()
	if err != nil {
		return err
	}
	defer connection.Close()
	client := history.Client{Access: access, SDK: connection, Warnings: c.ErrOrStderr()}
	target := historyTarget{namespace: cmp.Or(f.namespace, access.Namespace, "default")}
	if f.all {
		target.namespace = ""
	}
	if len(args) == 0 {
		return do(client, target)
	}
	if target.id, err = strconv.ParseUint(args[0], 10, 64); err == nil && target.id > 0 {
		if f.namespace == "" {
			if err := do(client, historyTarget{id: target.id}); !history.Forbidden(err) {
				return err
			}
		}
		return do(client, target)
	}
	objects, err := client.Resolve(c.Context(), args[0])
	name, isQualified, isApplication := parseApplication(args[0])
	if f.hasApplications && isApplication && (isQualified || errors.Is(err, history.ErrUnknownKind)) {
		return do(client, historyTarget{object: history.Object{Name: name}, namespace: target.namespace, isApplication: true})
	}
	if err != nil {
		return err
	}
	return do(client, historyTarget{object: objects[0], namespace: objects[0].Scope(target.namespace)})
}

// historyQuery has the flags that `muster history` and `muster events` share.
type historyQuery struct {
	historyScope
	since, until cmdline.Time
	limit        int
	output       cmdline.OutputFlag
}

func (f *historyQuery) add(c *cobra.Command, what string, limit int) {
	run := c.RunE
	c.RunE = func(c *cobra.Command, args []string) error {
		if f.limit < 1 {
			return cmdline.UsageError(errors.New("--limit must be at least 1"))
		}
		return run(c, args)
	}
	f.historyScope.add(c)
	f.output.Add(c)
	c.Flags().BoolVarP(&f.all, "all-namespaces", "A", false, "show "+what+" of all namespaces and of cluster-scoped objects")
	c.Flags().Var(&f.since, "since", "show "+what+" from this `TIME` on: "+cmdline.TimeFormats)
	c.Flags().Var(&f.until, "until", "show "+what+" up to this `TIME`: "+cmdline.TimeFormats)
	c.Flags().IntVar(&f.limit, "limit", limit, "maximum number of "+what+" to show; the newest are shown")
}

func timestampOf(flag *cmdline.Time) *timestamppb.Timestamp {
	if at := flag.At(time.Now()); !at.IsZero() {
		return timestamppb.New(at)
	}
	return nil
}

type historyFlags struct {
	historyQuery
	user               string
	controllers, exits bool
}

func newHistory() *cobra.Command {
	var f historyFlags
	f.hasApplications = true
	c := &cobra.Command{
		Use:   "history [ID | KIND | KIND/NAME]",
		Short: "Show who changed which objects, and when",
		Long: `Show who changed which objects, and when, newest first.

Without an argument or with a kind, the command prints a table with a summary of each
change. With an object or the ID of a change, it prints diffs. The object does not
have to exist any more.

The kind application selects Compose projects, targets of Git sources, and manifests
that muster apply --prune tracks. With a name, the command lists the application's
revisions, with their changes in services, images and variable names.

Changes by controllers are hidden unless you use --controllers. Changes of status and
the values of Secrets are never recorded.

You need the verb list on the resource history in the API group muster.io, and you see
only objects that you may read.`,
		Example: `  muster history -n shop --since 12h
  muster history deploy/web -n shop
  muster history 4711
  muster history applications -A
  muster history application/shop

  # Find out why the containers of a Deployment terminated
  muster history deploy/web -n shop --exits`,
		Args: cmdline.MaxArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			return f.run(c, args, func(client history.Client, target historyTarget) error { return f.show(c, client, target) })
		},
	}
	f.add(c, "changes", 50)
	c.Flags().StringVar(&f.user, "user", "", "show only the changes of the user `NAME`")
	c.Flags().BoolVar(&f.controllers, "controllers", false, "also show changes by controllers, the scheduler and nodes")
	c.Flags().BoolVar(&f.exits, "exits", false, "show container terminations with their exit codes, instead of changes")
	c.AddCommand(newHistoryForget())
	return c
}

func (f *historyFlags) show(c *cobra.Command, client history.Client, t historyTarget) error {
	if t.isApplication {
		return f.showApplications(c, client, t)
	}
	query := &historyv1.ListChangesRequest{Namespace: t.namespace, Id: t.id, Resource: t.object.Resource, Name: t.object.Name,
		User: f.user, IncludeControllers: f.controllers || f.exits || t.id > 0, Since: timestampOf(&f.since), Until: timestampOf(&f.until)}
	if f.exits {
		query.Actions = []historyv1.Action{historyv1.Action_ACTION_CONTAINER_EXIT}
		if t.object.IsWorkload() {
			query.Resource, query.Name, query.WorkloadKind, query.Workload = "", "", t.object.Kind, t.object.Name
		}
	}
	changes, err := client.Changes(c.Context(), query, f.limit)
	if err != nil {
		return err
	}
	if t.id > 0 && len(changes.Changes) == 0 {
		return fmt.Errorf("change %d is not in the history that you may read", t.id)
	}
	return f.output.Print(c.OutOrStdout(), changes, func(out io.Writer) error {
		switch {
		case len(changes.Changes) == 0:
			_, err := fmt.Fprintf(c.ErrOrStderr(), "No changes found%s. See --all-namespaces and --controllers.\n", inNamespace(t.namespace))
			return err
		case !f.exits && (t.id > 0 || t.object.Name != ""):
			return changes.PrintDiffs(out)
		}
		err := changes.PrintTable(out, t.namespace == "")
		if err == nil && t.object.Resource == "" && !f.exits {
			mentionApplications(c, client, t.namespace)
		}
		return err
	})
}

func inNamespace(namespace string) string {
	if namespace == "" {
		return ""
	}
	return " in namespace " + namespace
}

func newHistoryForget() *cobra.Command {
	var scope historyScope
	var confirm cmdline.ConfirmFlags
	c := &cobra.Command{
		Use:   "forget KIND/NAME",
		Short: "Erase the history of an object",
		Long: `Erase the history of an object on all servers, for example after a password was stored
in a ConfigMap. This includes its events and the history of the objects that it
controls. The erased changes can no longer be undone. For a Secret or a namespace, the
command also erases the values that the servers keep of deleted Secrets.

Change or delete the object first, because its next change records its current content
again. The Raft log and backups may still contain the old content.`,
		Example: `  muster history forget configmap/settings -n shop`,
		Args:    cmdline.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			return scope.run(c, args, func(client history.Client, t historyTarget) error {
				if t.object.Name == "" {
					return cmdline.UsageError(fmt.Errorf("muster history forget needs KIND/NAME, got %q", args[0]))
				}
				object := args[0]
				if t.object.Namespaced {
					object += inNamespace(t.namespace)
				}
				if client.Unrecorded(c.Context(), t.namespace, t.object) {
					_, _ = fmt.Fprintf(c.ErrOrStderr(), "Warning: no changes of %s were found; check the name and the namespace\n", object)
				}
				_, _ = fmt.Fprintf(c.OutOrStdout(), "This permanently erases the history of %s.\n", object)
				if err := confirm.Ask(c); err != nil {
					return err
				}
				pending, err := client.Forget(c.Context(), t.namespace, t.object)
				if err != nil {
					return err
				}
				if len(pending) > 0 {
					_, _ = fmt.Fprintf(c.ErrOrStderr(), "Warning: these servers erase the history from their disks when they are reachable again: %s\n", strings.Join(pending, ", "))
				}
				_, err = fmt.Fprintln(c.OutOrStdout(), "The history is erased.")
				return err
			})
		},
	}
	scope.add(c)
	confirm.Add(c)
	return c
}
