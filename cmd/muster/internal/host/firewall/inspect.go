package firewall

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"regexp"
	"slices"

	"github.com/musterhq/muster/agent/network/forward"
	"github.com/musterhq/muster/agent/network/ruleset"
)

var hooks = []string{ruleset.Input, ruleset.Forward, ruleset.Output}

// liftedScope is the line that lets the agent of an upgraded node add all of its forwarding rules.
const liftedScope = string(forward.All) + " (muster firewall)"

var liftedScopeLine = regexp.MustCompile(`(?m)^` + regexp.QuoteMeta(liftedScope) + `\n`)

// Inspect returns what the machine's firewalls lack. It needs root.
func Inspect(ctx context.Context, c Config) (Plan, error) {
	if os.Geteuid() != 0 {
		return Plan{}, fs.ErrPermission
	}
	tables, err := ruleset.Read(ctx)
	if err != nil {
		return Plan{}, err
	}
	h := thisHost()
	hasFirewall := slices.ContainsFunc(tables, func(t ruleset.Table) bool { return t.HasFirewalld() || len(closedHooks(t)) > 0 })
	if !hasFirewall {
		return Plan{}, nil
	}
	settings := h.loadSettings().with(c)
	n, notes, err := c.observe(ctx, settings)
	if err != nil {
		return Plan{}, err
	}
	plan, err := h.plan(ctx, n, tables)
	if len(plan.Changes) > 0 {
		plan.Notes, plan.settings = append(notes, plan.Notes...), h.saveSettings(settings)
	}
	return plan, err
}

func closedHooks(t ruleset.Table) []string {
	return slices.DeleteFunc(slices.Clone(hooks), func(hook string) bool { return len(t.Closed(hook)) == 0 })
}

func (h host) plan(ctx context.Context, n needs, tables []ruleset.Table) (Plan, error) {
	var p Plan
	if slices.ContainsFunc(tables, ruleset.Table.HasFirewalld) {
		change, err := h.planFirewalld(ctx, n, &p)
		if err != nil {
			return Plan{}, err
		}
		p.add(change)
	}
	for _, t := range tables {
		closed := closedHooks(t)
		if !n.node {
			closed = slices.DeleteFunc(closed, func(hook string) bool { return hook == ruleset.Forward })
		}
		if t.HasFirewalld() || !n.concerns(t) {
			continue
		}
		if n.node && n.automatic && forward.IsDockers(t, forward.Saved(t)) && t.FinalDrop(t.Chain("FORWARD")) < 0 {
			p.leaveToAgent(n, t)
			closed = slices.DeleteFunc(closed, func(hook string) bool { return hook == ruleset.Forward })
		}
		if len(closed) == 0 {
			continue
		}
		change, err := h.planTable(ctx, n, t, closed, &p)
		if err != nil {
			return Plan{}, err
		}
		change.Known = n.isKnownTo(t)
		p.add(change)
	}
	return p, nil
}

func (h host) planTable(ctx context.Context, n needs, t ruleset.Table, closed []string, p *Plan) (Change, error) {
	program := h.iptables(ctx, t)
	if program == "" {
		return h.planNFTables(n, t, closed, p), nil
	}
	// Docker may close FORWARD at the next boot, and the agent stays out of a table with a firewall.
	if n.node && slices.Contains(closed, ruleset.Input) && !slices.Contains(closed, ruleset.Forward) {
		closed = append(closed, ruleset.Forward)
	}
	if t.HasUFW() {
		return h.planUFW(ctx, n, t, program, closed)
	}
	return h.planIptables(ctx, n, t, program, closed), nil
}

// leaveToAgent handles a DROP policy that the agent passes by itself, once an upgraded node is allowed to.
func (p *Plan) leaveToAgent(n needs, t ruleset.Table) {
	if n.scope != forward.All {
		lift := Step{Path: n.scopeFile, edit: appendLines(liftedScope),
			Summary: "let the agent accept pod and Service traffic, which it has not done since the upgrade"}
		p.add(Change{Firewall: t.String(), Steps: []Step{lift}, Forwards: true, Known: n.scope == forward.Pods || n.isKnownTo(t)})
		return
	}
	p.Docker = append(p.Docker, t.String())
	if n.running && !t.Has(forward.NodeChain) {
		p.Unattended = append(p.Unattended, t.String())
	}
}

// add merges the change with an earlier one for the same firewall, such as that for the other IP family.
func (p *Plan) add(c Change) {
	earlier := p.Steps()
	c.Steps = slices.DeleteFunc(c.Steps, func(s Step) bool {
		return s.Command != nil && slices.ContainsFunc(earlier, func(other Step) bool { return slices.Equal(s.Command, other.Command) })
	})
	i := slices.IndexFunc(p.Changes, func(other Change) bool { return other.Firewall == c.Firewall })
	if i < 0 {
		p.Changes = append(p.Changes, c)
		return
	}
	first := &p.Changes[i]
	first.Steps, first.Forwards, first.Known = append(first.Steps, c.Steps...), first.Forwards || c.Forwards, first.Known && c.Known
}

func (p *Plan) note(text string) {
	if !slices.Contains(p.Notes, text) {
		p.Notes = append(p.Notes, text)
	}
}

// Removal returns the steps that undo all plans that were applied for the data directory. It needs root.
func Removal(ctx context.Context, dataDir string) ([]Step, error) {
	h := thisHost()
	if h.loadSettings().dataDir() != dataDir {
		return nil, nil
	}
	tables, err := ruleset.Read(ctx)
	if err != nil {
		return nil, err
	}
	return h.removal(ctx, tables, scopeFileOf(dataDir))
}

func (h host) removal(ctx context.Context, tables []ruleset.Table, scopeFile string) ([]Step, error) {
	steps, err := h.removeFromUFW(ctx)
	for _, t := range tables {
		steps = slices.Concat(steps, h.removeFromIptables(ctx, t), removeFromNFTables(t))
	}
	firewalld := h.removeFromFirewalld(slices.ContainsFunc(tables, ruleset.Table.HasFirewalld))
	steps = slices.Concat(steps, firewalld, h.stripIptables(), h.stripNFTables(), h.strip(scopeFile, liftedScopeLine))
	return append(steps, h.remove(settingsFile)...), err
}

// remove returns the step that deletes a file, if it exists.
func (h host) remove(path string) []Step {
	if h.read(path) == "" {
		return nil
	}
	return []Step{{Path: path, Summary: "delete the file", edit: func(string) string { return "" }}}
}

// Remove applies the steps of Removal, and verifies that nothing is left.
func Remove(ctx context.Context, dataDir string) error {
	steps, err := Removal(ctx, dataDir)
	if err == nil {
		err = Apply(ctx, steps)
	}
	if err == nil {
		steps, err = Removal(ctx, dataDir)
	}
	if err == nil && len(steps) > 0 {
		err = fmt.Errorf("`%s` had no effect", steps[0])
	}
	if err != nil {
		return fmt.Errorf("remove Muster's rules from the firewall: %w", err)
	}
	return nil
}
