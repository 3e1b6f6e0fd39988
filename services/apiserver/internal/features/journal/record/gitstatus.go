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
	if r.Resource != "configmaps" || r.GitSource != "" {
		return false
	}
	source := runnerOf(r)
	return source != "" && (r.Name == gitstatus.StatusName(source) || bytes.Contains(metadata, []byte(composemeta.FollowedTagsLabel)))
}

// isGitRoutine reports whether a runner updates an inventory, or has a pod pull an image for Compose. It does so in
// each deploy and in each check of a tag, so these changes count as a controller's, which queries omit by default.
func isGitRoutine(r *historyv1.Record, metadata []byte) bool {
	switch {
	case runnerOf(r) == "":
		return false
	case r.Resource == pods:
		return bytes.Contains(metadata, []byte(composemeta.Manager))
	}
	return r.Resource == "configmaps" && r.Action == historyv1.Action_ACTION_UPDATE && bytes.Contains(metadata, []byte(inventorymeta.FormatLabel))
}

// runnerOf returns the source whose ServiceAccount has made a change, or "".
func runnerOf(r *historyv1.Record) string {
	account, isAccount := strings.CutPrefix(r.User, access.ServiceAccountPrefix)
	if !isAccount || r.Impersonator != "" {
		return ""
	}
	namespace, source, _ := strings.Cut(account, ":"+gitstatus.Name(""))
	if !gitstatus.Reaches(namespace, r.Namespace) {
		return ""
	}
	return source
}
