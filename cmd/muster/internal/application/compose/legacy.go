package compose

import (
	"context"
	"fmt"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	"k8s.io/apimachinery/pkg/api/equality"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/scope"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/txn"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/unit"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/workload"
	"github.com/musterhq/muster/sdk"
)

// translation is the type of File.Translate.
type translation = func(translate.Options) (*translate.Plan, error)

// keepingTemplates returns a translation that suits the cluster's feature level, and keeps the pod templates of v0.4.0 for
// unchanged services. A new template would restart databases and rerun finished tasks.
func (d *deployment) keepingTemplates(ctx context.Context, plain translation) translation {
	remedy := d.level5Remedy(ctx)
	return func(options translate.Options) (*translate.Plan, error) {
		options.BelowLevel5 = remedy != ""
		if !options.BelowLevel5 {
			options.Kept = d.unchangedServices(ctx, plain, options, d.legacyUnits())
		}
		plan, err := plain(options)
		switch {
		case err != nil:
			return nil, err
		case options.BelowLevel5:
			plan.Warnings = append(plan.Warnings, "the services behave as with Muster v0.4.0, for example in their restarts, because "+remedy)
		case len(options.Kept) > 0 && !d.remembered.AdvisedRecreate:
			d.remembered.AdvisedRecreate = true
			plan.Warnings = append(plan.Warnings, fmt.Sprintf("to avoid a restart, unchanged services (%s) keep the behaviour of Muster "+
				"v0.4.0, such as its restart delays and KUBERNETES_ variables: for Docker's behaviour, change a service, or run "+
				"`muster compose up --force-recreate SERVICE`", strings.Join(options.Kept, ", ")))
		}
		return plan, nil
	}
}

// legacyUnits returns the deployed units that have a template of v0.4.0, unless the flags recreate them.
func (d *deployment) legacyUnits() []*unit.Unit {
	return slices.DeleteFunc(d.Deployed(d.Before), func(u *unit.Unit) bool {
		return !unit.IsLegacy(u) || u.Workload.GetDeletionTimestamp() != nil || d.recreates(u)
	})
}

// unchangedServices returns the services of the units whose translation for v0.4.0 is the deployed one.
func (d *deployment) unchangedServices(ctx context.Context, plain translation, options translate.Options, units []*unit.Unit) (names []string) {
	if len(units) == 0 {
		return nil
	}
	options.Kept = nil
	for _, u := range units {
		options.Kept = append(options.Kept, u.Name())
	}
	plan, err := plain(options)
	if err != nil && len(units) == 1 { // The service has a setting that v0.4.0 rejects, or the caller reports the error.
		return nil
	}
	if err != nil {
		half := len(units) / 2
		return append(d.unchangedServices(ctx, plain, options, units[:half]), d.unchangedServices(ctx, plain, options, units[half:])...)
	}
	for _, s := range plan.Services {
		m, err := txn.NewManifest(s.Workload)
		if err != nil {
			continue
		}
		i := slices.IndexFunc(units, func(u *unit.Unit) bool { return watched.KeyOf(u.Workload) == m.Key() })
		if i >= 0 && !d.client.changesTemplate(ctx, units[i].Workload, m) {
			names = append(names, s.Name)
		}
	}
	return names
}

// changesTemplate reports whether a manifest replaces a workload's pods. Only the server knows the defaults, and the fields of
// other clients. After an error the template stays, and the dry run of all writes reports the error.
func (c *Client) changesTemplate(ctx context.Context, live sdk.Object, m txn.Manifest) bool {
	if _, isJob := live.(*batchv1.Job); isJob {
		return jobChanged(live, m.Typed)
	}
	done, err := new(sdk.Transaction).Add(m.Apply()).DryRun(ctx, c.API)
	if err != nil {
		return false
	}
	var stored sdk.Object
	switch live.(type) {
	case *appsv1.Deployment:
		stored, err = sdk.Stored[*appsv1.Deployment](done, 0)
	case *appsv1.DaemonSet:
		stored, err = sdk.Stored[*appsv1.DaemonSet](done, 0)
	default: // A CronJob's template applies only to later runs.
		return true
	}
	return err == nil && !equality.Semantic.DeepEqual(workload.Template(live), workload.Template(stored))
}

// level5Remedy returns why the project cannot use feature level 5 and what to do, or "" if it can. A project never returns
// to a lower level.
func (d *deployment) level5Remedy(ctx context.Context) string {
	if d.UsesLevel5(d.Before) {
		return ""
	}
	var prerequisites []sdk.Operation
	if d.NewNamespace {
		prerequisites = append(prerequisites, sdk.CreateOp(d.NamespaceObject()))
	}
	if d.BelowLevel5(ctx, d.Before, prerequisites...) {
		return "the cluster is below feature level 5: upgrade it, and run `muster upgrade confirm`"
	}
	for _, node := range d.Nodes { // An updated service could not return to its volume on such a node.
		if scope.IsOutdated(node) {
			return "node " + node.Name + " has an older version: upgrade or remove the node"
		}
	}
	return ""
}
