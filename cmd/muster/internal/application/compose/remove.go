package compose

import (
	"context"
	"slices"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/stopped"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/workload"
	"github.com/musterhq/muster/sdk"
)

// RemoveOptions are the arguments and flags of `muster compose rm`.
type RemoveOptions struct {
	Selection
	// Stop includes the running services, and Volumes deletes the services' anonymous volumes.
	Stop, Volumes bool
	Confirm       Confirm
}

// Remove is Down for the services that do not run.
func (c *Client) Remove(ctx context.Context, o RemoveOptions) error {
	return c.watch(ctx, watched.AllKinds, func(ctx context.Context, v *watched.View) error {
		s := v.Now()
		if err := c.checkName(s); err != nil {
			return err
		}
		names, err := c.selected(s, o.Selection)
		if err != nil {
			return err
		}
		units := slices.DeleteFunc(c.unitsOf(s, names), func(u *unit) bool { return !o.Stop && !u.isIdle(s) })
		if len(units) == 0 {
			c.Report.Warnf("project %s has no stopped services to remove in namespace %s", c.Project, c.Namespace)
			return nil
		}
		r := newRemoval(s, units, names)
		if o.Volumes {
			r.claims = c.anonymousClaims(s, r.units)
		}
		return c.tearDown(ctx, v, r, o.Confirm)
	})
}

// isIdle reports whether none of a unit's services will run until a command starts it.
func (u *unit) isIdle(s watched.Snapshot) bool {
	if stopped.Is(u.workload) || workload.IsScheduled(u.workload) {
		return stopped.Is(u.workload)
	}
	pods := slices.DeleteFunc(workload.Replicas(s, u.workload), workload.Terminating)
	isSettled := len(pods) > 0 || succeeded(u.workload, pods) || stopped.Replicas(u.workload) == 0
	return isSettled && !anyRuns(pods, u.services)
}

// anonymousClaims returns the anonymous volumes that only the units use.
func (c *Client) anonymousClaims(s watched.Snapshot, units []*unit) (claims []sdk.Object) {
	for _, claim := range c.claims(s) {
		used, otherUser := usersOf(s, claim.Name, units)
		if used && otherUser == "" && claim.Annotations[translate.AnnotationMount] == translate.MountAnonymous {
			claims = append(claims, claim)
		}
	}
	return claims
}
