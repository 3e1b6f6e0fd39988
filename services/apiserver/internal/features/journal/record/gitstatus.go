package record

import (
	"bytes"
	"strings"

	"github.com/musterhq/muster/internal/model/composemeta"
	"github.com/musterhq/muster/internal/model/gitstatus"
	"github.com/musterhq/muster/internal/model/inventorymeta"
	"github.com/musterhq/muster/internal/security/access"
	historyv1 "github.com/musterhq/muster/proto/muster/history/v1"
)

// reportsGitStatus reports whether the runner of a Git source writes its own status, or that of followed tags. Like any
// other status, the updates are not recorded. Each may have 1 MiB, so they would soon evict what the runner deploys.
func reportsGitStatus(r *historyv1.Record, metadata []byte) bool {
	if r.Resource != "configmaps" || r.Impersonator != "" || r.GitSource != "" {
		return false
	}
	source, isRunner := strings.CutPrefix(r.User, access.ServiceAccountPrefix+r.Namespace+":"+gitstatus.Name(""))
	return isRunner && (r.Name == gitstatus.StatusName(source) || bytes.Contains(metadata, []byte(composemeta.FollowedTagsLabel)))
}

// updatesInventory reports whether a runner updates an inventory. It does so several times in each deploy, so these
// updates count as a controller's, which queries omit by default.
func updatesInventory(r *historyv1.Record, metadata []byte) bool {
	return r.GitSource != "" && r.Resource == "configmaps" && r.Action == historyv1.Action_ACTION_UPDATE &&
		bytes.Contains(metadata, []byte(inventorymeta.FormatLabel))
}
