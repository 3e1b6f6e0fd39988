package cli

import (
	"encoding/json"
	"time"

	"github.com/musterhq/muster/cmd/muster/internal/client/volume/backuprestore"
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
	result := restoreResult{Object: r.GetSubject(), State: backuprestore.State(r), Message: r.GetMessage(), Bytes: r.GetTotalBytes()}
	result.Manifest = json.RawMessage(r.GetManifest())
	if r.GetTaken() != nil {
		result.Taken = r.GetTaken().AsTime()
	}
	switch at, known := all.index[result.Object]; {
	case r.GetState() == volumev1.RestoreNamespaceResponse_STATE_SELECTED:
		all.Backup, all.Taken = result.Object, result.Taken
	case known:
		result.Note = all.Results[at].Note
		if all.Results[at].State == "created" {
			result.Note = all.Results[at].Message
		}
		all.Results[at] = result
	default:
		all.index[result.Object], all.Results = len(all.Results), append(all.Results, result)
	}
}
