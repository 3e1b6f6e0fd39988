package compose

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/workload"
	"github.com/musterhq/muster/cmd/muster/internal/application/policy/prune"
	"github.com/musterhq/muster/internal/model/imagevolume"
	"github.com/musterhq/muster/sdk"
)

// renews reports whether --renew-anon-volumes applies to a unit.
func (d *deployment) renews(u *unit) bool {
	return d.RenewAnonymous && (len(d.Services) == 0 || u.hasAny(d.Services) || d.AlwaysRecreateDeps)
}

// renewal returns the PVCs that --renew-anon-volumes replaces, and the deployed workloads that must stop for that.
func (d *deployment) renewal() (stopping []*unit, claims []sdk.Object) {
	var renewed, users []string
	for _, u := range d.units {
		for _, svc := range u.services {
			// A service keeps its volumes if it only shares the pod of a named service.
			isNeighbour := u.hasAny(d.Services) && !slices.Contains(d.Services, svc.Name)
			if d.renews(u) && !isNeighbour {
				renewed = append(renewed, svc.Name)
			}
		}
	}
	for _, v := range d.volumes() {
		if !slices.Contains(renewed, d.plan.Mounts.Anonymous[v.Claim]) {
			continue
		}
		users = append(users, v.Services...)
		if claim := claimIn(d.before, v.Claim); claim != nil {
			claims = append(claims, claim)
		}
	}
	stopping = slices.DeleteFunc(d.deployed(d.before), func(u *unit) bool { return !u.hasAny(renewed) || !u.hasAny(users) })
	return stopping, claims
}

func (d *deployment) checkRenewal() error {
	stopping, claims := d.renewal()
	var errs []error
	for _, claim := range claims {
		if _, user := usersOf(d.before, claim.GetName(), slices.Concat(stopping, d.orphans)); user != "" {
			errs = append(errs, fmt.Errorf("volume %s cannot be renewed, because %s uses it: name that service too, or remove it",
				claim.GetName(), user))
		}
	}
	return errors.Join(errs...)
}

// renewVolumes deletes the anonymous volumes, whose nodes move the data to the trash. `up` then continues as after `down`.
func (d *deployment) renewVolumes(ctx context.Context) error {
	d.warnOfUnrenewed()
	stopping, claims := d.renewal()
	if len(stopping)+len(claims) == 0 {
		return nil
	}
	stopping = append(stopping, d.orphans...)
	if err := unchanged(d.checkRenewal(), d.checkHeld(ctx, d.before, stopping)); err != nil {
		return err
	}
	if err := d.stop(ctx, d.view, stopping, nil); err != nil {
		return err
	}
	if err := prune.Delete(ctx, d.API, claims); err != nil {
		return err
	}
	if err := d.awaitClaims(ctx, d.view, claims); err != nil {
		return err
	}
	d.before = maps.Clone(d.before)
	for _, claim := range claims {
		delete(d.before, watched.KeyOf(claim))
	}
	for _, u := range d.units {
		u.replaced = slices.ContainsFunc(stopping, func(old *unit) bool { return old.name() == u.name() })
	}
	names, ids := d.trashed(ctx, claims)
	if len(ids) > 0 {
		_, _ = fmt.Fprintf(d.Report.Log(), "The old data of %s is in the trash. To bring it back, run down, and: "+
			"muster volume trash restore %s -n %s --overwrite\n", strings.Join(names, ", "), strings.Join(ids, " "), d.Namespace)
	}
	return nil
}

// warnOfUnrenewed reports the VOLUMEs that Docker has in an anonymous volume, and Muster in the mount above them.
func (d *deployment) warnOfUnrenewed() {
	for _, u := range d.units {
		spec := &workload.Template(u.workload).Spec
		for _, svc := range u.services {
			for _, target := range d.knownVolumes(svc.Name) {
				place, persists := imagevolume.Locate(spec, workload.Container(spec, svc.Container), target)
				if d.renews(u) && persists && place.Below != "" {
					d.Report.Warnf("service %s: the image's VOLUME %s is not renewed, because its files are in the mount at %s",
						svc.Name, target, place.Mount.MountPath)
				}
			}
		}
	}
}
