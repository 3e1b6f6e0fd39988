package machine

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"text/tabwriter"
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
	if r.first.lostServer {
		return r.first.wrap(errors.New("the machine's node belongs to a cluster, but its server has no data: list a working server first, or restore a backup"))
	}
	if r.first.member != nil {
		r.say(r.first, "already a server; continuing with its cluster")
		r.cluster.id = r.first.member.ClusterID
	}
	if r.first.running {
		if err := r.logIn(ctx); err != nil {
			return r.first.wrap(err)
		}
	}
	if err := r.decide(); err != nil {
		return err
	}
	return r.loadPackages(ctx)
}

// prepareAdd does the part of Add that changes no machine.
func (r *run) prepareAdd(ctx context.Context) error {
	if err := r.inspectAll(ctx, Node); err != nil {
		return err
	}
	if err := r.readCluster(ctx); err != nil {
		return err
	}
	if err := r.decide(); err != nil {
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
	r.release, err = openRelease(ctx, cmp.Or(r.From, ReleaseURL))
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
func (r *run) decide() error {
	p := plan{cluster: r.cluster, machines: r.machines}
	if err := p.decide(); err != nil {
		return err
	}
	if err := each(r.machines, func(m *machine) error { return r.CheckSettings(m.Target) }); err != nil {
		return err
	}
	table := tabwriter.NewWriter(r.Out, 0, 0, 3, ' ', 0)
	_, _ = fmt.Fprintln(table, "MACHINE\tNAME\tROLE\tADDRESS\tARCH\tSTATE\tSETTINGS")
	for _, m := range r.machines {
		_, _ = fmt.Fprintln(table, m.row())
	}
	err := table.Flush()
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
		name, version, err := r.release.find(m.facts)
		if err != nil {
			return m.wrap(err)
		}
		if err := r.cluster.checkVersion(version); err != nil {
			return err
		}
		if m.version != "" && m.version != version {
			return m.wrap(fmt.Errorf("this member runs Muster %q, but the packages are %q: use `muster upgrade` to change its version", m.version, version))
		}
		if err := r.release.load(ctx, name); err != nil {
			return err
		}
		m.packageName = name
	}
	return nil
}
