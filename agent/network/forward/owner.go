package forward

import (
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/musterhq/muster/agent/network/ruleset"
)

// Saved returns the rules that the machine loads into a table of iptables at boot, or the zero Table.
func Saved(t ruleset.Table) ruleset.Table {
	for _, path := range ruleset.SavedFiles(t.Family) {
		if text, err := os.ReadFile(path); err == nil {
			return ruleset.Parse(t.Family, string(text))
		}
	}
	return ruleset.Table{}
}

func dropsByPolicy(t ruleset.Table) bool {
	return t.IsIptables() && t.Chain(forwardChain).Policy == ruleset.Drop
}

// IsDockers reports whether FORWARD has the policy DROP, and nothing shows that the administrator set it. The
// kernel does not record who did. Docker never closes INPUT, and its policy outlasts its chains.
func IsDockers(t, saved ruleset.Table) bool {
	return mayBeDockers(t, saved) && len(t.Closed(ruleset.Input)) == 0
}

// mayBeDockers is IsDockers without the evidence of INPUT.
func mayBeDockers(t, saved ruleset.Table) bool {
	switch {
	case !dropsByPolicy(t) || t.HasUFW():
		return false
	case dropsByPolicy(saved) && !saved.HasDocker():
		return false
	}
	return t.HasDocker() || len(accepts(t)) == 0
}

// permitted returns those of the rules that a chain may have in a table, or nil if the table must not have the chain.
// An administrator who closes INPUT on a running node closes it to outside clients, but must not cut off its pods.
func permitted(t, saved ruleset.Table, chain string, rules []Rule) []Rule {
	if IsDockers(t, saved) {
		return rules
	}
	if t.Has(chain) && t.HasDocker() && mayBeDockers(t, saved) {
		return slices.DeleteFunc(slices.Clone(rules), Rule.admitsClients)
	}
	return nil
}

func (r Rule) admitsClients() bool { return r.Match == DNAT || r.Match == Marked }

// accepts returns the rules of FORWARD that accept packets, except those in other programs' chains.
func accepts(t ruleset.Table) []ruleset.Rule {
	return slices.DeleteFunc(t.Reachable(t.Chain(forwardChain).Rules), func(r ruleset.Rule) bool { return r.Target != ruleset.Accept })
}

// Scope limits the rules of a node that ran a version without them. On such a node, the administrator may rely on
// the DROP policy to keep ports closed, even if Docker set it.
type Scope string

// The scopes.
const (
	All Scope = "all"
	// Pods omits the rules for clients outside the cluster.
	Pods Scope = "pods"
	None Scope = "none"
)

// Inherit returns the scope for a node that has just been upgraded, given all of the machine's tables.
func Inherit(tables []ruleset.Table, podCIDRs []netip.Prefix) Scope {
	scope := All
	for _, cidr := range podCIDRs {
		own := slices.DeleteFunc(slices.Clone(tables), func(t ruleset.Table) bool { return !t.Filters(cidr.Addr()) })
		hasFirewall := slices.ContainsFunc(own, func(t ruleset.Table) bool {
			return t.HasFirewalld() || len(t.Closed(ruleset.Input)) > 0 || (!t.IsIptables() && len(t.Closed(ruleset.Forward)) > 0)
		})
		for _, t := range own {
			// Rules for other programs' traffic name those programs' interfaces.
			admitsPods := func(r ruleset.Rule) bool { return r.Names(cidr) || (isAny(t, r.In) && isAny(t, r.Out)) }
			switch {
			case !dropsByPolicy(t):
			case slices.ContainsFunc(accepts(t), admitsPods):
				return None
			case hasFirewall || !t.HasDocker():
				scope = Pods
			}
		}
	}
	return scope
}

// isAny reports whether an interface match is absent, negated or names an uplink.
func isAny(t ruleset.Table, name string) bool {
	return name == "" || strings.HasPrefix(name, "!") || slices.Contains(t.Uplinks, name)
}

// ScopeFile returns the file in which the agent with this DataDir records its scope. The last line applies, so
// that `muster firewall` can add and remove one.
func ScopeFile(dataDir string) string { return filepath.Join(dataDir, "forward-scope") }

// LoadScope returns the recorded scope. A damaged record opens nothing.
func LoadScope(dataDir string) (Scope, error) {
	text, err := os.ReadFile(ScopeFile(dataDir))
	if err != nil {
		return None, err
	}
	lines := strings.Split(strings.TrimSpace(string(text)), "\n")
	name, _, _ := strings.Cut(lines[len(lines)-1], " ")
	if scope := Scope(name); scope == All || scope == Pods {
		return scope, nil
	}
	return None, nil
}
