package compose

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/compose-spec/compose-go/v2/types"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/verdict"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/workload"
	"github.com/musterhq/muster/cmd/muster/internal/application/policy/prune"
	"github.com/musterhq/muster/internal/model/volumebinding"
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
	units  []*unit
	claims []sdk.Object
	// shared also run services that are not among names, so the command only stops a part of them.
	shared []*unit
	names  []string
}

func newRemoval(s watched.Snapshot, units []*unit, names []string) removal {
	r := removal{names: names}
	for _, u := range units {
		if _, others := u.divide(names); !slices.Contains(names, u.name()) && anyRuns(workload.Pods(s, u.workload), others) {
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
	return c.watch(ctx, watched.AllKinds, func(ctx context.Context, v *watched.View) error {
		s := v.Now()
		c.warnOfSource(ctx)
		if err := c.checkName(s); err != nil {
			return err
		}
		names, err := c.selected(s, Selection{File: file, Services: o.Services, Orphans: o.RemoveOrphans})
		if err != nil {
			return err
		}
		r := newRemoval(s, c.unitsOf(s, names), names)
		for _, u := range c.oneOffUnits(s) {
			if o.RemoveOrphans && (u.hasAny(names) || u.isIdle(s)) {
				r.units = append(r.units, u)
			} else if u.hasAny(names) {
				c.Report.Warnf("the one-off command %s stays: add --remove-orphans", u.title())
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
	if err := unchanged(c.checkHeld(ctx, before, r.units, r.claims...)); err != nil {
		return err
	}
	c.warnOfRemovedNeighbours(r)
	if err := confirm(c.downPlan(before, r)); err != nil {
		return err
	}
	for _, u := range r.shared {
		if err := c.stopServices(ctx, v, u, r.names, c.Grace); err != nil {
			return err
		}
	}
	if err := c.stop(ctx, v, r.units, c.Grace, r.claims...); err != nil {
		return err
	}
	objects := c.leftovers(v.Now())
	objects = append(objects, r.claims...)
	isEmpty := len(c.deployed(v.Now())) == 0 && len(c.claims(before)) == len(r.claims)
	if stored := c.disposableRecord(before); stored != nil && isEmpty {
		objects = append(objects, stored)
	}
	if err := prune.Delete(ctx, c.API, objects); err != nil {
		return err
	}
	if len(objects) == 0 {
		c.warnIfNone(slices.Concat(r.units, r.shared), "remove")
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
		if u.isOneOff() {
			continue
		}
		targets, others := u.divide(r.names)
		for _, svc := range others {
			c.Report.Warnf("service %s is removed too, because it shares the pod of %s: `muster compose up %[1]s` creates it again",
				svc.Name, targets[0].Name)
		}
	}
}

// disposableRecord returns the ConfigMap of the project's record, or nil if the record has flags to remember.
func (c *Client) disposableRecord(s watched.Snapshot) sdk.Object {
	stored := s[c.recordKey()]
	if stored == nil || !c.owns(stored) {
		return nil
	}
	r, err := c.record(s)
	if err != nil || r.Node != "" || len(r.Domains) > 0 {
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
	for _, u := range c.deployed(s) {
		switch {
		case u.hasAny(removed):
		case file.Declares(u.name()):
			c.Report.Warnf("service %s keeps running, because its profile is not enabled: add --profile '*'", u.name())
		default:
			c.Report.Warnf("service %s is not in the Compose file, and keeps running: add --remove-orphans", u.name())
		}
	}
}

func (c *Client) claims(s watched.Snapshot) []*corev1.PersistentVolumeClaim {
	return slices.DeleteFunc(watched.All[*corev1.PersistentVolumeClaim](s), func(claim *corev1.PersistentVolumeClaim) bool {
		return !c.owns(claim)
	})
}

// claimsToDelete needs no translation, which fails for a project that runs only with --skip.
func (c *Client) claimsToDelete(s watched.Snapshot, file *File, removed []*unit, o DownOptions) (claims []sdk.Object) {
	declared := map[string]types.VolumeConfig{}
	enabled := map[string]bool{}
	if file != nil {
		names := translate.ClaimNames(file.Project)
		mounted := file.WithoutUnnecessaryResources().Volumes
		for key, volume := range file.Volumes {
			name := names[volume.Name]
			if !declared[name].External {
				declared[name] = volume
			}
			enabled[name] = enabled[name] || mounted[key].Name != ""
		}
	}
	for _, claim := range c.claims(s) {
		usedByRemoved, otherUser := usersOf(s, claim.Name, removed)
		volume, isDeclared := declared[claim.Name]
		mount := claim.Annotations[translate.AnnotationMount]
		switch {
		case bool(volume.External), len(o.Services) > 0 && !usedByRemoved:
		case otherUser != "":
			c.Report.Warnf("volume %s is kept, because %s uses it", claim.Name, otherUser)
		case mount == translate.MountBind:
			c.Report.Warnf("volume %s is kept, because it has the files of a bind mount, which Docker also keeps", claim.Name)
		case file == nil, mount == translate.MountAnonymous, enabled[claim.Name], isDeclared && usedByRemoved:
			claims = append(claims, claim)
		default:
			c.Report.Warnf("volume %s is kept, because no enabled service of the Compose file mounts it", claim.Name)
		}
	}
	return claims
}

// usersOf reports whether one of the removed units uses a PVC, and names another workload or pod that does.
func usersOf(s watched.Snapshot, claim string, removed []*unit) (usedByRemoved bool, otherUser string) {
	leaving := map[watched.Key]bool{}
	for _, u := range removed {
		leaving[watched.KeyOf(u.workload)] = true
		for _, pod := range workload.Pods(s, u.workload) {
			leaving[watched.KeyOf(pod)] = true
		}
	}
	for _, o := range watched.All[sdk.Object](s) {
		pod, _ := o.(*corev1.Pod)
		if template := workload.Template(o); template != nil && metav1.GetControllerOf(o) == nil {
			pod = &corev1.Pod{Spec: template.Spec}
		}
		if pod == nil || !slices.Contains(volumebinding.ClaimNames(pod), claim) {
			continue
		}
		if leaving[watched.KeyOf(o)] {
			usedByRemoved = true
		} else {
			otherUser = watched.KeyOf(o).String()
		}
	}
	return usedByRemoved, otherUser
}

func (c *Client) awaitClaims(ctx context.Context, v *watched.View, claims []sdk.Object) error {
	for _, claim := range claims {
		gone, err := v.Within(ctx, verdict.ProgressTimeout, func(s watched.Snapshot) bool { return s[watched.KeyOf(claim)] == nil })
		if err != nil {
			return err
		}
		if !gone {
			return fmt.Errorf("%s is still being deleted: run `kubectl describe -n %s %[1]s`", watched.KeyOf(claim), c.Namespace)
		}
		c.Report.Progress("volume "+claim.GetName(), "deleted")
	}
	return nil
}

// stop removes each unit after those that depend on it. discarded are the PVCs that the user deletes too.
func (c *Client) stop(ctx context.Context, v *watched.View, units []*unit, grace *int64, discarded ...sdk.Object) error {
	return inReverseOrder(ctx, units, func(ctx context.Context, u *unit) error {
		if !u.isIdle(v.Now()) {
			c.Report.Progress(u.title(), "stopping")
		}
		if err := c.remove(ctx, v, u, grace, discarded...); err != nil {
			return err
		}
		c.Report.Progress(u.title(), "removed")
		return nil
	})
}

// remove deletes a workload, and waits for its pods. The workload outlasts them, so that an interrupted command cannot
// lead to a second pod on the same volume.
func (c *Client) remove(ctx context.Context, v *watched.View, u *unit, grace *int64, discarded ...sdk.Object) error {
	if err := c.checkHeld(ctx, v.Now(), []*unit{u}, discarded...); err != nil {
		return err
	}
	if grace != nil {
		if err := c.stopInPlace(ctx, v, u, grace); err != nil {
			return err
		}
	}
	w := u.workload
	_, err := c.API.Transact(ctx, prune.DeleteOp(w, sdk.DeleteOptions{Propagation: metav1.DeletePropagationForeground}))
	if ignore(err, apierrors.IsNotFound) != nil {
		return errors.New(sdk.Reason(err))
	}
	if err := c.awaitPods(ctx, v, grace, func(s watched.Snapshot) []*corev1.Pod { return workload.Pods(s, w) }); err != nil {
		return err
	}
	remains := func(o sdk.Object) bool { return o.GetUID() == w.GetUID() || metav1.IsControlledBy(o, w) }
	gone, err := v.Within(ctx, verdict.ProgressTimeout, func(s watched.Snapshot) bool {
		return !slices.ContainsFunc(watched.All[sdk.Object](s), remains)
	})
	if err == nil && !gone {
		return fmt.Errorf("%s is still being deleted: check its finalizers, and run `muster status`", watched.KeyOf(w))
	}
	return err
}
