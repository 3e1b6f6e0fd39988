// Package ruleset reads the packet filter tables of other programs, such as Docker and the host's firewall, from
// nftables and from iptables-legacy. It reads the calling thread's network namespace, and changes nothing.
package ruleset

import (
	"net/netip"
	"slices"
	"strings"
)

// The hooks of base chains.
const (
	Input   = "input"
	Forward = "forward"
	Output  = "output"
)

// The targets of a rule, other than chains.
const (
	Accept = "ACCEPT"
	Drop   = "DROP"
	Reject = "REJECT"
	Return = "RETURN"
)

// The families of a table, as the nft program writes them.
const (
	IPv4 = "ip"
	IPv6 = "ip6"
	Both = "inet"
)

// filterTable is the table in which iptables filters.
const filterTable = "filter"

// maxDepth is the kernel's limit of nested jumps.
const maxDepth = 16

// Table is a table of nftables or iptables-legacy.
type Table struct {
	Family, Name string
	Legacy       bool
	Chains       []Chain
	// Uplinks are the interfaces that have a default route.
	Uplinks []string
}

// Chain is a chain of a Table. Only base chains have a Hook and a Policy.
type Chain struct {
	Name, Hook, Policy string
	Rules              []Rule
}

// Rule describes a rule as far as is needed to tell what it is for.
type Rule struct {
	// In and Out are interface names in the syntax of iptables, with the prefix "!" if they are negated.
	In, Out      string
	Source, Dest netip.Prefix
	// Narrow is true if the rule has further conditions that exclude most new connections, such as a port.
	Narrow bool
	// Partial is true if the rule has other conditions, such as a protocol or a rate limit.
	Partial bool
	// Target is a verdict or a chain. It is empty if the rule only logs or counts.
	Target  string
	Comment string
	// Handle identifies a rule of nftables.
	Handle uint64
}

// programPrefixes begin the names of the chains that programs maintain for their own traffic.
var programPrefixes = []string{
	"DOCKER", "MUSTER-", "muster-", "LIBVIRT_", "KUBE-", "CNI-", "FLANNEL-", "CILIUM_", "NETAVARK", "cali-", "ts-", "f2b-",
}

// dockerUser is the chain that Docker leaves to the administrator.
const dockerUser = "DOCKER-USER"

func isProgramChain(name string) bool {
	return name != dockerUser && slices.ContainsFunc(programPrefixes, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
}

func (t Table) String() string {
	if !t.IsIptables() {
		return "nftables table " + t.Family + " " + t.Name
	}
	if t.Legacy {
		return t.command() + "-legacy"
	}
	return t.command()
}

// IsIptables reports whether the table and its base chains are named as iptables names them.
func (t Table) IsIptables() bool {
	foreign := slices.ContainsFunc(t.Chains, func(c Chain) bool { return c.Hook != "" && c.Name != strings.ToUpper(c.Hook) })
	return t.Name == filterTable && t.Family != Both && !foreign
}

// Filters reports whether the table sees packets of the address's family.
func (t Table) Filters(a netip.Addr) bool { return t.Family == Both || (t.Family == IPv6) == a.Is6() }

// Chain returns the chain with this name, or the zero Chain.
func (t Table) Chain(name string) Chain {
	if i := slices.IndexFunc(t.Chains, func(c Chain) bool { return c.Name == name }); i >= 0 {
		return t.Chains[i]
	}
	return Chain{}
}

// Has reports whether the table has a chain with this name.
func (t Table) Has(name string) bool { return t.Chain(name).Name != "" }

// HasDocker reports whether Docker has set up its chains in the table.
func (t Table) HasDocker() bool { return t.Has("DOCKER") }

// HasUFW reports whether ufw is active in the table. A disabled ufw leaves other chains behind.
func (t Table) HasUFW() bool { return t.Has("ufw-user-input") || t.Has("ufw6-user-input") }

// HasFirewalld reports whether firewalld maintains the table, with either of its backends.
func (t Table) HasFirewalld() bool { return t.Name == "firewalld" || t.Has("INPUT_ZONES") }

// DockerBridges lists the interfaces of Docker's networks.
func (t Table) DockerBridges() []string {
	var out []string
	for _, c := range t.Chains {
		for _, r := range c.Rules {
			if r.Target == "DOCKER" && r.Out != "" && !strings.HasPrefix(r.Out, "!") {
				out = append(out, r.Out)
			}
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// Closed returns the hook's base chains that drop what no rule has accepted.
func (t Table) Closed(hook string) []Chain {
	return slices.DeleteFunc(slices.Clone(t.Chains), func(c Chain) bool {
		_, verdict := t.catchAll(c, 0)
		return c.Hook != hook || verdict == Accept || (verdict == "" && c.Policy != Drop)
	})
}

// FinalDrop returns the index of the rule that drops whatever is left, or -1 if the chain has no such rule.
func (t Table) FinalDrop(c Chain) int {
	if index, verdict := t.catchAll(c, 0); verdict == Drop {
		return index
	}
	return -1
}

// catchAll finds the first rule that accepts or drops ordinary new connections.
func (t Table) catchAll(c Chain, depth int) (index int, verdict string) {
	for i, r := range c.Rules {
		anyInterface := r.In == "" || r.In == "!lo"
		general := !r.Narrow && !r.Source.IsValid() && !r.Dest.IsValid() && r.Out == "" && (anyInterface || slices.Contains(t.Uplinks, r.In))
		switch {
		case r.Target == Return && depth > 0:
			return -1, ""
		case !general:
		case r.Target == Drop || r.Target == Reject:
			return i, Drop
		case r.Target == Accept && anyInterface && !r.Partial:
			return i, Accept
		case r.Target != dockerUser && !isProgramChain(r.Target) && depth < maxDepth:
			if _, verdict := t.catchAll(t.Chain(r.Target), depth+1); verdict == Drop {
				return i, Drop
			}
		}
	}
	return -1, ""
}

// Reachable returns the rules, followed by those of the chains to which they jump. It skips the chains that
// programs maintain for their own traffic.
func (t Table) Reachable(rules []Rule) []Rule {
	out, seen := slices.Clone(rules), map[string]bool{}
	for i := 0; i < len(out); i++ {
		if target := out[i].Target; !seen[target] && !isProgramChain(target) {
			seen[target] = true
			out = append(out, t.Chain(target).Rules...)
		}
	}
	return out
}

// Names reports whether a rule names one of Muster's interfaces, or addresses of the pod CIDR.
func (r Rule) Names(podCIDR netip.Prefix) bool {
	return strings.HasPrefix(r.In, "muster") || strings.HasPrefix(r.Out, "muster") || r.Source.Overlaps(podCIDR) || r.Dest.Overlaps(podCIDR)
}
