package compose

import (
	"context"
	"fmt"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	"k8s.io/apimachinery/pkg/api/equality"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/workload"
	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/sdk"
)

// translation is the type of File.Translate.
type translation = func(translate.Options) (*translate.Plan, error)

// isLegacy reports whether a deployed unit has a pod template of v0.4.0. Every later template has options of level 5.
func isLegacy(u *unit) bool {
	return !dockercompat.NeedsLevel5(workload.Template(u.workload).Annotations)
}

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
func (d *deployment) legacyUnits() []*unit {
	return slices.DeleteFunc(d.deployed(d.before), func(u *unit) bool {
		return !isLegacy(u) || u.workload.GetDeletionTimestamp() != nil || d.recreates(u)
	})
}

// unchangedServices returns the services of the units whose translation for v0.4.0 is the deployed one.
func (d *deployment) unchangedServices(ctx context.Context, plain translation, options translate.Options, units []*unit) (names []string) {
	if len(units) == 0 {
		return nil
	}
	options.Kept = nil
	for _, u := range units {
		options.Kept = append(options.Kept, u.name())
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
		m, err := newManifest(s.Workload)
		if err != nil {
			continue
		}
		i := slices.IndexFunc(units, func(u *unit) bool { return watched.KeyOf(u.workload) == m.key() })
		if i >= 0 && !d.changesTemplate(ctx, units[i].workload, m) {
			names = append(names, s.Name)
		}
	}
	return names
}

// changesTemplate reports whether a manifest replaces a workload's pods. Only the server knows the defaults, and the fields of
// other clients. After an error the template stays, and the dry run of all writes reports the error.
func (c *Client) changesTemplate(ctx context.Context, live sdk.Object, m manifest) bool {
	if _, isJob := live.(*batchv1.Job); isJob {
		return jobChanged(live, m.typed)
	}
	done, err := new(sdk.Transaction).Add(m.apply()).DryRun(ctx, c.API)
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
