package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/grpccall"
	"github.com/musterhq/muster/cmd/muster/internal/client/volume/backuprestore"
	"github.com/musterhq/muster/cmd/muster/internal/client/volume/volumeclient"
	volumev1 "github.com/musterhq/muster/proto/muster/volume/v1"
	"github.com/musterhq/muster/services/apiserver/backup"
)

// restoreOptions are the flags of `muster backup restore`.
type restoreOptions struct {
	access  accessFlags
	output  cmdline.OutputFlag
	request *volumev1.RestoreNamespaceRequest
	keyFile string
	dryRun  bool
}

func newBackupRestore() *cobra.Command {
	request := &volumev1.RestoreNamespaceRequest{}
	o := &restoreOptions{request: request}
	c := &cobra.Command{
		Use:   "restore --namespace NAMESPACE",
		Short: "Copy a namespace from a backup, or restore only its missing objects",
		Long: `To get lost data back, use muster restore. This command is for the other cases: a copy in
another namespace (--into), another cluster's backup (--key-file), and objects that are
missing from a namespace whose data must stay (--keep-existing). It restores a namespace,
or one PersistentVolumeClaim (PVC), from a backup in the cluster's destination. To use
a former destination, give the backup's full URL or path in --from.

Each volume gets the data of the newest backup that has it, and its pods wait for that
data. A volume is restored once a pod that uses it is scheduled, even if you interrupt
this command. Repeat the command to continue an interrupted restore. Without --pvc,
--from and --into, a retained volume is bound again instead, because it is newer.

Nothing is overwritten: objects and PVCs that exist are left unchanged. The command
fails if a volume does not get its data, and restores that volume's workloads stopped.
So is a workload whose host path lacks its data, and a copy of a workload that writes
to a host path or an NFS export, because the copy would use the original's files.
Unfinished Jobs are restored suspended, and checked rollouts at their stable revision.

To restore a whole cluster, use ` + "`muster backup restore-cluster`" + `.`,
		Example: `  # Restore a copy alongside the original
  muster backup restore --namespace shop --into shop-copy

  # Restore a namespace of another cluster
  muster backup restore --namespace shop --key-file recovery.key

  # Preview the restore of missing objects
  muster backup restore --namespace shop --keep-existing --dry-run`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) > 0 {
				return cmdline.UsageError(errors.New(
					"select a backup with --from; to restore a whole cluster, use `muster backup restore-cluster`"))
			}
			return nil
		},
		RunE: func(c *cobra.Command, _ []string) error { return o.run(c) },
	}
	o.access.Add(c)
	o.output.Add(c)
	f := c.Flags()
	f.StringVarP(&request.Namespace, "namespace", "n", "", "`NAMESPACE` in the backup to restore from (required)")
	f.StringVar(&request.Claim, "pvc", "", "restore only the PVC with this `NAME`, and its data")
	f.StringVar(&request.TargetClaim, "as", "", "new `NAME` for the PVC in --pvc")
	f.StringVar(&request.TargetNamespace, "into", "", "`NAMESPACE` to restore into (default: the one in --namespace)")
	f.StringVar(&request.Backup, "from", "", "`BACKUP` to restore, from muster backup list (default: the newest that has the namespace, and the newest that has each volume's data)")
	f.BoolVar(&request.KeepExisting, "keep-existing", false, "accept the present data of the PVCs and host paths that exist, instead of failing for each of them")
	f.BoolVar(&o.dryRun, "dry-run", false, "show what would be restored without changing anything")
	f.StringVar(&o.keyFile, "key-file", "", "recovery key `FILE`, for a backup of another cluster")
	return c
}

// complete validates the request, and adds the keys.
func (o *restoreOptions) complete() (err error) {
	switch r := o.request; {
	case r.GetNamespace() == "":
		return cmdline.UsageError(errors.New("--namespace is required; to restore a whole cluster, use `muster backup restore-cluster`"))
	case r.GetTargetClaim() != "" && r.GetClaim() == "":
		return cmdline.UsageError(errors.New("--as requires --pvc; to restore into another namespace, use --into"))
	case r.GetKeepExisting() && r.GetClaim() != "":
		return cmdline.UsageError(errors.New("--keep-existing cannot be combined with --pvc; to restore alongside a PVC, use --as"))
	}
	o.request.Keys, err = readKeyFile(o.keyFile)
	return err
}

// readKeyFile returns the recovery keys in the file of --key-file, which may be unset.
func readKeyFile(file string) (texts []string, err error) {
	if file == "" {
		return nil, nil
	}
	keys, err := backup.ReadKeys(file, backup.KeyFiles{})
	if err != nil {
		return nil, fmt.Errorf("--key-file: %w", err)
	}
	for _, key := range keys {
		texts = append(texts, string(key))
	}
	return texts, nil
}

func (o *restoreOptions) run(c *cobra.Command) error {
	if err := o.complete(); err != nil {
		return err
	}
	_, client, err := o.access.Connect()
	if err != nil {
		return err
	}
	defer client.Close()
	volumeclient.NoteNewerTrash(c.Context(), client, c.ErrOrStderr(), o.request.GetNamespace(), o.request.GetClaim())
	next, err := backuprestore.Start(c.Context(), volumev1.NewRestoreServiceClient(client.Conn()), o.request, o.dryRun)
	if err != nil {
		return grpccall.Wrap("restore", err)
	}
	if o.output.IsTable() {
		return backuprestore.Print(c.OutOrStdout(), cmdline.Progress(c), o.request, o.dryRun, next)
	}
	return o.printDocument(c, next)
}

// printDocument prints the results for scripts, also if the restore fails.
func (o *restoreOptions) printDocument(c *cobra.Command, next backuprestore.Next) error {
	results := restoreResults{DryRun: o.dryRun, Results: []restoreResult{}, index: map[string]int{}}
	steps := c.ErrOrStderr() // Standard output has only the document. --quiet discards the steps.
	err := backuprestore.Print(io.Discard, steps, o.request, o.dryRun, func() (*volumev1.RestoreNamespaceResponse, error) {
		r, err := next()
		if err == nil {
			results.add(r)
		}
		return r, err
	})
	return cmp.Or(o.output.Print(c.OutOrStdout(), results, nil), err)
}
