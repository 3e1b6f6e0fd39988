package compose

import (
	"context"
	"fmt"
	"maps"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/stopped"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/workload"
	"github.com/musterhq/muster/sdk"
)

// createUnits applies the selected workloads as stopped services.
func (d *deployment) createUnits(ctx context.Context) error {
	for _, u := range d.units {
		if err := d.create(ctx, u); err != nil {
			return fmt.Errorf("service %s: %w", u.name(), err)
		}
	}
	return nil
}

// create never stops a service. Docker would replace a changed container with one that does not run.
func (d *deployment) create(ctx context.Context, u *unit) error {
	m := d.manifests[watched.KeyOf(u.workload)]
	r := stopped.Record{Replicas: stopped.Replicas(m.typed)}
	obsolete := u.predecessors
	if live := d.view.Now()[m.key()]; live != nil {
		changed, err := d.changes(ctx, u, live)
		if err != nil || d.NoRecreate {
			return err
		}
		switch {
		case changed || live.GetDeletionTimestamp() != nil:
			obsolete = append(obsolete, &unit{workload: live, services: u.services})
		case stopped.Is(live):
			r.Pods = stopped.Of(live).Pods
		default:
			return nil
		}
	}
	for _, old := range obsolete {
		if anyRuns(workload.Pods(d.view.Now(), old.workload), old.services) {
			d.Report.Warnf("service %s keeps running without your changes: apply them with `muster compose up`", u.name())
			return nil
		}
	}
	if err := d.removeObsolete(ctx, obsolete); err != nil {
		return err
	}
	if err := d.write(ctx, d.view, u, m.apply(), patchOp(m.typed, stopped.StopPatch(m.typed, r))); err != nil {
		return err
	}
	d.reportAll(u.services, "created")
	return nil
}

// withoutUnstarted omits the workloads that were only created. Their services may still run in Docker.
func withoutUnstarted(s watched.Snapshot) watched.Snapshot {
	rest := maps.Clone(s)
	maps.DeleteFunc(rest, func(_ watched.Key, o sdk.Object) bool { return stopped.NeverStarted(o) })
	return rest
}
