package firewall

import (
	"context"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/musterhq/muster/agent/network/forward"
	"github.com/musterhq/muster/agent/network/ruleset"
	"github.com/musterhq/muster/cmd/muster/internal/host/diagnose/distro"
)

// iptablesPrefix begins the names of the chains that a plan adds to iptables.
const iptablesPrefix = "MUSTER-ALLOW-"

// iptablesLines also matches the agent's chain, which iptables-save may have put into the file.
var iptablesLines = regexp.MustCompile(`(?m)^(:|(\[\S+ )?-A (\S+ -j )?)(` + iptablesPrefix + `|` + forward.NodeChain + `).*\n`)

// iptables returns the program that maintains the table, or "" if nft does.
func (h host) iptables(ctx context.Context, t ruleset.Table) string {
	if !t.IsIptables() || (!t.Legacy && !t.HasUFW() && h.nftablesFile(t) != "") {
		return ""
	}
	program := t.Program(ctx)
	if program == "" || t.Legacy {
		return program
	}
	if _, err := h.run(ctx, program, "-w", "-S"); err != nil { // The table has native rules.
		return ""
	}
	return program
}

// iptablesChain is a chain of Muster's rules, to which parent jumps.
type iptablesChain struct {
	name, parent string
	rules        []rule
}

func newIptablesChain(n needs, t ruleset.Table, hook, parent string) iptablesChain {
	c := iptablesChain{name: iptablesPrefix + strings.ToUpper(hook), parent: parent}
	if hook == ruleset.Forward {
		for _, r := range forward.Except(dockerInterfaces(t)) {
			c.rules = append(c.rules, rule{Rule: r})
		}
	}
	c.rules = append(c.rules, n.rulesFor(t, hook)...)
	return c
}

// dockerInterfaces returns patterns for Docker's bridges, including those that it may create later.
func dockerInterfaces(t ruleset.Table) []string {
	prefixes := []string{"docker"}
	if !slices.ContainsFunc(t.Uplinks, func(name string) bool { return strings.HasPrefix(name, "br-") }) {
		prefixes = append(prefixes, "br-")
	}
	var patterns []string
	others := t.DockerBridges()
	for _, prefix := range prefixes {
		patterns = append(patterns, prefix+"+")
		others = slices.DeleteFunc(others, func(name string) bool { return strings.HasPrefix(name, prefix) })
	}
	return append(patterns, others...)
}

func (r rule) iptablesArgs() []string {
	if r.protocol == "" {
		return r.Args()
	}
	return r.Args("-p", r.protocol, "-m", "multiport", "--dports", r.portList())
}

func (h host) planIptables(ctx context.Context, n needs, t ruleset.Table, program string, closed []string) Change {
	change := Change{Firewall: t.String()}
	var chains []iptablesChain
	for _, hook := range closed {
		chain := newIptablesChain(n, t, hook, strings.ToUpper(hook))
		steps := h.runtimeSteps(ctx, t, program, chain)
		change.Forwards = change.Forwards || (hook == ruleset.Forward && len(steps) > 0)
		chains, change.Steps = append(chains, chain), append(change.Steps, steps...)
	}
	paths := ruleset.SavedFiles(t.Family)
	i := slices.IndexFunc(paths, func(path string) bool { return filterSection.MatchString(h.read(path)) })
	if i < 0 {
		change.Unsaved = paths[0] + " has no filter table: add the commands to your firewall script"
		if command := distro.This().InstallIptablesService(); command != "" {
			change.Unsaved += ", or run `" + command + "`"
		}
		return change
	}
	change.Steps = append(change.Steps, h.saveSteps(t, paths[i], []string{program + "-restore", "--test"}, chains)...)
	return change
}

// runtimeSteps adds what the kernel lacks of a chain. The jump comes last among the parent's rules, but before a final
// DROP or REJECT, so the administrator's other rules keep their effect.
func (h host) runtimeSteps(ctx context.Context, t ruleset.Table, program string, c iptablesChain) (steps []Step) {
	if !t.Has(c.name) {
		steps = append(steps, command(program, "-w", "-N", c.name))
	}
	for _, r := range c.rules {
		line := func(action string) []string {
			return append([]string{program, "-w", action, c.name}, r.iptablesArgs()...)
		}
		if t.Has(c.name) {
			if _, err := h.run(ctx, line("-C")...); err == nil {
				continue
			}
		}
		if r.Return {
			steps = append(steps, command(line("-I")...))
		} else {
			steps = append(steps, command(line("-A")...))
		}
	}
	parent := t.Chain(c.parent)
	switch final := t.FinalDrop(parent); {
	case isReached(t, parent, c.name):
		return steps
	case final >= 0:
		return append(steps, command(program, "-w", "-I", c.parent, strconv.Itoa(final+1), "-j", c.name))
	}
	return append(steps, command(program, "-w", "-A", c.parent, "-j", c.name))
}

// isReached reports whether parent jumps to a chain before it drops what is left.
func isReached(t ruleset.Table, parent ruleset.Chain, chain string) bool {
	jump := slices.IndexFunc(parent.Rules, func(r ruleset.Rule) bool { return r.Target == chain })
	final := t.FinalDrop(parent)
	return jump >= 0 && (final < 0 || jump < final)
}

// filterSection splits a file of iptables-restore into what precedes the rules of its filter table, those rules, and
// the rest.
var filterSection = regexp.MustCompile(`(?ms)\A(.*?^\*filter\b[^\n]*\n)(.*?)(^COMMIT\b.*)`)

func (h host) saveSteps(t ruleset.Table, path string, check []string, chains []iptablesChain) []Step {
	edit := func(text string) string {
		for _, c := range chains {
			text = c.addTo(text, t)
		}
		return text
	}
	if text := h.read(path); edit(text) == text {
		return nil
	}
	return []Step{{Path: path, Summary: "add Muster's rules, so that they survive a reload and a reboot", edit: edit, check: check}}
}

// addTo adds what a file of iptables-restore lacks of the chain.
func (c iptablesChain) addTo(text string, t ruleset.Table) string {
	parts := filterSection.FindStringSubmatch(text)
	if parts == nil {
		return text
	}
	saved := ruleset.Parse(t.Family, text)
	saved.Uplinks = t.Uplinks
	head, lines := parts[1], slices.Collect(strings.Lines(parts[2]))
	if !saved.Has(c.name) {
		head += ":" + c.name + " - [0:0]\n"
	}
	for _, r := range c.rules {
		args := r.iptablesArgs()
		if slices.ContainsFunc(lines, func(line string) bool { return isRule(line, c.name, args) }) {
			continue
		}
		position := len(lines)
		if r.Return {
			position = lineOf(lines, c.name, 0)
		}
		lines = slices.Insert(lines, position, "-A "+c.name+" "+strings.Join(args, " ")+"\n")
	}
	if parent := saved.Chain(c.parent); !isReached(saved, parent, c.name) {
		lines = slices.Insert(lines, lineOf(lines, c.parent, saved.FinalDrop(parent)), "-A "+c.parent+" -j "+c.name+"\n")
	}
	return head + strings.Join(lines, "") + parts[3]
}

func isRule(line, chain string, args []string) bool {
	found, foundArgs := ruleset.Appended(line)
	return found == chain && slices.Equal(foundArgs, args)
}

// lineOf returns the line of a chain's rule with this index, or len(lines) if there is no such rule.
func lineOf(lines []string, chain string, index int) int {
	for i, line := range lines {
		if found, _ := ruleset.Appended(line); found == chain {
			if index == 0 {
				return i
			}
			index--
		}
	}
	return len(lines)
}

func (h host) removeFromIptables(ctx context.Context, t ruleset.Table) (steps []Step) {
	for _, own := range t.Chains {
		if !strings.HasPrefix(own.Name, iptablesPrefix) {
			continue
		}
		program := t.Program(ctx)
		if program == "" { // iptables has been uninstalled.
			steps = append(steps, deleteNFTablesChain(t, own.Name)...)
			continue
		}
		for _, c := range t.Chains {
			for _, r := range c.Rules {
				if r.Target == own.Name {
					steps = append(steps, command(program, "-w", "-D", c.Name, "-j", own.Name))
				}
			}
		}
		steps = append(steps, command(program, "-w", "-F", own.Name), command(program, "-w", "-X", own.Name))
	}
	return steps
}

func (h host) stripIptables() (steps []Step) {
	for _, family := range []string{ruleset.IPv4, ruleset.IPv6} {
		for _, path := range append(ruleset.SavedFiles(family), ufwFiles[family]) {
			steps = append(steps, h.strip(path, iptablesLines)...)
		}
	}
	return steps
}
