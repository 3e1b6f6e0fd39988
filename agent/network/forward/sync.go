package forward

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"github.com/mdlayher/netlink"

	"github.com/musterhq/muster/agent/network/nft"
	"github.com/musterhq/muster/agent/network/ruleset"
)

const (
	// NodeChain holds a node's rules.
	NodeChain    = "MUSTER-FORWARD"
	forwardChain = "FORWARD"
)

// Sync gives a chain the rules in each table in which Docker drops packets, and removes the chain from the other
// tables. rules returns nil if a table needs none. Sync returns the tables that it has changed.
func Sync(ctx context.Context, chain string, rules func(ruleset.Table) []Rule) (changed []string, err error) {
	tables, err := ruleset.ReadIptables(ctx)
	if err != nil {
		return nil, err
	}
	var errs []error
	for _, t := range tables {
		want := permitted(t, Saved(t), chain, rules(t))
		if want != nil {
			want = append(Except(t.DockerBridges()), want...)
		}
		if isCurrent(t, chain, want) {
			continue
		}
		write := writeNFTables
		if t.Legacy {
			write = writeLegacy
		}
		if err := write(ctx, t, chain, want); err != nil {
			errs = append(errs, fmt.Errorf("update chain %s of %s: %w", chain, t, err))
		} else {
			changed = append(changed, t.String())
		}
	}
	return changed, errors.Join(errs...)
}

// Remove removes a chain that Sync created from all tables. It is idempotent.
func Remove(ctx context.Context, chain string) error {
	_, err := Sync(ctx, chain, func(ruleset.Table) []Rule { return nil })
	return err
}

// isCurrent reports whether the chain has the rules, and comes after all rules that can drop a packet. It does not
// have to be last, because other programs claim that position too.
func isCurrent(t ruleset.Table, chain string, want []Rule) bool {
	if want == nil {
		return !t.Has(chain)
	}
	rules := t.Chain(forwardChain).Rules
	jump := slices.IndexFunc(rules, func(r ruleset.Rule) bool { return r.Target == chain })
	drops := func(r ruleset.Rule) bool {
		return r.Target == ruleset.Drop || r.Target == ruleset.Reject || r.Target == ruleset.Return
	}
	return jump >= 0 && !slices.ContainsFunc(t.Reachable(rules[jump:]), drops) && slices.EqualFunc(want, t.Chain(chain).Rules, Rule.is)
}

func jumps(t ruleset.Table, chain string) []ruleset.Rule {
	return slices.DeleteFunc(slices.Clone(t.Chain(forwardChain).Rules), func(r ruleset.Rule) bool { return r.Target != chain })
}

// writeNFTables replaces or removes the chain in one transaction.
func writeNFTables(_ context.Context, t ruleset.Table, name string, rules []Rule) error {
	conn, err := nftables.New(nftables.WithSockOptions(func(c *netlink.Conn) error { // With direct routes, each node has a rule.
		return errors.Join(c.SetWriteBuffer(8<<20), c.SetReadBuffer(8<<20))
	}))
	if err != nil {
		return err
	}
	family := nft.IPv4
	if t.Family == ruleset.IPv6 {
		family = nft.IPv6
	}
	table := &nftables.Table{Name: t.Name, Family: family.Table}
	parent := &nftables.Chain{Name: forwardChain, Table: table}
	for _, jump := range jumps(t, name) {
		if err := conn.DelRule(&nftables.Rule{Table: table, Chain: parent, Handle: jump.Handle}); err != nil {
			return err
		}
	}
	chain := conn.AddChain(&nftables.Chain{Name: name, Table: table})
	conn.FlushChain(chain)
	if rules == nil {
		conn.DelChain(chain)
		return conn.Flush()
	}
	for _, r := range rules {
		conn.AddRule(&nftables.Rule{Table: table, Chain: chain, Exprs: r.expressions(family)})
	}
	conn.AddRule(&nftables.Rule{Table: table, Chain: parent, Exprs: append([]expr.Any{&expr.Counter{}}, nft.Jump(name)...)})
	return conn.Flush()
}

// writeLegacy replaces or removes the chain in one transaction.
func writeLegacy(ctx context.Context, t ruleset.Table, name string, rules []Rule) error {
	lines := []string{"*filter", ":" + name + " - [0:0]"}
	for range jumps(t, name) {
		lines = append(lines, "-D "+forwardChain+" -j "+name)
	}
	for _, r := range rules {
		lines = append(lines, "-A "+name+" "+strings.Join(r.Args(), " "))
	}
	last := "-A " + forwardChain + " -j " + name
	if rules == nil {
		last = "-X " + name
	}
	restore := exec.CommandContext(ctx, t.Program(ctx)+"-restore", "--noflush", "--wait=5")
	restore.Stdin = strings.NewReader(strings.Join(append(lines, last, "COMMIT\n"), "\n"))
	if out, err := restore.CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, strings.TrimSpace(string(out)))
	}
	return nil
}
