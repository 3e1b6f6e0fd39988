package compose

import (
	"context"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/report"
	"github.com/musterhq/muster/cmd/muster/internal/client/volume/volumeclient"
	trashv1 "github.com/musterhq/muster/proto/muster/trash/v1"
	"github.com/musterhq/muster/sdk"
)

// trashed returns the names of the deleted PVCs whose data has arrived in the trash.
func (c *Client) trashed(ctx context.Context, claims []sdk.Object) (names []string) {
	if len(claims) == 0 {
		return nil
	}
	listed, _ := volumeclient.ListTrash(ctx, c.API, c.Namespace) // Without a list, nothing is promised.
	for _, claim := range claims {
		for _, e := range listed.GetEntries() {
			isRestorable := e.GetReason() == trashv1.Reason_REASON_DELETED && !e.GetEvicted()
			if e.GetClaim().GetUid() == string(claim.GetUID()) && isRestorable {
				names = append(names, claim.GetName())
			}
		}
	}
	return names
}

// reportTrash says which deleted PVCs can be restored.
func (c *Client) reportTrash(ctx context.Context, claims []sdk.Object) {
	if names := c.trashed(ctx, claims); len(names) > 0 {
		// The volumes are deleted, whether or not this advice can be written.
		_ = c.Report.Show(report.Trash{Project: c.Project, Namespace: c.Namespace, Claims: names})
	}
}
