// Package backuprestore restores a namespace from a backup, and prints the server's reports.
package backuprestore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/grpccall"
	"github.com/musterhq/muster/internal/process/instant"
	"github.com/musterhq/muster/internal/text/bytesize"
	"github.com/musterhq/muster/internal/text/printable"
	volumev1 "github.com/musterhq/muster/proto/muster/volume/v1"
	"github.com/musterhq/muster/sdk"
)

// Next returns a restore's next report, or io.EOF.
type Next = func() (*volumev1.RestoreNamespaceResponse, error)

// Start begins a restore or its dry run.
func Start(ctx context.Context, client volumev1.RestoreServiceClient, request *volumev1.RestoreNamespaceRequest, dryRun bool) (Next, error) {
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

// Missing returns a function that restores what a namespace lacks, and reports whether a PVC waits for a pod. Its output
// omits the objects that exist.
func Missing(client *sdk.Client) func(context.Context, io.Writer, *volumev1.RestoreNamespaceRequest, bool) (bool, error) {
	return func(ctx context.Context, out io.Writer, request *volumev1.RestoreNamespaceRequest, dryRun bool) (bool, error) {
		next, err := Start(ctx, volumev1.NewRestoreServiceClient(client.Conn()), request, dryRun)
		if err != nil {
			return false, grpccall.Wrap("restore", err)
		}
		waiting := map[string]bool{}
		changes := func() (*volumev1.RestoreNamespaceResponse, error) {
			for {
				r, err := next()
				delete(waiting, r.GetSubject())
				if r.GetState() == volumev1.RestoreNamespaceResponse_STATE_WAITING {
					waiting[r.GetSubject()] = true
				}
				isUnchanged := r.GetState() == volumev1.RestoreNamespaceResponse_STATE_EXISTS && r.GetTaken() == nil
				if !isUnchanged && r.GetState() != volumev1.RestoreNamespaceResponse_STATE_SELECTED {
					return r, err
				}
			}
		}
		if !dryRun {
			err = Print(out, out, request, false, changes)
			return len(waiting) > 0, err
		}
		var preview strings.Builder
		err = Print(&preview, &preview, request, true, changes)
		_, _ = io.WriteString(out, strings.TrimSuffix(preview.String(), dryRunNotice+"\n"))
		return false, err
	}
}

// State returns the state of a report as a word.
func State(r *volumev1.RestoreNamespaceResponse) string {
	return strings.ToLower(strings.TrimPrefix(r.GetState().String(), "STATE_"))
}

const dryRunNotice = "This was a dry run: nothing was changed."

// Print prints results to out and progress to steps. It returns an error if anything was not restored.
func Print(out, steps io.Writer, request *volumev1.RestoreNamespaceRequest, dryRun bool, next Next) error {
	failures, waiting, transferring := map[string]bool{}, map[string]bool{}, map[string]bool{}
	for {
		r, err := next()
		switch {
		case errors.Is(err, io.EOF) && len(failures) > 0 && dryRun:
			return fmt.Errorf("nothing was changed; the restore would be incomplete: %d would fail", len(failures))
		case errors.Is(err, io.EOF) && len(failures) > 0:
			return fmt.Errorf("the restore is incomplete: %d failed", len(failures))
		case errors.Is(err, io.EOF) && dryRun:
			_, err := fmt.Fprintln(out, dryRunNotice)
			return err
		case errors.Is(err, io.EOF) && len(waiting) > 0:
			namespace := cmp.Or(request.GetTargetNamespace(), request.GetNamespace())
			_, err := fmt.Fprintf(out, "A waiting PVC gets its data when a pod uses it. To follow the restore: kubectl describe pvc -n %s\n", namespace)
			return err
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return grpccall.Wrap("restore", err)
		}
		to, text := out, State(r)
		taken := instant.Format(r.GetTaken().AsTime())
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
			isClaim := strings.HasPrefix(r.GetSubject(), "PersistentVolumeClaim/")
			if transferring[r.GetSubject()] || (request.GetClaim() != "" && r.GetMessage() != "" && isClaim) {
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
		if _, err := fmt.Fprintln(to, printable.Escape(r.GetSubject()+" "+text)); err != nil {
			return err
		}
	}
}
