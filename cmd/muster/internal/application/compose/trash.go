package compose

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/report"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/workload"
	"github.com/musterhq/muster/cmd/muster/internal/client/volume/volumeclient"
	"github.com/musterhq/muster/internal/text/printable"
	trashv1 "github.com/musterhq/muster/proto/muster/trash/v1"
	"github.com/musterhq/muster/sdk"
)

// checkHeld returns an error if removing the units' pods would complete the deletion of a PVC and delete its data,
// unless the user discards that PVC. The server rejects updates for this reason, but cannot tell what a deletion is for.
func (c *Client) checkHeld(ctx context.Context, s watched.Snapshot, units []*unit, discarded ...sdk.Object) error {
	var errs []error
	for _, u := range units {
		held, err := volumeclient.HeldBy(ctx, c.API, workload.Pods(s, u.workload)...)
		if err != nil {
			return err
		}
		for _, h := range held {
			isDiscarded := slices.ContainsFunc(discarded, func(o sdk.Object) bool { return o.GetUID() == h.Claim.UID })
			if h.Destroys() && !isDiscarded {
				errs = append(errs,
					fmt.Errorf("service %s keeps running: %s. To discard the data, delete the pods with kubectl", u.name(), h))
			}
		}
	}
	return errors.Join(errs...)
}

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
		c.Report.Show(report.Trash{Namespace: c.Namespace, Claims: names, IDs: ids})
	}
}
