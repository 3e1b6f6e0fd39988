package compose

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
	batchv1 "k8s.io/api/batch/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/edits"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/lifecycle"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/txn"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/unit"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
	"github.com/musterhq/muster/cmd/muster/internal/application/policy/prune"
	"github.com/musterhq/muster/cmd/muster/internal/application/revision"
	"github.com/musterhq/muster/cmd/muster/internal/client/image"
	"github.com/musterhq/muster/internal/model/application"
)

// delivery gives deployed services their edited files before `restart`, `start` or `kill` acts on the services.
type delivery struct {
	*Client
	sel Selection
	// keepsPods is true if the command needs the running processes.
	keepsPods bool

	plan  *edits.Plan
	claim *revision.Claim
	// outcome is what the revision records if the command succeeds.
	outcome error
	// renewed are the running workloads whose pods the delivery has replaced already.
	renewed []watched.Key
}

// around delivers the files, calls act with a new view, and records the result as that of a revision.
func (d *delivery) around(ctx context.Context, act func(context.Context, *watched.View) error) error {
	var err error
	d.plan = &edits.Plan{}
	if d.mountsFiles() {
		err = d.deliver(ctx)
	}
	if err == nil {
		err = d.Watch(ctx, watched.RunningKinds, act)
	}
	keepAll := func(application.Object) bool { return true }
	if err == nil && d.outcome != nil {
		_ = d.claim.Finish(ctx, d.outcome, keepAll) // The command itself has succeeded.
		return nil
	}
	return d.claim.Finish(ctx, err, keepAll)
}

func (d *delivery) mountsFiles() bool {
	if d.sel.File == nil {
		return false
	}
	for _, s := range d.sel.File.AllServices() {
		isMounted := func(v types.ServiceVolumeConfig) bool {
			return v.Type == types.VolumeTypeBind || d.sel.File.Volumes[v.Source].DriverOpts["device"] != ""
		}
		if len(s.Secrets)+len(s.Configs)+len(s.PreStart) > 0 || slices.ContainsFunc(s.Volumes, isMounted) {
			return true
		}
	}
	return false
}

func (d *delivery) deliver(ctx context.Context) error {
	isRead := false
	err := d.Watch(ctx, watched.AllKinds, func(ctx context.Context, v *watched.View) error {
		isRead = true
		s := v.Now()
		names, err := d.selected(s, d.sel)
		if err != nil {
			return err
		}
		if err := d.prepare(ctx, s, names); err != nil {
			return txn.Unchanged(d.allConflicts(err, func() error { return d.checkDirectories(ctx, v, *d.sel.File, names) }))
		}
		if err := d.SyncDirectories(ctx, d.sel.File, names); err != nil || d.plan.IsEmpty() {
			return err
		}
		return d.write(ctx, s)
	})
	if !isRead && apierrors.IsForbidden(err) {
		d.Report.Warnf("edited files do not reach the services, because your role cannot read all objects of namespace %s", d.Namespace)
		return nil
	}
	return err
}

// prepare sets the plan, and uploads its images.
func (d *delivery) prepare(ctx context.Context, s watched.Snapshot, names []string) error {
	remembered, _ := d.record(s) // Only `up` needs a readable record.
	translated, err := d.sel.File.Translate(translate.Options{
		Namespace:    d.Namespace,
		Mounts:       translate.MountOptions{Uploads: true, Only: append([]string{}, names...)},
		ImageVolumes: remembered.Volumes,
		Names:        d.Names(s),
		Secrets:      d.knownSecrets(s),
	})
	if err != nil {
		d.Report.Warnf("edited files do not reach the services: %v", err)
		return nil
	}
	d.plan = edits.Find(s, d.Deployed(s), names, translated.Mounts.Sources)
	images := &edits.Images{Store: d.imageStore(ctx, s), Report: d.Report}
	if err := images.Compare(ctx, d.plan); err != nil {
		return err
	}
	if reason := d.obstacle(remembered); reason != "" {
		d.Report.Warnf("your edits of %s do not reach the services, because %s", strings.Join(d.plan.Paths(), ", "), reason)
		d.plan = &edits.Plan{}
	}
	for _, warning := range d.plan.Skipped {
		d.Report.Warnf("%s", warning)
	}
	if err := d.checkVolumes(ctx, s); err != nil {
		return err
	}
	if !d.plan.IsEmpty() {
		if err := d.resolveConflicts(ctx, s, names, translated.Mounts.Sources); err != nil {
			return err
		}
	}
	err = images.Upload(ctx, d.plan)
	if errors.Is(err, image.ErrDenied) {
		return fmt.Errorf("%w: %s", err, d.registryAdvice())
	}
	return err
}

func (d *delivery) resolveConflicts(ctx context.Context, s watched.Snapshot, names []string, sources []*translate.Source) error {
	kept, err := d.keptFiles(ctx, s, names, sources)
	for _, m := range kept {
		d.plan.KeepChanged(m)
	}
	return err
}

// obstacle returns why the edits cannot be delivered, or "".
func (d *delivery) obstacle(remembered record) string {
	switch {
	case d.plan.IsEmpty():
		return ""
	case remembered.FromGit:
		return "a Git source deploys the project: commit the files"
	}
	return ""
}

// checkVolumes rejects the edits that need new pods, if the command or the workload cannot have them.
func (d *delivery) checkVolumes(ctx context.Context, s watched.Snapshot) error {
	if d.keepsPods {
		d.plan.Volumes = slices.DeleteFunc(d.plan.Volumes, func(v *edits.Volume) bool { return v.Unit.IsIdle(s) })
	}
	for _, v := range d.plan.Volumes {
		if d.keepsPods {
			return fmt.Errorf("service %s needs new pods for the edited %s, which is large or was empty: run `muster compose restart %[1]s`",
				v.Service, v.Name)
		}
	}
	return errors.Join(d.control().CheckHeld(ctx, s, d.plan.Units()), lifecycle.CheckTemporaryVolumes(s, d.plan.Units()))
}

func (d *delivery) write(ctx context.Context, s watched.Snapshot) error {
	if err := d.claimRevision(ctx, s); err != nil {
		return err
	}
	changed, err := d.plan.Write(ctx, d.API)
	if err != nil {
		return err
	}
	for _, path := range d.plan.Paths() {
		d.Report.Progress(path, "updated")
	}
	for _, u := range d.plan.Units() {
		if !u.IsIdle(s) && !isTask(u.Workload) {
			d.renewed = append(d.renewed, watched.KeyOf(u.Workload))
		}
	}
	var objects []application.Object
	for _, stored := range changed {
		objects = append(objects, revision.ObjectOf(prune.Of(stored)))
	}
	return d.claim.Done(ctx, nil, objects...)
}

// claimRevision adds the newest revision again with the edits, so that a rollback can return to the files before them.
func (d *delivery) claimRevision(ctx context.Context, s watched.Snapshot) error {
	store, err := d.revisions(s)
	if remembered, _ := d.record(s); err != nil || !remembered.recorded {
		return nil // The next `up` reports a damaged record, or begins one.
	}
	record := store.Record()
	content, err := store.Content(record.Number())
	if err != nil { // No rollback can return to a revision without its content.
		return nil
	}
	if newest := record.Newest(); newest.Outcome != application.Succeeded {
		d.outcome = revision.ErrMayRecover // The command may not cover the service that has failed.
	}
	content.Input = nil // The pasted files are no longer the deployed ones.
	if content.Objects, err = d.plan.Revise(content.Objects); err != nil {
		return err
	}
	d.claim, err = store.Claim(ctx, revision.Request{Before: d.observation(s)}, content)
	return err
}

// launching returns a launch that gives a Job its new volumes, and skips the units whose pods the delivery has replaced.
func (d *delivery) launching(v *watched.View, launch func(context.Context, *unit.Unit) error) func(context.Context, *unit.Unit) error {
	return func(ctx context.Context, u *unit.Unit) error {
		if slices.Contains(d.renewed, watched.KeyOf(u.Workload)) {
			u.StartedPods = true
			return nil
		}
		next, err := d.plan.NextJob(u.Workload)
		if err != nil {
			return err
		}
		hasNewVolumes := next != u.Workload
		u.Workload = next
		if job, isJob := next.(*batchv1.Job); isJob && hasNewVolumes && !u.IsIdle(v.Now()) {
			return d.control().RerunJob(ctx, v, u, job)
		}
		return launch(ctx, u)
	}
}
