package record

import (
	"bytes"

	"github.com/musterhq/muster/internal/model/application"
	historyv1 "github.com/musterhq/muster/proto/muster/history/v1"
)

// isApplicationRecord reports whether a change is that of an application's record. A record is the application's status:
// every deployment rewrites it, some after each step. Its updates are therefore not recorded, and its creation and deletion
// count as a controller's, whoever deploys.
func isApplicationRecord(r *historyv1.Record, metadata []byte) bool {
	if r.Resource != "configmaps" && r.Resource != secrets {
		return false
	}
	_, hasName := application.IDOfRecord(r.Namespace, r.Name)
	return hasName && bytes.Contains(metadata, []byte(application.Label))
}
