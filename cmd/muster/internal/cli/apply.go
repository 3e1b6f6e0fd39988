package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/application/apply"
	"github.com/musterhq/muster/cmd/muster/internal/application/apply/kustomize"
	"github.com/musterhq/muster/cmd/muster/internal/application/inventory"
	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/client/cluster/floor"
	"github.com/musterhq/muster/cmd/muster/internal/client/manifest"
	"github.com/musterhq/muster/sdk"
)

// applyFlags are the flags of `muster apply`.
type applyFlags struct {
	access          accessFlags
	source          manifest.Source
	kustomization   string
	inventory       string
	confirmed       []string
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
		Use:   "apply (-f PATH | -k DIRECTORY)",
		Short: "Create or update objects from manifests",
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

With --prune NAME, the objects are recorded in the inventory NAME in --namespace. After
a successful apply, the objects that have left the manifests are deleted. Objects that
can have data, such as PVCs, StatefulSets, namespaces, CRDs and custom resources, are
held until you confirm them with --confirm-prune. Everything is held if most workloads
would be deleted. --prune also keeps autoscaled replicas, and replaces changed Jobs.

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

  # Apply a kustomization, and delete the objects that it no longer has
  muster apply --wait --prune shop -n shop -k overlays/production

  # Apply a Helm chart from standard input
  helm template shop | muster apply --atomic --wait -n shop -f -

  # Validate on the server without storing anything
  muster apply --atomic --dry-run=server -f shop/`,
		Args: func(_ *cobra.Command, args []string) error {
			// kubectl's --prune is a switch.
			if strings.HasPrefix(f.inventory, "-") || f.inventory == "true" || f.inventory == "false" {
				return cmdline.UsageError(errors.New("--prune takes the name of an inventory, such as --prune shop"))
			}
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
	c.Flags().StringVarP(&f.kustomization, "kustomize", "k", "", "`DIRECTORY` of a kustomization to render and apply, instead of --filename")
	c.Flags().StringVar(&f.inventory, "prune", "", "record the objects in the inventory `NAME`, and delete those that have left the manifests since an earlier apply")
	c.Flags().StringSliceVar(&f.confirmed, "confirm-prune", nil, "`UID` of an object that --prune has held, to delete it with its data (repeatable, or separated by commas)")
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
	c.Flags().DurationVar(&f.timeout, "timeout", 5*time.Minute, "time limit for the whole command, including retries and --wait; with --prune, it restarts after the steps of a checked rollout, and for pruning; 0 disables the limit")
	return c
}

func (f *applyFlags) check(c *cobra.Command) error {
	switch {
	case len(f.source.Paths) == 0 && f.kustomization == "":
		return cmdline.UsageError(errors.New("muster apply needs -f PATH: a manifest file or directory, or - for standard input; or -k DIRECTORY for a kustomization"))
	case f.kustomization != "" && (len(f.source.Paths) > 0 || f.source.Recursive):
		return cmdline.UsageError(errors.New("-k cannot be combined with -f or -R: list the files in the kustomization's resources"))
	case len(f.confirmed) > 0 && f.inventory == "":
		return cmdline.UsageError(errors.New("--confirm-prune needs --prune NAME"))
	}
	if err := inventory.ValidateName(f.inventory); err != nil && c.Flags().Changed("prune") {
		return cmdline.UsageError(err)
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
	return nil
}

func (f *applyFlags) read(c *cobra.Command) ([]manifest.Manifest, error) {
	if f.kustomization != "" {
		return kustomize.Build(f.kustomization, nil)
	}
	f.source.Stdin = cmdline.Stdin(c)
	f.source.Lenient = f.validate != "strict"
	return f.source.Read(c.Context())
}

func (f *applyFlags) run(c *cobra.Command) error {
	if err := f.check(c); err != nil {
		return err
	}
	manifests, err := f.read(c)
	if err != nil {
		return err
	}
	access, client, err := f.access.Connect()
	if err != nil {
		return err
	}
	defer client.Close()
	cfg := apply.Config{
		Client: client, Namespace: cmp.Or(f.namespace, access.Namespace), Manager: f.manager, Atomic: f.atomic,
		DryRun: f.dryRun == "server", Wait: f.wait, Logs: apply.TailLogs(access), Options: f.options(), Out: c.OutOrStdout(), Err: c.ErrOrStderr(),
	}
	ctx, cancel := f.withTimeout(c.Context())
	defer cancel()
	if err := floor.Check(ctx, client); err != nil {
		return err
	}
	if f.inventory != "" {
		return f.applyAndPrune(c.Context(), cfg, manifests)
	}
	return apply.Run(ctx, cfg, manifests)
}

func (f *applyFlags) withTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	if f.timeout <= 0 {
		return context.WithCancel(ctx)
	}
	return context.WithTimeout(ctx, f.timeout)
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
