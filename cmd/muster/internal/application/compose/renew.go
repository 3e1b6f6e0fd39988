package compose

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/txn"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/unit"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/update"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/workload"
	"github.com/musterhq/muster/cmd/muster/internal/application/policy/prune"
	"github.com/musterhq/muster/internal/model/imagevolume"
	"github.com/musterhq/muster/sdk"
)

// renews reports whether --renew-anon-volumes applies to a unit.
func (d *deployment) renews(u *unit.Unit) bool {
	return d.RenewAnonymous && (len(d.Services) == 0 || u.HasAny(d.Services) || d.AlwaysRecreateDeps)
}

// renewal returns the PVCs that --renew-anon-volumes replaces, and the deployed workloads that must stop for that.
func (d *deployment) renewal() (stopping []*unit.Unit, claims []sdk.Object) {
	var renewed, users []string
	for _, u := range d.Units {
		for _, svc := range u.Services {
			// A service keeps its volumes if it only shares the pod of a named service.
			isNeighbour := u.HasAny(d.Services) && !slices.Contains(d.Services, svc.Name)
			if d.renews(u) && !isNeighbour {
				renewed = append(renewed, svc.Name)
			}
		}
	}
	for _, v := range d.Volumes() {
		if !slices.Contains(renewed, d.Plan.Mounts.Anonymous[v.Claim]) {
			continue
		}
		users = append(users, v.Services...)
		if claim := update.ClaimIn(d.Before, v.Claim); claim != nil {
			claims = append(claims, claim)
		}
	}
	stopping = slices.DeleteFunc(d.Deployed(d.Before), func(u *unit.Unit) bool { return !u.HasAny(renewed) || !u.HasAny(users) })
	return stopping, claims
}

func (d *deployment) checkRenewal() error {
	stopping, claims := d.renewal()
	var errs []error
	for _, claim := range claims {
		if prune.IsKept(claim) {
			errs = append(errs, fmt.Errorf("volume %s cannot be renewed, because an annotation exempts it from pruning: "+
				"name only the other services, or remove the annotation", claim.GetName()))
		}
		if _, user := unit.UsersOf(d.Before, claim.GetName(), slices.Concat(stopping, d.orphans)); user != "" {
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
	if err := txn.Unchanged(d.checkRenewal(), d.control.CheckHeld(ctx, d.Before, stopping)); err != nil {
		return err
	}
	if err := d.control.RemoveAll(ctx, d.View, stopping, nil); err != nil {
		return err
	}
	if err := prune.Delete(ctx, d.API, claims); err != nil {
		return err
	}
	if err := d.client.awaitClaims(ctx, d.View, claims); err != nil {
		return err
	}
	deleted := map[watched.Key]bool{}
	for _, claim := range claims {
		deleted[watched.KeyOf(claim)] = true
	}
	d.Before = d.Before.WithoutKeys(deleted)
	for _, u := range d.Units {
		u.Replaced = slices.ContainsFunc(stopping, func(old *unit.Unit) bool { return old.Name() == u.Name() })
	}
	if names := d.client.trashed(ctx, claims); len(names) > 0 {
		_, _ = fmt.Fprintf(d.Report.Log(), "The old data of %s is in the trash. To find its restore point, run: muster restore %s -n %s --list\n",
			strings.Join(names, ", "), d.client.Project, d.Namespace)
	}
	return nil
}

// warnOfUnrenewed reports the VOLUMEs that Docker has in an anonymous volume, and Muster in the mount above them.
func (d *deployment) warnOfUnrenewed() {
	for _, u := range d.Units {
		spec := &workload.Template(u.Workload).Spec
		for _, svc := range u.Services {
			for _, target := range d.images.KnownVolumes(svc.Name) {
				place, persists := imagevolume.Locate(spec, workload.Container(spec, svc.Container), target)
				if d.renews(u) && persists && place.Below != "" {
					d.Report.Warnf("service %s: the image's VOLUME %s is not renewed, because its files are in the mount at %s",
						svc.Name, target, place.Mount.MountPath)
				}
			}
		}
	}
}
