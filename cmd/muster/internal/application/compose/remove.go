package compose

import (
	"context"
	"slices"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/unit"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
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
	return c.Watch(ctx, watched.AllKinds, func(ctx context.Context, v *watched.View) error {
		s := v.Now()
		if err := c.checkName(s); err != nil {
			return err
		}
		names, err := c.selected(s, o.Selection)
		if err != nil {
			return err
		}
		units := slices.DeleteFunc(c.UnitsOf(s, names), func(u *unit.Unit) bool { return !o.Stop && !u.IsIdle(s) })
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

// anonymousClaims returns the anonymous volumes that only the units use.
func (c *Client) anonymousClaims(s watched.Snapshot, units []*unit.Unit) (claims []sdk.Object) {
	for _, claim := range c.Claims(s) {
		used, otherUser := unit.UsersOf(s, claim.Name, units)
		if used && otherUser == "" && claim.Annotations[translate.AnnotationMount] == translate.MountAnonymous {
			claims = append(claims, claim)
		}
	}
	return claims
}
