//go:build root

package nft

import (
	"log/slog"
	"testing"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"

	"github.com/musterhq/muster/agent/network/nettest"
)

// Tables that share a ledger do not take each other's changes for somebody else's, which
// would have them look all their elements through.
func TestTablesShareALedger(t *testing.T) {
	nettest.New(t, "node").Do(t, func() error {
		ledger := &Ledger{}
		var tables []*Table
		for _, name := range []string{"one", "two"} {
			table, err := NewTable(name, slog.New(slog.DiscardHandler), &nftables.Set{Name: "set", KeyType: nftables.TypeIPAddr})
			if err != nil {
				return err
			}
			table.Share(ledger)
			tables = append(tables, table)
		}
		apply := func() error {
			for i := range 4 {
				want := Content{Chains: map[string]Chain{"chain": {Chain: &nftables.Chain{Name: "chain"}, Rules: [][]expr.Any{{&expr.Counter{}}}}},
					Elements: map[string]Elements{"set": {string([]byte{10, 0, 0, byte(i)}): ""}}}
				if err := tables[i%2].Apply(want); err != nil {
					return err
				}
			}
			return nil
		}
		if err := apply(); err != nil {
			return err
		}
		seen := ledger.foreign
		if err := apply(); err != nil {
			return err
		}
		if ledger.foreign != seen {
			t.Errorf("%d changes count as somebody else's", ledger.foreign-seen)
		}
		conn, err := nftables.New()
		if err != nil {
			return err
		}
		conn.AddTable(&nftables.Table{Name: "foreign", Family: nftables.TableFamilyIPv4})
		if err := conn.Flush(); err != nil {
			return err
		}
		if err := apply(); err != nil {
			return err
		}
		if ledger.foreign != seen+1 {
			t.Errorf("%d changes count as somebody else's, want the one", ledger.foreign-seen)
		}
		return nil
	})
}

// Without a Watcher, every foreign change looks like lost notifications, after which only a comparison finds the damage.
func TestDormantTableIsRepairedAfterLostNotifications(t *testing.T) {
	node := nettest.New(t, "node")
	want := Content{Chains: map[string]Chain{"chain": {Chain: &nftables.Chain{Name: "chain"}}}}
	var table *Table
	node.Do(t, func() (err error) {
		if table, err = NewTable("own", slog.New(slog.DiscardHandler)); err != nil {
			return err
		}
		return table.Apply(want)
	})
	for repairs, change := range []string{"nft add table ip foreign", "nft add table ip own '{ flags dormant; }'"} {
		node.Shell(t, change)
		node.Do(t, func() error { return table.Apply(want) })
		if table.Repairs() != repairs {
			t.Errorf("%d repairs after %q, want %d", table.Repairs(), change, repairs)
		}
	}
}
