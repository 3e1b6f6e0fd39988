package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/restore"
	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/client/history"
	"github.com/musterhq/muster/cmd/muster/internal/client/volume/backuprestore"
	"github.com/musterhq/muster/internal/text/printable"
	recoveryv1 "github.com/musterhq/muster/proto/muster/recovery/v1"
)

type restoreFlags struct {
	access            accessFlags
	output            cmdline.OutputFlag
	confirm           cmdline.ConfirmFlags
	namespace, at, as string
	list              bool
	timeout           time.Duration
}

func newRestore() *cobra.Command {
	var f restoreFlags
	c := &cobra.Command{
		Use:   "restore [TARGET]",
		Short: "Restore an application and its data to an earlier time",
		Long: `Return a target to a restore point: the state before an update, a deletion or an earlier
restore, a snapshot, or a backup. A deleted target needs no --at.

TARGET is the name of an application or a Helm release, namespace/NAME, a workload such as
statefulset/NAME, pvc/NAME, or a node's directory as [NODE:]/PATH. It need not exist any more.

All volumes of the target are restored together. An application also gets the images and
variables of that time, and a deleted target gets its objects and Secrets.

The command shows its plan, and asks before it replaces anything. The pods stop only when
the data is ready. The replaced state becomes a restore point, so you can reverse the restore.`,
		Example: `  muster restore shop --list
  muster restore shop --at "2 hours ago"

  # Roll back update 7 together with its data
  muster restore shop --at revision/6

  # Bring back a deleted application
  muster restore --list
  muster restore shop

  # Restore a copy, and leave the application unchanged
  muster restore pvc/data -n shop --at k3x7w2ma --as check`,
		Args: cmdline.MaxArgs(1),
		RunE: f.run,
	}
	f.access.Add(c)
	f.output.Add(c)
	f.confirm.Add(c)
	flags := c.Flags()
	flags.StringVarP(&f.namespace, "namespace", "n", "", "`NAMESPACE` of the target (default: the kubeconfig context's namespace, and then all others)")
	flags.BoolVar(&f.list, "list", false, "list the target's restore points; without a target, list the applications, including deleted applications")
	flags.StringVar(&f.at, "at", "", "restore `POINT`: an ID from --list, revision/NUMBER, or the last restore point at a time such as \"2 hours ago\" or \"2026-01-31 08:00\"")
	flags.StringVar(&f.as, "as", "", "restore only the data, into the new PVC `NAME`; several PVCs are named NAME-PVC, and a directory needs [NODE:]/PATH")
	flags.DurationVar(&f.timeout, "timeout", 0, "how long to wait for the restore; 0 disables the limit")
	return c
}

func (f *restoreFlags) check(args []string) error {
	switch {
	case f.list && (f.at != "" || f.as != ""):
		return cmdline.UsageError(errors.New("--list cannot be combined with --at or --as"))
	case len(args) == 0 && !f.list:
		return cmdline.UsageError(errors.New("name what to restore; `muster restore --list` shows the applications"))
	}
	return checkTimeout(f.timeout)
}

func (f *restoreFlags) run(c *cobra.Command, args []string) error {
	if err := f.check(args); err != nil {
		return err
	}
	if len(args) == 1 && isHostPath(args[0]) {
		return f.restoreHostPath(c, args[0])
	}
	query := restore.Query{}
	if len(args) == 1 {
		var err error
		if query, err = restore.Parse(args[0]); err != nil {
			return cmdline.UsageError(err)
		}
	}
	access, api, err := f.access.Connect()
	if err != nil {
		return err
	}
	defer api.Close()
	client := history.Client{Access: access, SDK: api, Warnings: io.Discard}
	query.Namespace = cmp.Or(f.namespace, access.Namespace, metav1.NamespaceDefault)
	query.Explicit = f.namespace != ""
	if query.Name == "" {
		return f.listApplications(c, client, query.Namespace)
	}
	timeline, gaps, err := restore.Find(c.Context(), api, query)
	printGaps(c, gaps, f.list || err != nil)
	switch {
	case err != nil:
		return err
	case f.list:
		return f.output.Print(c.OutOrStdout(), timeline, func(out io.Writer) error { return restore.PrintMoments(out, timeline, time.Now()) })
	}
	return f.restore(c, client, timeline, gaps)
}

// printGaps says which restore points may be missing. A missing permission matters only to a user who is searching.
func printGaps(c *cobra.Command, gaps []*recoveryv1.Gap, isSearching bool) {
	for _, gap := range gaps {
		if isSearching || gap.GetCause() == recoveryv1.Cause_CAUSE_FAILED {
			c.PrintErrln("Note:", printable.Escape(gap.GetMessage()))
		}
	}
}

func (f *restoreFlags) listApplications(c *cobra.Command, client history.Client, fallback string) error {
	listed, err := restore.Applications(c.Context(), client.SDK, f.namespace)
	if errors.Is(err, restore.ErrAllDenied) {
		listed, err = restore.Applications(c.Context(), client.SDK, fallback)
	}
	if err != nil {
		return err
	}
	printGaps(c, listed.GetGaps(), true)
	return f.output.Print(c.OutOrStdout(), listed, func(out io.Writer) error {
		if len(listed.GetTimelines()) == 0 {
			_, err := fmt.Fprintln(out, "No applications found. For other data, name a target such as namespace/NAME.")
			return err
		}
		return restore.PrintApplications(out, listed.GetTimelines(), time.Now())
	})
}

func (f *restoreFlags) selection() restore.At {
	var at cmdline.Time
	_ = at.Set(f.at) // The text may be an ID.
	return restore.At{Text: f.at, Time: at.At(time.Now())}
}

// prepare returns restore.ErrChoose if the restore would replace something with a state that the user has not chosen.
func (f *restoreFlags) prepare(c *cobra.Command, client history.Client, timeline *recoveryv1.Timeline, gaps []*recoveryv1.Gap) (*restore.Plan, error) {
	at := f.selection()
	at.Gaps = gaps
	moment, err := restore.Choose(timeline, at)
	if err != nil {
		return nil, err
	}
	cfg := restore.Config{Client: client, Executors: rollbackExecutors(c, client), Progress: c.ErrOrStderr(), FromBackup: backuprestore.Missing(client.SDK)}
	plan, err := restore.Prepare(c.Context(), cfg, timeline, moment, f.as)
	if err == nil && f.at == "" && plan.Replaces {
		return nil, restore.ErrChoose
	}
	return plan, err
}

func (f *restoreFlags) restore(c *cobra.Command, client history.Client, timeline *recoveryv1.Timeline, gaps []*recoveryv1.Gap) error {
	plan, err := f.prepare(c, client, timeline, gaps)
	if errors.Is(err, restore.ErrChoose) {
		_ = restore.PrintMoments(c.ErrOrStderr(), timeline, time.Now()) // The error follows in any case.
		return fmt.Errorf("%w: muster restore %s --at ID", err, printable.Escape(restore.Argument(timeline.GetTarget())))
	}
	if err != nil {
		return err
	}
	if f.confirm.DryRun {
		return f.output.Print(c.OutOrStdout(), plan, func(out io.Writer) error {
			_, err := io.WriteString(out, plan.String())
			return err
		})
	}
	if !plan.NeedsConfirmation() {
		c.PrintErrln(plan.String())
	} else if err := f.confirm.AskAbout(c, plan.String()); err != nil {
		return err
	}
	const pending = "the servers continue with the data; repeat the command to complete the restore"
	if err := within(c.Context(), f.timeout, pending, plan.Run); err != nil {
		return err
	}
	return f.output.Print(c.OutOrStdout(), plan, func(out io.Writer) error {
		text := "The restore is complete."
		if plan.Omits {
			text = "The restore is complete, except for the objects that the warnings exclude."
		}
		if plan.AwaitsPod {
			text = "The restore continues when pods use the PVCs."
		}
		if reversal := plan.Reversal(); reversal != "" {
			text += " To reverse it, run: " + reversal
		}
		_, err := fmt.Fprintln(out, printable.Escape(text))
		return err
	})
}
