package machine

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	"github.com/musterhq/muster/cmd/muster/internal/machine/departure"
	"github.com/musterhq/muster/cmd/muster/internal/machine/inherit"
)

// Replace joins the only target in place of the machine old, which is a name or an SSH destination.
func Replace(ctx context.Context, config Config, access kubeconfig.Access, old string) error {
	r := &run{Config: config, access: access, repairs: true}
	defer r.close()
	traits, err := r.prepareReplace(ctx, old)
	if err != nil || r.DryRun {
		return unchanged(err)
	}
	return resumable(r.replace(ctx, traits))
}

func (r *run) prepareReplace(ctx context.Context, old string) (traits inherit.Traits, err error) {
	if err := r.findLeavers(ctx, []string{old}); err != nil {
		return traits, err
	}
	l := r.leavers[0]
	traits, err = r.readTraits(ctx, l)
	if err != nil {
		return traits, fmt.Errorf("%s: %w", l.name, err)
	}
	role := cmp.Or(r.cluster.roleOf(l.name), Node)
	if l.isInstalled() && l.host.Role == Both {
		role = Both // An interrupted run has removed only the server.
	}
	target := &r.Targets[0]
	own := target.Settings
	if target.Role == "" || target.Role == role {
		settings := traits.Settings()
		maps.Copy(settings, target.Settings)
		target.Settings = settings
	}
	if err := r.inspectAll(ctx, role); err != nil {
		return traits, err
	}
	m := r.machines[0]
	if m.member != nil && m.member.Name == l.name {
		return traits, m.wrap(fmt.Errorf("this machine is %s, and cannot replace itself: to repair the machine, run `muster machine add`", l.name))
	}
	if m.member != nil {
		m.Settings = own // A member keeps its file.
	}
	if err := r.prepareMachines(ctx); err != nil {
		return traits, err
	}
	if m.Name == l.name { // The machine was reinstalled.
		r.closeLeavers()
		return traits, r.confirmRepairs(true)
	}
	if err := r.planDepartures(ctx, func(c *departure.Cluster) { expect(c, m, l) }); err != nil {
		return traits, err
	}
	if l.IsEmpty() && m.member == nil {
		return traits, fmt.Errorf("%s is not in the cluster: to add a machine, run `muster machine add`", l.name)
	}
	r.printRepairs()
	if files := traits.DescribeFiles(); len(files) > 0 && m.member == nil {
		r.printPlan(m.Name+" gets the configuration of "+l.name+".", files)
	}
	return traits, r.confirmDepartures()
}

// expect adds the new machine to the plan.
func expect(cluster *departure.Cluster, m *machine, l *leaver) {
	if m.Role != Server {
		cluster.ExpectNode()
	}
	if m.Role != Node && !cluster.Member(l.name).GetAwaitsThird() {
		cluster.ExpectServer(m.Name)
	}
}

// readTraits returns what the new machine inherits.
func (r *run) readTraits(ctx context.Context, l *leaver) (inherit.Traits, error) {
	traits := inherit.Of(r.cluster.nodes[l.name])
	if l.isInstalled() {
		return traits, traits.ReadConfiguration(ctx, l.host.session)
	}
	if r.cluster.has(l.name) {
		r.warn(fmt.Sprintf("the configuration file of %s cannot be read, so the new machine gets only the cluster's settings and those of --set", l.name))
	}
	return traits, nil
}

func (r *run) replace(ctx context.Context, traits inherit.Traits) error {
	m := r.machines[0]
	r.revokeLeftovers(ctx)
	if err := r.installAll(ctx); err != nil {
		return err
	}
	if m.member == nil {
		if err := traits.WriteFiles(ctx, m.session); err != nil {
			return m.wrap(err)
		}
	}
	// With a waiting server, the new server would be the third, and both would become voters.
	if i := slices.IndexFunc(r.leavers, func(l *leaver) bool { return l.Member.GetAwaitsThird() }); i >= 0 {
		if err := r.removeServer(ctx, r.leavers[i]); err != nil {
			return err
		}
		r.leavers[i].Member = nil
	}
	if err := r.join(ctx); err != nil || len(r.leavers) == 0 {
		return err
	}
	to := ""
	if m.Role != Server {
		to = m.Name
		if err := traits.Apply(ctx, r.client, m.Name); err != nil {
			return m.wrap(err)
		}
	}
	l := r.leavers[0]
	if err := r.remove(ctx, l, to); err != nil {
		return fmt.Errorf("%s: %w", l.name, err)
	}
	_, _ = fmt.Fprintf(r.Out, "%s has replaced %s.\n", m.Name, l.name)
	return nil
}
