package compose

import (
	"context"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/report"
	"github.com/musterhq/muster/cmd/muster/internal/client/volume/volumeclient"
	"github.com/musterhq/muster/internal/text/printable"
	trashv1 "github.com/musterhq/muster/proto/muster/trash/v1"
	"github.com/musterhq/muster/sdk"
)

// trashed returns the names and the IDs in the trash of the deleted PVCs whose data has arrived there.
func (c *Client) trashed(ctx context.Context, claims []sdk.Object) (names, ids []string) {
	if len(claims) == 0 {
		return nil, nil
	}
	listed, _ := volumeclient.ListTrash(ctx, c.API, c.Namespace) // Without a list, nothing is promised.
	for _, claim := range claims {
		for _, e := range listed.GetEntries() {
			isRestorable := e.GetReason() == trashv1.Reason_REASON_DELETED && !e.GetEvicted()
			if e.GetClaim().GetUid() == string(claim.GetUID()) && isRestorable {
				names = append(names, claim.GetName())
				ids = append(ids, printable.Escape(e.GetId()))
			}
		}
	}
	return names, ids
}

// reportTrash says which deleted PVCs can be restored.
func (c *Client) reportTrash(ctx context.Context, claims []sdk.Object) {
	if names, ids := c.trashed(ctx, claims); len(ids) > 0 {
		// The volumes are deleted, whether or not this advice can be written.
		_ = c.Report.Show(report.Trash{Namespace: c.Namespace, Claims: names, IDs: ids})
	}
}
