package compose

import (
	"context"
	"fmt"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/scope"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/txn"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/unit"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/workload"
	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/sdk"
)

// translation is the type of File.Translate.
type translation = func(translate.Options) (*translate.Plan, error)

// keepingTemplates returns a translation that suits the cluster's feature level, and keeps the pod templates of earlier
// releases for unchanged services. A new template would restart databases and rerun finished tasks.
func (d *deployment) keepingTemplates(ctx context.Context, plain translation) translation {
	remedy := d.level5Remedy(ctx)
	belowLevel6 := d.BelowLevel6(ctx)
	pods, services, _ := d.API.CIDRs(ctx) // They only complete a warning.
	keepsAddresses := d.client.usesPodAddresses(d.Before) && (!d.ForceRecreate || len(d.Services) > 0)
	k := keeper{client: d.client, plain: plain, current: d.remembered.Current}
	return func(options translate.Options) (*translate.Plan, error) {
		options.BelowLevel5 = remedy != ""
		options.BelowLevel6 = belowLevel6
		options.PodAddresses = keepsAddresses
		options.CIDRs.PodCIDR = pods
		options.CIDRs.ServiceCIDR = services
		options.Hostnames = d.client.keptHostnames(d.Before, d.remembered)
		plan, kept, err := k.translate(ctx, options, d.lastingUnits())
		if err != nil {
			return nil, err
		}
		if !options.BelowLevel5 && !belowLevel6 {
			d.remembered.Current = k.currentAfter(plan, kept, d.file)
		}
		switch {
		case options.BelowLevel5:
			plan.Warnings = append(plan.Warnings, "the services behave as with Muster v0.4.0, for example in their restarts, because "+remedy)
		case len(kept) > 0 && !d.remembered.AdvisedRecreate:
			d.remembered.AdvisedRecreate = true
			plan.Warnings = append(plan.Warnings, fmt.Sprintf("to avoid a restart, unchanged services (%s) keep the behaviour of the Muster "+
				"version that deployed them: for Docker's behaviour, run `muster compose up --force-recreate SERVICE`", strings.Join(kept, ", ")))
		}
		return plan, nil
	}
}

// usesPodAddresses reports whether the project's services connect from their pods' addresses, as an earlier release has
// deployed them. Their settings may trust only the pod CIDR.
func (c *Client) usesPodAddresses(s watched.Snapshot) bool {
	services := slices.DeleteFunc(watched.All[*corev1.Service](s), func(service *corev1.Service) bool {
		return !c.Owns(service) || !dockercompat.Enabled(service.Annotations, dockercompat.AllPorts)
	})
	isSource := func(service *corev1.Service) bool {
		return dockercompat.Enabled(service.Annotations, dockercompat.SourceAddress)
	}
	return len(c.Deployed(s)) > 0 && len(services) > 0 && !slices.ContainsFunc(services, isSource)
}

// lastingUnits returns the deployed units, unless the flags recreate them.
func (d *deployment) lastingUnits() []*unit.Unit {
	return slices.DeleteFunc(d.Deployed(d.Before), func(u *unit.Unit) bool {
		return u.Workload.GetDeletionTimestamp() != nil || d.recreates(u)
	})
}

// keeper finds the services that keep the pod template of an earlier release.
type keeper struct {
	client *Client
	plain  translation
	// current is record.Current. Without it, removing :ro from a file's mount would look like no change.
	current []string
}

// currentAfter returns record.Current for a plan.
func (k keeper) currentAfter(plan *translate.Plan, kept []string, file File) []string {
	names := slices.Clone(k.current)
	for _, s := range plan.Services {
		names = append(names, s.Name)
	}
	slices.Sort(names)
	return slices.DeleteFunc(slices.Compact(names), func(name string) bool { return slices.Contains(kept, name) || !file.Declares(name) })
}

// translate also returns the services that keep their templates.
func (k keeper) translate(ctx context.Context, options translate.Options, deployed []*unit.Unit) (_ *translate.Plan, kept []string, _ error) {
	if !options.BelowLevel5 {
		legacy := slices.DeleteFunc(slices.Clone(deployed), func(u *unit.Unit) bool { return !unit.IsLegacy(u) })
		options.Kept = k.unchanged(ctx, legacy, func(names []string) translate.Options {
			trial := options
			trial.Kept = names
			return trial
		})
	}
	plan, err := k.plain(options)
	if err != nil || options.BelowLevel6 {
		return plan, options.Kept, err
	}
	candidates := slices.DeleteFunc(slices.Clone(deployed), func(u *unit.Unit) bool {
		isAtLevel5 := !slices.Contains(k.current, u.Name()) && !hasLevel6Template(u.Workload) && !unit.IsLegacy(u)
		return !isAtLevel5 || !plansLevel6Template(plan, u)
	})
	options.KeptAtLevel5 = k.unchanged(ctx, candidates, func(names []string) translate.Options {
		trial := options
		trial.KeptAtLevel5 = names
		return trial
	})
	if len(options.KeptAtLevel5) > 0 {
		plan, err = k.plain(options)
	}
	return plan, slices.Concat(options.Kept, options.KeptAtLevel5), err
}

func hasLevel6Template(o sdk.Object) bool {
	return dockercompat.NeedsLevel6(workload.Template(o).Annotations)
}

func plansLevel6Template(plan *translate.Plan, u *unit.Unit) bool {
	i := slices.IndexFunc(plan.Services, func(s translate.Service) bool { return s.Name == u.Name() })
	if i < 0 {
		return false
	}
	m, err := txn.NewManifest(plan.Services[i].Workload)
	return err == nil && hasLevel6Template(m.Typed)
}

// unchanged returns the services of the units whose translation for an earlier release is the deployed one. keeping
// returns the options for that translation.
func (k keeper) unchanged(ctx context.Context, units []*unit.Unit, keeping func([]string) translate.Options) (names []string) {
	if len(units) == 0 {
		return nil
	}
	var all []string
	for _, u := range units {
		all = append(all, u.Name())
	}
	plan, err := k.plain(keeping(all))
	if err != nil && len(units) == 1 { // The service has a setting that the release rejects, or the caller reports the error.
		return nil
	}
	if err != nil {
		half := len(units) / 2
		return append(k.unchanged(ctx, units[:half], keeping), k.unchanged(ctx, units[half:], keeping)...)
	}
	for _, s := range plan.Services {
		m, err := txn.NewManifest(s.Workload)
		if err != nil {
			continue
		}
		i := slices.IndexFunc(units, func(u *unit.Unit) bool { return watched.KeyOf(u.Workload) == m.Key() })
		if i >= 0 && !k.client.changesTemplate(ctx, units[i].Workload, m) {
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
