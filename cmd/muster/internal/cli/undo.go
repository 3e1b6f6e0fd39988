package cli

import (
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/client/history"
	undov1 "github.com/musterhq/muster/proto/muster/undo/v1"
)

type undoFlags struct {
	historyScope
	confirm          cmdline.ConfirmFlags
	output           cmdline.OutputFlag
	only, exclude    []string
	partial, skipped bool
	toRevision       int
}

func newUndo() *cobra.Command {
	var f undoFlags
	f.hasApplications = true
	c := &cobra.Command{
		Use:   "undo [ID | KIND/NAME]",
		Short: "Revert a change, a creation or a deletion",
		Long: `Revert a change from ` + "`muster history`" + `. Specify its ID, or an object to revert that
object's latest change. Without an argument, the command reverts your own latest change
in the namespace. The creation of a namespace or a CRD can be reverted only by its ID.

To revert a deployment of a Compose project, of a Git source or of muster apply --prune,
specify application/NAME. The command then deploys the last earlier revision that has
succeeded, with its Secrets. It starts no task, and changes no volume's data.
To roll back the data too, or to bring back a deleted application or namespace, use
muster restore.

Unless you specify an object, an undo covers all changes of the same run of kubectl or
muster. Promoting a rollout does not count as a change. To revert a Helm command, use
helm rollback.

The command shows a diff and what it cannot restore, and asks for confirmation. It then
commits one transaction, with your permissions and the usual admission checks. The undo
appears in the history, and can itself be undone only by its ID.

Only the fields that the change touched are reverted. If one of them has changed since,
the undo is rejected. Undoing the deletion of a namespace or a CRD restores its
contents too.

A deleted PVC gets its data from its retained volume, or from the trash. A Secret returns if
it was deleted together with a local volume or its workload. Other Secrets and data need
a backup. A workload whose data is gone is restored with 0 replicas or suspended, or is
skipped. Finished Jobs are skipped.`,
		Example: `  muster undo 4711
  muster undo deploy/web -n shop

  # Roll back an application
  muster undo application/shop
  muster undo application/shop --to-revision 3

  # Restore only one object of a deleted namespace
  muster undo namespace/shop --only configmap/settings

  # Create a PersistentVolumeClaim with an empty volume, if no backup has its data
  muster undo 4711 --skipped --only pvc/data | kubectl create -f -`,
		Args: cmdline.MaxArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			return f.run(c, args, func(client history.Client, t historyTarget) error {
				if t.isApplication {
					return f.rollBack(c, client, t)
				}
				if c.Flags().Changed("to-revision") {
					return cmdline.UsageError(errors.New("--to-revision needs an application, as in application/shop"))
				}
				if t.object.Resource != "" && t.object.Name == "" {
					return cmdline.UsageError(fmt.Errorf("muster undo needs an ID or KIND/NAME, got %q", args[0]))
				}
				return f.undo(c, client, t)
			})
		},
	}
	f.add(c)
	f.confirm.Add(c)
	f.output.Add(c)
	c.Flags().StringSliceVar(&f.only, "only", nil, "undo the change only for these objects and their volumes, each given as `KIND[/NAME]`")
	c.Flags().StringSliceVar(&f.exclude, "exclude", nil, "do not undo the change for these objects, each given as `KIND[/NAME]`")
	c.Flags().IntVar(&f.toRevision, "to-revision", 0, "roll the application back to revision `NUMBER`; the default is the last earlier revision that has succeeded")
	c.Flags().BoolVar(&f.partial, "partial", false, "use several transactions if the undo is too large for one")
	c.Flags().BoolVar(&f.skipped, "skipped", false, "change nothing, and print the manifests of the objects that the undo skips as unsafe")
	return c
}

func (f *undoFlags) undo(c *cobra.Command, client history.Client, t historyTarget) error {
	request := &undov1.PlanRequest{Namespace: t.namespace, Id: t.id, Partial: f.partial || f.skipped, WithManifests: f.skipped}
	if t.object.Name != "" {
		request.Object = &undov1.Selector{Resource: t.object.Resource, Name: t.object.Name}
	}
	for to, arguments := range map[*[]*undov1.Selector][]string{&request.Only: f.only, &request.Exclude: f.exclude} {
		objects, err := client.Resolve(c.Context(), arguments...)
		if err != nil {
			return err
		}
		for _, o := range objects {
			*to = append(*to, &undov1.Selector{Resource: o.Resource, Name: o.Name})
		}
	}
	for part, before := 1, uint32(0); ; part++ {
		remaining, err := f.undoPart(c, client, request)
		if err == nil && part > 1 && remaining >= before {
			err = errors.New("another client keeps reverting the undo")
		}
		before = remaining
		if err != nil && part > 1 { // Without %w, so that the caller does not start again in another scope.
			return fmt.Errorf("part %d failed; the earlier parts remain undone, and `muster undo %d --partial` continues: %s", part, request.GetId(), err.Error())
		}
		if err != nil || remaining == 0 {
			return err
		}
	}
}

// undoPart plans, shows and commits one transaction. It returns the number of objects that are left for the next.
func (f *undoFlags) undoPart(c *cobra.Command, client history.Client, request *undov1.PlanRequest) (remaining uint32, err error) {
	plan, err := client.Plan(c.Context(), request)
	if err != nil {
		return 0, err
	}
	if f.skipped {
		if !slices.ContainsFunc(plan.GetNotes(), (*undov1.Note).GetSkipped) {
			_, _ = fmt.Fprintf(c.ErrOrStderr(), "The undo of change %d skips none of the selected objects.\n", plan.GetId())
		}
		for _, note := range plan.GetNotes() {
			if note.GetSkipped() {
				_, _ = fmt.Fprint(c.OutOrStdout(), "---\n", note.GetManifest())
			}
		}
		return 0, nil
	}
	if err := f.output.Print(c.OutOrStdout(), history.Printable(plan), func(out io.Writer) error { return history.PrintPlan(out, plan) }); err != nil {
		return 0, err
	}
	if len(plan.GetSteps()) == 0 && len(f.only)+len(f.exclude) > 0 {
		return 0, fmt.Errorf("nothing was changed: change %d has nothing that can be undone among the selected objects", plan.GetId())
	}
	if len(plan.GetSteps()) == 0 {
		return 0, fmt.Errorf("nothing was changed: change %d has nothing left that can be undone", plan.GetId())
	}
	if err := client.Commit(c.Context(), request, plan, true); err != nil || f.confirm.DryRun {
		return 0, err
	}
	if err := f.confirm.Ask(c); err != nil {
		return 0, err
	}
	if err := client.Commit(c.Context(), request, plan, false); err != nil {
		return 0, err
	}
	if plan.GetRemaining() == 0 {
		_, _ = fmt.Fprintf(c.ErrOrStderr(), "\nChange %d is undone.\n", plan.GetId())
		if slices.ContainsFunc(plan.GetNotes(), (*undov1.Note).GetMissing) {
			_, _ = fmt.Fprintln(c.ErrOrStderr(), `What is listed under "Cannot be restored" is still missing.`)
		}
	}
	return plan.GetRemaining(), nil
}
