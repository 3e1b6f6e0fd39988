package machine

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/musterhq/muster/internal/model/level"
	"github.com/musterhq/muster/internal/model/settings"
	"github.com/musterhq/muster/internal/text/columns"
	"github.com/musterhq/muster/internal/version"
)

// prepareInit does the part of Init that changes no machine.
func (r *run) prepareInit(ctx context.Context) error {
	if err := r.inspectAll(ctx, Both); err != nil {
		return err
	}
	r.first = r.machines[0]
	if r.first.Role == Node {
		return r.first.wrap(errors.New("the first machine creates the cluster, so it cannot be a node of this or another cluster: list a server first"))
	}
	r.first = chooseFirst(r.machines)
	var err error
	switch {
	case r.first.isServer():
		err = r.enterCluster(ctx)
	case r.first.lostServer:
		err = r.first.wrap(errors.New("the machine's node belongs to a cluster, but its server has no data: list a working server too, or " + restoreAdvice))
	case r.repairs:
		err = r.findFormerCluster(ctx)
	}
	if err != nil {
		return err
	}
	if err := r.decide(ctx); err != nil {
		return err
	}
	if err := r.loadPackages(ctx); err != nil {
		return err
	}
	return r.confirmRepairs(false)
}

// prepareAdd does the part of Add that changes no machine.
func (r *run) prepareAdd(ctx context.Context) error {
	if r.From == "" && !r.Build && r.dial(ctx, r.access.Client(), directTimeout) == nil {
		_ = r.refreshCluster(ctx) // Only the cluster's version is needed now, and a later call reports an error.
	}
	if err := r.inspectAll(ctx, Node); err != nil {
		return err
	}
	if err := r.wakeFor(ctx, r.readCluster); err != nil {
		return err
	}
	if err := r.prepareMachines(ctx); err != nil {
		return err
	}
	return r.confirmRepairs(false)
}

// prepareMachines plans and checks the machines that join an existing cluster.
func (r *run) prepareMachines(ctx context.Context) error {
	if err := r.decide(ctx); err != nil {
		return err
	}
	listsServer := slices.ContainsFunc(r.machines, func(m *machine) bool { return m.member != nil && m.Role != Node })
	if !listsServer || !r.Firewall.Allowed {
		if err := each(r.machines, func(m *machine) error { return r.checkReach(ctx, m) }); err != nil {
			return err
		}
	}
	return r.loadPackages(ctx)
}

// inspectAll logs in to one machine at a time, because each may prompt.
func (r *run) inspectAll(ctx context.Context, defaultRole Role) error {
	if err := r.loadScript(ctx); err != nil {
		return err
	}
	for _, target := range r.Targets {
		r.machines = append(r.machines, &machine{Target: target})
	}
	err := each(r.machines, func(m *machine) error {
		if ctx.Err() != nil {
			return nil
		}
		err := r.inspect(ctx, m)
		m.hasDefaultRole = m.Role == ""
		m.Role = cmp.Or(m.Role, defaultRole)
		return err
	})
	return cmp.Or(context.Cause(ctx), err)
}

func (r *run) loadScript(ctx context.Context) (err error) {
	if r.Build {
		r.script, r.checkoutVersion, err = readCheckout(ctx)
		return err
	}
	if r.From != "" {
		r.release, err = openRelease(ctx, r.From)
	} else {
		r.release, err = findRelease(ctx, cmp.Or(cmp.Or(r.cluster.versions...), version.Version))
	}
	if err != nil {
		return err
	}
	r.script = r.release.files[scriptName]
	if !bytes.Contains(r.script, []byte("--inspect")) {
		return errors.New("the release is older than `muster machine`: use a newer release, or run its install.sh on each machine")
	}
	return nil
}

// decide checks and prints the plan.
func (r *run) decide(ctx context.Context) error {
	if err := r.findSuccessions(ctx); err != nil {
		return err
	}
	if err := r.takeSharedSettings(); err != nil {
		return err
	}
	p := plan{cluster: r.cluster.withoutPredecessors(r.machines), machines: r.machines}
	p.hasOverlaySetting, p.setOverlay = r.settingsLevel() >= level.NetworkSettings, r.shared[settings.Overlay]
	if err := p.decide(); err != nil {
		return err
	}
	if err := each(r.machines, func(m *machine) error { return r.CheckSettings(m.Target) }); err != nil {
		return err
	}
	table := columns.NewWriter(r.Out)
	_, _ = fmt.Fprintln(table, "MACHINE\tNAME\tROLE\tADDRESS\tARCH\tSTATE\tSETTINGS")
	for _, m := range r.machines {
		_, _ = fmt.Fprintln(table, m.row())
	}
	err := table.Flush()
	if len(r.shared) > 0 {
		_, _ = fmt.Fprintf(r.Out, "The cluster stores these settings for all servers: %s\n", strings.Join(slices.Sorted(maps.Keys(r.shared)), ", "))
	}
	for _, warning := range p.warnings {
		r.warn(warning)
	}
	return err
}

func (r *run) loadPackages(ctx context.Context) (err error) {
	if r.Build {
		// A build replaces the previous packages, which may be those of the cluster.
		if err := r.cluster.checkVersion(r.checkoutVersion); err != nil || r.DryRun {
			return err
		}
		r.release, err = buildRelease(ctx, r.machines, r.Stderr)
		if err != nil {
			return err
		}
	}
	for _, m := range r.machines {
		name, packaged, err := r.release.find(m.facts)
		if err != nil {
			return m.wrap(err)
		}
		if err := r.cluster.checkVersion(packaged); err != nil {
			return err
		}
		if m.version != "" && m.version != packaged {
			return m.wrap(fmt.Errorf("this member runs Muster %q, but the packages are %q: use `muster upgrade` to change its version", m.version, packaged))
		}
		if err := r.release.load(ctx, name); err != nil {
			return err
		}
		m.packageName = name
	}
	if !r.DryRun {
		RememberRelease(r.release.location)
	}
	return nil
}
