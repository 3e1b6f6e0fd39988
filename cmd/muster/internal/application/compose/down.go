package compose

import (
	"context"
	"fmt"
	"slices"

	"github.com/compose-spec/compose-go/v2/types"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/txn"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/unit"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/verdict"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/workload"
	"github.com/musterhq/muster/cmd/muster/internal/application/policy/prune"
	"github.com/musterhq/muster/sdk"
)

// DownOptions are the arguments and flags of `muster compose down`.
type DownOptions struct {
	Services               []string
	Volumes, RemoveOrphans bool
	Confirm                Confirm
}

// Confirm receives a command's plan before anything is deleted. Its error ends the command.
type Confirm func(DownPlan) error

// removal is what `down` or `rm` does.
type removal struct {
	units  []*unit.Unit
	claims []sdk.Object
	// shared also run services that are not among names, so the command only stops a part of them.
	shared []*unit.Unit
	names  []string
}

func newRemoval(s watched.Snapshot, units []*unit.Unit, names []string) removal {
	r := removal{names: names}
	for _, u := range units {
		if _, others := u.Divide(names); !slices.Contains(names, u.Name()) && unit.AnyRuns(workload.Pods(s, u.Workload), others) {
			r.shared = append(r.shared, u)
		} else {
			r.units = append(r.units, u)
		}
	}
	return r
}

// Down removes a project's workloads, and the objects that only they need. With a file, it leaves the services and
// volumes that the file does not enable, as Docker Compose does.
func (c *Client) Down(ctx context.Context, file *File, o DownOptions) error {
	return c.Watch(ctx, watched.AllKinds, func(ctx context.Context, v *watched.View) error {
		s := v.Now()
		c.warnOfSource(ctx)
		if err := c.checkName(s); err != nil {
			return err
		}
		names, err := c.selected(s, Selection{File: file, Services: o.Services, Orphans: o.RemoveOrphans})
		if err != nil {
			return err
		}
		r := newRemoval(s, c.UnitsOf(s, names), names)
		for _, u := range c.OneOffs(s) {
			if o.RemoveOrphans && (u.HasAny(names) || u.IsIdle(s)) {
				r.units = append(r.units, u)
			} else if u.HasAny(names) {
				c.Report.Warnf("the one-off command %s stays: add --remove-orphans", u.Title())
			}
		}
		if len(o.Services) == 0 {
			c.warnOfRemaining(s, file, names)
		}
		if o.Volumes {
			r.claims = c.claimsToDelete(s, file, r.units, o)
		}
		if err := c.tearDown(ctx, v, r, o.Confirm); err != nil {
			return err
		}
		c.collectImages(ctx, v.Now(), o.Volumes, "")
		return nil
	})
}

func (c *Client) tearDown(ctx context.Context, v *watched.View, r removal, confirm Confirm) error {
	before := v.Now()
	r.claims = c.withoutNeighboursVolumes(r)
	if err := txn.Unchanged(c.control().CheckHeld(ctx, before, r.units, r.claims...)); err != nil {
		return err
	}
	c.warnOfRemovedNeighbours(r)
	if err := confirm(c.downPlan(before, r)); err != nil {
		return err
	}
	if err := c.forgetRemoved(ctx, before, r); err != nil {
		return err
	}
	if err := c.rememberHostnames(ctx, v, r.units); err != nil {
		return err
	}
	for _, u := range r.shared {
		if err := c.control().StopServices(ctx, v, u, r.names, c.Grace); err != nil {
			return err
		}
	}
	if err := c.control().TearDown(ctx, v, r.units, r.claims); err != nil {
		return err
	}
	objects := c.leftovers(v.Now())
	objects = append(objects, r.claims...)
	isEmpty := len(c.Deployed(v.Now())) == 0 && len(c.Claims(before)) == len(r.claims)
	if stored := c.disposableRecord(v.Now(), r.claims); stored != nil && isEmpty {
		objects = append(objects, stored)
	}
	if store, _ := c.revisions(before); isEmpty { // A damaged record goes too.
		objects = append(objects, store.Objects()...)
	}
	if err := prune.Delete(ctx, c.API, objects); err != nil {
		return err
	}
	if len(objects) == 0 {
		c.control().WarnIfNone(slices.Concat(r.units, r.shared), "remove")
	}
	if err := c.awaitClaims(ctx, v, r.claims); err != nil {
		return err
	}
	c.reportTrash(ctx, r.claims)
	return nil
}

// warnOfRemovedNeighbours reports the services that a removal includes only because they share a pod.
func (c *Client) warnOfRemovedNeighbours(r removal) {
	for _, u := range r.units {
		if u.IsOneOff() {
			continue
		}
		targets, others := u.Divide(r.names)
		for _, svc := range others {
			c.Report.Warnf("service %s is removed too, because it shares the pod of %s: `muster compose up %[1]s` creates it again",
				svc.Name, targets[0].Name)
		}
	}
}

// disposableRecord returns the ConfigMap of the project's record, or nil if the record has something to remember.
// deleted are the PVCs that the command deletes.
func (c *Client) disposableRecord(s watched.Snapshot, deleted []sdk.Object) sdk.Object {
	stored := s.Get(c.RecordKey())
	if stored == nil || !c.Owns(stored) {
		return nil
	}
	r, err := c.record(s)
	if err != nil || r.Node != "" || len(r.Domains) > 0 || (len(r.Skip) > 0 && !r.FromGit) {
		return nil
	}
	keepsData := len(watched.All[*corev1.PersistentVolumeClaim](s)) > len(deleted) // It may be in an external volume.
	if keepsData && (len(r.Hostnames) > 0 || len(warnedIn(stored)) > 0) {
		return nil
	}
	for _, image := range r.Images {
		if image.Created.IsZero() { // The next `up` must deploy what `pull` has found.
			return nil
		}
	}
	return stored
}

func (c *Client) warnOfRemaining(s watched.Snapshot, file *File, removed []string) {
	for _, u := range c.Deployed(s) {
		switch {
		case u.HasAny(removed):
		case file.Declares(u.Name()):
			c.Report.Warnf("service %s keeps running, because its profile is not enabled: add --profile '*'", u.Name())
		default:
			c.Report.Warnf("service %s is not in the Compose file, and keeps running: add --remove-orphans", u.Name())
		}
	}
}

// claimsToDelete needs no translation, which fails for a project that runs only with --skip.
func (c *Client) claimsToDelete(s watched.Snapshot, file *File, removed []*unit.Unit, o DownOptions) (claims []sdk.Object) {
	declared := map[string]types.VolumeConfig{}
	enabled := map[string]bool{}
	if file != nil {
		names := c.Names(s).Claims(file.Project)
		mounted := file.WithoutUnnecessaryResources().Volumes
		for key, volume := range file.Volumes {
			name := names[volume.Name]
			if !declared[name].External {
				declared[name] = volume
			}
			enabled[name] = enabled[name] || mounted[key].Name != ""
		}
	}
	for _, claim := range c.Claims(s) {
		usedByRemoved, otherUser := unit.UsersOf(s, claim.Name, removed)
		volume, isDeclared := declared[claim.Name]
		mount := claim.Annotations[translate.AnnotationMount]
		switch {
		case bool(volume.External), len(o.Services) > 0 && !usedByRemoved:
		case prune.IsKept(claim):
			c.Report.Warnf("volume %s is kept, because an annotation exempts it from pruning: delete it with `kubectl delete -n %s pvc %[1]s`",
				claim.Name, c.Namespace)
		case otherUser != "":
			c.Report.Warnf("volume %s is kept, because %s uses it", claim.Name, otherUser)
		case mount == translate.MountBind, mount == translate.MountFile:
			c.Report.Warnf("volume %s is kept, because it has the files of a bind mount, which Docker also keeps", claim.Name)
		case file == nil, mount == translate.MountAnonymous, enabled[claim.Name], isDeclared && usedByRemoved:
			claims = append(claims, claim)
		default:
			c.Report.Warnf("volume %s is kept, because no enabled service of the Compose file mounts it", claim.Name)
		}
	}
	return claims
}

func (c *Client) awaitClaims(ctx context.Context, v *watched.View, claims []sdk.Object) error {
	for _, claim := range claims {
		key := watched.KeyOf(claim)
		gone, err := v.On(key).Within(ctx, verdict.ProgressTimeout, func(s watched.Snapshot) bool { return s.Get(key) == nil })
		if err != nil {
			return err
		}
		if !gone {
			return fmt.Errorf("%s is still being deleted: run `kubectl describe -n %s %[1]s`", key, c.Namespace)
		}
		c.Report.Progress("volume "+claim.GetName(), "deleted")
	}
	return nil
}
