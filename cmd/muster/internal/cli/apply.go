package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/apply"
	"github.com/musterhq/muster/cmd/muster/internal/apply/manifest"
	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/sdk"
)

// applyFlags are the flags of `muster apply`.
type applyFlags struct {
	access          accessFlags
	source          manifest.Source
	namespace       string
	manager, dryRun string
	validate        string
	atomic, force   bool
	wait            bool
	serverSide      bool
	timeout         time.Duration
}

func newApply() *cobra.Command {
	var f applyFlags
	c := &cobra.Command{
		Use:   "apply -f PATH",
		Short: "Create or update objects from manifests, optionally in one transaction",
		Long: `Create or update the objects in your manifests, using server-side apply.

By default, objects are applied one at a time, as with kubectl apply, and rejected
objects are skipped. Temporary failures, such as a webhook that is still starting or
a namespace that is terminating, are retried until --timeout.

With --atomic, all objects are applied in one transaction, and no client sees a
partial result. If the server rejects an object, nothing is applied, and the error
names the object with its file and line. A transaction is limited to 1000 objects
and 8 MB.

With --wait, the command waits until all objects are ready, by the same rules as Helm,
and reports what is blocking them. Objects annotated with argocd.argoproj.io/sync-wave
are applied after all lower waves are ready; the default wave is 0. Helm and Argo CD
hooks run before or after the other objects on every apply. Test and delete hooks are
skipped.

As with kubectl apply --server-side, fields that you remove from a manifest are
removed from the object, and fields of other field managers are left unchanged.
Changing a field that another manager owns is a conflict, which --force-conflicts
overrides. Fields written by client-side kubectl apply are taken over automatically.

Manifests can be YAML or JSON, with any number of objects or lists in a file, in any
order. Dependencies such as namespaces and CRDs are applied first. Objects without a
namespace are applied to --namespace.`,
		Example: `  # Apply every .yaml, .yml and .json file in a directory, all or nothing
  muster apply --atomic -f shop/

  # Include subdirectories, and another file
  muster apply --atomic -R -f deploy/ -f extra.json

  # Install an operator's CRDs, webhooks and custom resources, and wait for them
  muster apply --wait -f operator/

  # Apply a Helm chart from standard input
  helm template shop | muster apply --atomic --wait -n shop -f -

  # Validate on the server without storing anything
  muster apply --atomic --dry-run=server -f shop/`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) > 0 {
				return cmdline.UsageError(fmt.Errorf("specify files with -f: muster apply -f %s", args[0]))
			}
			return nil
		},
		RunE: func(c *cobra.Command, _ []string) error { return f.run(c) },
	}
	f.access.Add(c)
	c.Flags().StringArrayVarP(&f.source.Paths, "filename", "f", nil, "`PATH` of a manifest file or directory, a URL, or - for standard input (repeatable)")
	c.Flags().BoolVarP(&f.source.Recursive, "recursive", "R", false, "read the directories in --filename recursively")
	cmdline.AddNamespaceFlag(c, &f.namespace)
	c.Flags().BoolVar(&f.atomic, "atomic", false, "apply all objects in one transaction, or none if any is rejected")
	c.Flags().BoolVar(&f.wait, "wait", false, "wait until all objects are ready, and report what is blocking them")
	c.Flags().StringVar(&f.dryRun, "dry-run", "none", "none, or server to validate the objects on the server without storing them")
	c.Flags().Lookup("dry-run").NoOptDefVal = "server"
	c.Flags().StringVar(&f.manager, "field-manager", "muster", "name of the field manager that owns the applied fields")
	c.Flags().BoolVar(&f.serverSide, "server-side", true, "accepted for compatibility with kubectl; server-side apply is always used")
	_ = c.Flags().MarkHidden("server-side") // cannot fail: the flag exists
	c.Flags().BoolVar(&f.force, "force-conflicts", false, "take ownership of fields that conflict with another field manager")
	c.Flags().StringVar(&f.validate, "validate", "strict", "how to handle unknown and duplicate fields: strict rejects them, warn drops them with a warning, ignore drops them silently")
	c.Flags().DurationVar(&f.timeout, "timeout", 5*time.Minute, "time limit for the whole command, including retries and --wait; 0 disables the limit")
	return c
}

func (f *applyFlags) run(c *cobra.Command) error {
	if len(f.source.Paths) == 0 {
		return cmdline.UsageError(errors.New("muster apply needs -f PATH: a manifest file or directory, or - for standard input"))
	}
	if err := cmdline.OneOf("dry-run", f.dryRun, "none", "server"); err != nil {
		return err
	}
	if err := cmdline.OneOf("validate", f.validate, "strict", "warn", "ignore"); err != nil {
		return err
	}
	if f.wait && f.dryRun == "server" {
		return cmdline.UsageError(errors.New("--wait cannot be combined with --dry-run"))
	}
	if !f.serverSide {
		return cmdline.UsageError(errors.New("muster apply always uses server-side apply: for client-side apply, use kubectl apply"))
	}
	f.source.Stdin, f.source.Lenient = cmdline.Stdin(c), f.validate != "strict"
	manifests, err := f.source.Read(c.Context())
	if err != nil {
		return err
	}
	access, client, err := f.access.Connect()
	if err != nil {
		return err
	}
	defer client.Close()
	ctx := c.Context()
	if f.timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, f.timeout)
		defer cancel()
	}
	return apply.Run(ctx, apply.Config{
		Client: client, Namespace: cmp.Or(f.namespace, access.Namespace), Manager: f.manager, Atomic: f.atomic,
		DryRun: f.dryRun == "server", Wait: f.wait, Logs: apply.TailLogs(access), Options: f.options(), Out: c.OutOrStdout(), Err: c.ErrOrStderr(),
	}, manifests)
}

func (f *applyFlags) options() []sdk.WriteOption {
	var out []sdk.WriteOption
	if f.force {
		out = append(out, sdk.Force())
	}
	switch f.validate {
	case "warn":
		out = append(out, sdk.Lenient(func(string) {})) // the transaction's warnings are printed instead
	case "ignore":
		out = append(out, sdk.Lenient(nil))
	}
	return out
}
