package compose

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/txn"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/unit"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/update"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/verdict"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
	"github.com/musterhq/muster/sdk"
)

// maxPlans limits how often `up` plans again because other projects have taken its names.
const maxPlans = 5

// checkOtherProjects reports the first planned object that belongs to another project. A translation avoids those objects,
// unless the project's data or a custom name is involved. An earlier revision has fixed names.
func (d *deployment) checkOtherProjects() error {
	for _, v := range d.Plan.Volumes {
		claim := d.Before.Get(watched.Key{Kind: update.ClaimKind, Name: v.Claim})
		if other := d.OtherOwner(claim); other != "" && !v.External && claim.GetDeletionTimestamp() == nil {
			return d.sharedVolume(v.Claim, other)
		}
	}
	for _, k := range d.plannedKeys() {
		if other := d.OtherOwner(d.Before.Get(k)); other != "" && d.Before.Get(k).GetDeletionTimestamp() == nil {
			return fmt.Errorf("%s belongs to project %s", k, other)
		}
	}
	return nil
}

func (d *deployment) sharedVolume(claim, other string) error {
	isMounted, _ := unit.UsersOf(d.Before, claim, d.Deployed(d.Before))
	switch {
	case d.rollback != nil:
		return fmt.Errorf("volume %s now belongs to project %s", claim, other)
	case isMounted:
		return fmt.Errorf("volume %s belongs to project %s, but project %s mounts it too: to keep sharing it, declare a volume with "+
			"`name: %[1]s` and `external: true`; for a separate, empty volume, run `%[4]s`, and deploy again", claim, other, d.Project, d.DownCommand())
	}
	return fmt.Errorf("volume %s belongs to project %s, which has not deployed it with that `name`: to share it, add `external: true`; "+
		"otherwise choose another `name`", claim, other)
}

// warnOfPrefixes reports the new volumes that have the project's prefix, because a renamed project starts without its data.
func (d *deployment) warnOfPrefixes() {
	for _, p := range d.Plan.Prefixed {
		key := watched.Key(p.Ref)
		other := d.OtherOwner(d.Before.Get(watched.Key{Kind: p.Kind, Name: p.Plain}))
		if p.Kind == update.ClaimKind && other != "" && d.Before.Get(key) == nil && slices.Contains(d.plannedKeys(), key) {
			d.Report.Warnf("volume %s belongs to project %s, so this project gets the new volume %s: if you have renamed that project, "+
				"keep its data with `%s %[2]s`", p.Plain, other, p.Name, cmp.Or(d.client.Advice.NameSetting, "--project-name"))
		}
	}
}

// checkNamesAreFree fails if another project has created one of the objects since the plan was made.
func (d *deployment) checkNamesAreFree(s watched.Snapshot, keys ...watched.Key) error {
	for _, k := range keys {
		if other := d.OtherOwner(s.Get(k)); other != "" && d.OtherOwner(d.Before.Get(k)) == "" {
			return fmt.Errorf("project %s has created %s meanwhile", other, k)
		}
	}
	return nil
}

// applyOp applies a manifest. It creates the object with a precondition, so that it never takes over another project's object.
func (d *deployment) applyOp(m txn.Manifest) sdk.Operation {
	if live := d.View.Now().Get(m.Key()); live == nil || d.OtherOwner(live) != "" {
		return m.ApplyNew()
	}
	return m.Apply()
}

// writeOwn calls write, which applies objects with applyOp. It repeats the call if another deployment of this project has
// created an object first.
func (d *deployment) writeOwn(ctx context.Context, keys []watched.Key, write func() error) error {
	for {
		before := d.View.Now()
		if err := d.checkNamesAreFree(before, keys...); err != nil {
			return err
		}
		err := write()
		if !errors.As(err, new(txn.Conflict)) {
			return err
		}
		hasNewObject := func(s watched.Snapshot) bool {
			return slices.ContainsFunc(keys, func(k watched.Key) bool {
				return s.Get(k) != nil && (before.Get(k) == nil || before.Get(k).GetUID() != s.Get(k).GetUID())
			})
		}
		if seen, _ := d.View.Within(ctx, verdict.TransientTimeout, hasNewObject); !seen { // The conflict is the error to report.
			return err
		}
	}
}

// commitObjects applies all objects but the workloads.
func (d *deployment) commitObjects(ctx context.Context) error {
	return d.writeOwn(ctx, d.plannedKeys(), func() error {
		steps, err := d.objectSteps()
		if err != nil {
			return err
		}
		now := d.View.Now()
		steps = slices.DeleteFunc(steps, func(s txn.Step) bool {
			return s.Applied.Typed != nil && d.noOps.has(s.Applied, now.Get(s.Applied.Key()))
		})
		for i, s := range steps {
			if s.Applied.Typed != nil && s.Applied.Key() != d.RecordKey() {
				steps[i].Ops = []sdk.Operation{d.applyOp(s.Applied)}
			}
		}
		return d.Commit(ctx, steps)
	})
}

// writeUnit calls write, which applies the workload of a unit.
func (d *deployment) writeUnit(ctx context.Context, u *unit.Unit, write func(context.Context, *unit.Unit) error) error {
	return d.writeOwn(ctx, []watched.Key{watched.KeyOf(u.Workload)}, func() error { return write(ctx, u) })
}
