package cli

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/grpccall"
	"github.com/musterhq/muster/internal/text/bytesize"
	"github.com/musterhq/muster/internal/text/printable"
	volumev1 "github.com/musterhq/muster/proto/muster/volume/v1"
)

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

const dryRunNotice = "This was a dry run: nothing was changed."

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
			isClaim := strings.HasPrefix(r.GetSubject(), "PersistentVolumeClaim/")
			if transferring[r.GetSubject()] || request.GetClaim() != "" && r.GetMessage() != "" && isClaim {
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
