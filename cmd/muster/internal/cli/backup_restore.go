package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/musterhq/muster/cmd/muster/internal/bytesize"
	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/grpccall"
	"github.com/musterhq/muster/internal/model/objectdiff"
	volumev1 "github.com/musterhq/muster/proto/muster/volume/v1"
	"github.com/musterhq/muster/services/apiserver/backup"
)

func newBackupRestore() *cobra.Command {
	var flags accessFlags
	var keyFile string
	var dryRun bool
	var output cmdline.OutputFlag
	request := &volumev1.RestoreNamespaceRequest{}
	c := &cobra.Command{
		Use:   "restore --namespace NAMESPACE",
		Short: "Restore a namespace or a PVC from a backup into the running cluster",
		Long: `Restore a namespace with its objects and volume data, or one PersistentVolumeClaim
(PVC), from a backup in the server's destination.

Each volume gets the data of the newest backup that has it, and its pods wait for that
data. A volume is restored once a pod that uses it is scheduled, even if you interrupt
this command. Repeat the command to continue an interrupted restore. Without --pvc,
--from and --into, a retained volume is bound again instead, because it is newer.

Nothing is overwritten: objects and PVCs that exist are left unchanged. The command
fails if a volume does not get its data, and restores that volume's workloads stopped.
Unfinished Jobs are restored suspended, and checked rollouts at their stable revision.

To restore a whole cluster, use ` + "`muster snapshot restore`" + `.`,
		Example: `  # Preview the restore of a deleted namespace, and then restore it
  muster backup restore --namespace shop --dry-run
  muster backup restore --namespace shop

  # Restore a PVC alongside the present one
  muster backup restore --namespace shop --pvc data-db-0 --as data-old`,
		Args: cmdline.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			switch {
			case request.GetNamespace() == "":
				return cmdline.UsageError(errors.New("--namespace is required; to restore a whole cluster, use `muster snapshot restore`"))
			case request.GetTargetClaim() != "" && request.GetClaim() == "":
				return cmdline.UsageError(errors.New("--as requires --pvc; to restore into another namespace, use --into"))
			case request.GetKeepExisting() && request.GetClaim() != "":
				return cmdline.UsageError(errors.New("--keep-existing cannot be combined with --pvc; to restore alongside a PVC, use --as"))
			}
			if keyFile != "" {
				keys, err := backup.ReadKeys(keyFile, backup.KeyFiles{})
				if err != nil {
					return fmt.Errorf("--key-file: %w", err)
				}
				for _, key := range keys {
					request.Keys = append(request.Keys, string(key))
				}
			}
			_, client, err := flags.Connect()
			if err != nil {
				return err
			}
			defer client.Close()
			next, err := startRestore(c.Context(), volumev1.NewRestoreServiceClient(client.Conn()), request, dryRun)
			if err != nil {
				return grpccall.Wrap("restore", err)
			}
			if output.IsTable() {
				return printRestore(c.OutOrStdout(), cmdline.Progress(c), request, dryRun, next)
			}
			results := restoreResults{DryRun: dryRun, Results: []restoreResult{}, index: map[string]int{}}
			steps := c.ErrOrStderr() // Standard output has only the document.
			if cmdline.Progress(c) == io.Discard {
				steps = io.Discard
			}
			err = printRestore(io.Discard, steps, request, dryRun, func() (*volumev1.RestoreNamespaceResponse, error) {
				r, err := next()
				if err == nil {
					results.add(r)
				}
				return r, err
			})
			return cmp.Or(output.Print(c.OutOrStdout(), results, nil), err)
		},
	}
	flags.Add(c)
	output.Add(c)
	f := c.Flags()
	f.StringVarP(&request.Namespace, "namespace", "n", "", "`NAMESPACE` in the backup to restore from (required)")
	f.StringVar(&request.Claim, "pvc", "", "restore only the PVC with this `NAME`, and its data")
	f.StringVar(&request.TargetClaim, "as", "", "new `NAME` for the PVC in --pvc")
	f.StringVar(&request.TargetNamespace, "into", "", "`NAMESPACE` to restore into (default: the one in --namespace)")
	f.StringVar(&request.Backup, "from", "", "`BACKUP` to restore, from muster backup list (default: the newest that has the namespace, and the newest that has each volume's data)")
	f.BoolVar(&request.KeepExisting, "keep-existing", false, "accept the present data of the PVCs that exist, instead of failing for each of them")
	f.BoolVar(&dryRun, "dry-run", false, "show what would be restored without changing anything")
	f.StringVar(&keyFile, "key-file", "", "recovery key `FILE`, for a backup of another cluster or of this cluster before its restore")
	return c
}

// nextReport returns a restore's next report, or io.EOF.
type nextReport = func() (*volumev1.RestoreNamespaceResponse, error)

// startRestore uses a separate method for a dry run, because an older server would ignore a field and restore.
func startRestore(ctx context.Context, client volumev1.RestoreServiceClient, request *volumev1.RestoreNamespaceRequest, dryRun bool) (nextReport, error) {
	if !dryRun {
		stream, err := client.RestoreNamespace(ctx, request)
		if err != nil {
			return nil, err
		}
		return stream.Recv, nil
	}
	stream, err := client.PreviewRestore(ctx, &volumev1.PreviewRestoreRequest{Restore: request})
	return func() (*volumev1.RestoreNamespaceResponse, error) {
		r, err := stream.Recv()
		return r.GetStep(), err
	}, err
}

// restoreResults is the output for scripts: the backup, and the last state of each object.
type restoreResults struct {
	Backup  string          `json:"backup,omitempty"`
	Taken   time.Time       `json:"taken,omitzero"`
	DryRun  bool            `json:"dryRun,omitempty"`
	Results []restoreResult `json:"results"`
	// index maps an object to its result.
	index map[string]int
}

type restoreResult struct {
	Object  string `json:"object"`
	State   string `json:"state"`
	Message string `json:"message,omitempty"`
	// Note is what the plan said about a PVC whose transfer was reported later.
	Note string `json:"note,omitempty"`
	// Manifest is an object that was not created.
	Manifest json.RawMessage `json:"manifest,omitempty"`
	// Taken and Bytes describe the data of a PVC.
	Taken time.Time `json:"taken,omitzero"`
	Bytes int64     `json:"bytes,omitempty"`
}

func (all *restoreResults) add(r *volumev1.RestoreNamespaceResponse) {
	result := restoreResult{Object: r.GetSubject(), State: restoreState(r), Message: r.GetMessage(), Bytes: r.GetTotalBytes()}
	result.Manifest = json.RawMessage(r.GetManifest())
	if r.GetTaken() != nil {
		result.Taken = r.GetTaken().AsTime()
	}
	switch at, known := all.index[result.Object]; {
	case r.GetState() == volumev1.RestoreNamespaceResponse_STATE_SELECTED:
		all.Backup, all.Taken = result.Object, result.Taken
	case known:
		if result.Note = all.Results[at].Note; all.Results[at].State == "created" {
			result.Note = all.Results[at].Message
		}
		all.Results[at] = result
	default:
		all.index[result.Object], all.Results = len(all.Results), append(all.Results, result)
	}
}

func restoreState(r *volumev1.RestoreNamespaceResponse) string {
	return strings.ToLower(strings.TrimPrefix(r.GetState().String(), "STATE_"))
}

// printRestore prints results to out and progress to steps. It returns an error if anything was not restored.
func printRestore(out, steps io.Writer, request *volumev1.RestoreNamespaceRequest, dryRun bool, next nextReport) error {
	failures, waiting, transferring := map[string]bool{}, map[string]bool{}, map[string]bool{}
	for {
		r, err := next()
		switch {
		case status.Code(err) == codes.Unimplemented && dryRun:
			return errors.New("the server's version cannot preview a restore: upgrade all servers")
		case status.Code(err) == codes.Unimplemented:
			return errors.New("the server's version cannot restore into a running cluster: upgrade all servers")
		case errors.Is(err, io.EOF) && len(failures) > 0 && dryRun:
			return fmt.Errorf("nothing was changed; the restore would be incomplete: %d would fail", len(failures))
		case errors.Is(err, io.EOF) && len(failures) > 0:
			return fmt.Errorf("the restore is incomplete: %d failed", len(failures))
		case errors.Is(err, io.EOF) && dryRun:
			_, err := fmt.Fprintln(out, "This was a dry run: nothing was changed.")
			return err
		case errors.Is(err, io.EOF) && len(waiting) > 0:
			_, err := fmt.Fprintf(out, "A waiting PVC gets its data when a pod uses it. To follow the restore: kubectl describe pvc -n %s\n", cmp.Or(request.GetTargetNamespace(), request.GetNamespace()))
			return err
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return grpccall.Wrap("restore", err)
		}
		to, text := out, restoreState(r)
		taken := r.GetTaken().AsTime().Format("2006-01-02 15:04 MST")
		delete(waiting, r.GetSubject())
		switch r.GetState() {
		case volumev1.RestoreNamespaceResponse_STATE_SELECTED:
			text = "taken " + taken
		case volumev1.RestoreNamespaceResponse_STATE_CREATED:
			if dryRun {
				text = "would be created"
			}
			if r.GetTaken() != nil {
				text += " for " + bytesize.Format(r.GetTotalBytes()) + " as of " + taken
			}
		case volumev1.RestoreNamespaceResponse_STATE_EXISTS:
			// A PVC has kept other data instead of the backup's.
			if transferring[r.GetSubject()] || request.GetClaim() != "" && r.GetMessage() != "" && strings.HasPrefix(r.GetSubject(), "PersistentVolumeClaim/") {
				failures[r.GetSubject()] = true
			}
		case volumev1.RestoreNamespaceResponse_STATE_FAILED:
			failures[r.GetSubject()] = true
		case volumev1.RestoreNamespaceResponse_STATE_WAITING:
			to, waiting[r.GetSubject()] = steps, true
		case volumev1.RestoreNamespaceResponse_STATE_RESTORING:
			to, text = steps, "restoring, "+bytesize.Format(r.GetBytes())+" of "+bytesize.Format(r.GetTotalBytes())
		case volumev1.RestoreNamespaceResponse_STATE_RESTORED:
			text = "restored " + bytesize.Format(r.GetTotalBytes()) + " as of " + taken
		default:
		}
		transferring[r.GetSubject()] = r.GetTaken() != nil
		if r.GetMessage() != "" {
			text += ": " + r.GetMessage()
		}
		if _, err := fmt.Fprintln(to, objectdiff.Printable(r.GetSubject()+" "+text)); err != nil {
			return err
		}
	}
}
