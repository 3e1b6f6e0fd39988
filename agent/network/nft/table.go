package nft

import (
	"errors"
	"fmt"
	"log/slog"
	"os"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/agent/network/watch"
)

// Elements maps a set's keys to values. The value is empty in a plain set, the target chain in a verdict map,
// and raw bytes in other maps.
type Elements map[string]string

// Chain is a chain with its rules.
type Chain struct {
	*nftables.Chain
	Rules [][]expr.Any
}

// Content is the desired content of a table.
type Content struct {
	// Key identifies the chains' rules: in two contents with the same key, chains of the same name are
	// identical.
	Key      string
	Chains   map[string]Chain
	Elements map[string]Elements // by set
	// Parts hold additional elements, whose keys must not be in Elements. Shared elements are written once,
	// and parts that the previous content also had cost nothing.
	Parts []*Part
}

// Table keeps one nftables table in the calling thread's network namespace in sync with a desired content. It
// writes only differences, and repairs changes by other programs. Its methods are called from one goroutine.
type Table struct {
	*nftables.Table
	sets   []*nftables.Set
	byName map[string]*nftables.Set
	conn   *nftables.Conn
	logger *slog.Logger

	// have is the content after our last transaction, or nil if unknown. deleted is true if that transaction
	// deleted the table. version is the ledger's at that time.
	have    *Content
	deleted bool
	owned   owned // reference counts for have.Parts
	ledger  *Ledger
	version watch.Version
	repairs int
}

// Share makes the table use a shared ledger. Call it before Apply.
func (t *Table) Share(l *Ledger) {
	if l != nil {
		t.ledger = l
	}
}

// NewTable returns an IPv4 table, after checking that the kernel has nftables. It writes nothing yet.
func NewTable(name string, logger *slog.Logger, sets ...*nftables.Set) (*Table, error) {
	return NewTableOf(nftables.TableFamilyIPv4, name, logger, sets...)
}

// NewTableOf is NewTable for a family.
func NewTableOf(family nftables.TableFamily, name string, logger *slog.Logger, sets ...*nftables.Set) (*Table, error) {
	t := &Table{Table: &nftables.Table{Name: name, Family: family}, sets: sets,
		byName: map[string]*nftables.Set{}, logger: logger, ledger: &Ledger{}}
	for i, s := range sets {
		s.Table = t.Table
		s.ID = uint32(i + 1) // Rules that are built before the set is added need its ID.
		t.byName[s.Name] = s
	}
	var err error
	// The first transaction for 10,000 Services is a message of several megabytes.
	t.conn, err = nftables.New(nftables.WithSockOptions(func(c *netlink.Conn) error {
		return errors.Join(c.SetWriteBuffer(64<<20), c.SetReadBuffer(8<<20))
	}))
	if err != nil {
		return nil, fmt.Errorf("open nftables: %w", err)
	}
	if _, err := watch.Generation(); err != nil {
		return nil, fmt.Errorf("the kernel does not support nftables: %w", err)
	}
	return t, nil
}

// Set returns one of the table's sets.
func (t *Table) Set(name string) *nftables.Set { return t.byName[name] }

// Apply makes the table hold want. The change takes effect atomically.
func (t *Table) Apply(want Content) error {
	version, err := t.ledger.version(t.Table)
	if err != nil {
		return err
	}
	if t.have != nil && version != t.version && (version.Changes != t.version.Changes || !t.intact()) {
		t.logger.Warn("nftables table was modified by another program; rewriting it. Configure the firewall not to flush the whole ruleset",
			"table", t.Name)
		t.have = nil
		t.repairs++
	}
	t.deleted = false
	if err := t.change(want); err != nil {
		t.have = nil
		return fmt.Errorf("write table %s: %w", t.Name, err)
	}
	t.have, t.version = &want, version
	return nil
}

// Repairs returns how often Apply has found that another program had changed the table.
func (t *Table) Repairs() int { return t.repairs }

// change writes only the difference if the current content is known.
func (t *Table) change(want Content) error {
	if t.have != nil && t.have.Key == want.Key {
		err := t.update(want)
		if err == nil {
			return nil
		}
		t.logger.Warn("nftables table update failed; rewriting the table", "table", t.Name, "error", err)
	}
	return t.replace(want)
}

// replace rewrites the whole table. Only the elements of dynamic sets are preserved.
func (t *Table) replace(want Content) error {
	dynamicElements, err := t.dynamicElements()
	if err != nil {
		return err
	}
	t.conn.AddTable(t.Table) // so that the next line never fails
	t.conn.DelTable(t.Table)
	t.conn.AddTable(t.Table)
	for _, s := range t.sets {
		if err := t.conn.AddSet(s, nil); err != nil {
			return fmt.Errorf("add set %s: %w", s.Name, err)
		}
	}
	t.addChains(want.Chains, nil)
	owned, elements := count(want.Parts)
	t.owned = owned
	added := bySet(elements)
	for _, s := range t.sets {
		_, add := diff(nil, want.Elements[s.Name])
		if err := t.add(s, append(add, added[s.Name]...)); err != nil {
			return err
		}
	}
	if err := t.carryOver(dynamicElements); err != nil {
		return err
	}
	return t.ledger.commit(t.conn)
}

func (t *Table) update(want Content) error {
	changed := t.addChains(want.Chains, t.have.Chains)
	if changed && !addsBaseChain(want.Chains, t.have.Chains) {
		// A packet keeps the rules with which it started, but sees current map elements. It would find a chain
		// empty that was added together with the element that leads to it.
		if err := t.ledger.commit(t.conn); err != nil {
			return err
		}
		changed = false
	}
	fewer, more := t.owned.replace(t.have.Parts, want.Parts)
	removed, added := bySet(fewer), bySet(more)
	for _, s := range t.sets {
		remove, add := diff(t.have.Elements[s.Name], want.Elements[s.Name])
		for _, e := range removed[s.Name] {
			remove = append(remove, e.Key)
		}
		add = append(add, added[s.Name]...)
		if len(remove) == 0 && len(add) == 0 {
			continue
		}
		changed = true
		if err := errors.Join(t.remove(s, remove), t.add(s, add)); err != nil {
			return err
		}
	}
	if removed := t.removeChains(t.have.Chains, want.Chains); !removed && !changed {
		return nil
	}
	return t.ledger.commit(t.conn)
}

// addsBaseChain reports whether a missing chain has a hook, and therefore takes effect immediately.
func addsBaseChain(want, have map[string]Chain) bool {
	for name, c := range want {
		if _, ok := have[name]; !ok && c.Hooknum != nil {
			return true
		}
	}
	return false
}

// removeChains deletes unwanted chains. The elements that refer to them must be removed first.
func (t *Table) removeChains(have, want map[string]Chain) (removed bool) {
	for name, c := range have {
		if _, ok := want[name]; !ok {
			removed = true
			c.Table = t.Table
			t.conn.DelChain(c.Chain)
		}
	}
	return removed
}

// addChains adds the missing chains. It adds all chains before any rule, because rules refer to other chains.
func (t *Table) addChains(want, have map[string]Chain) (added bool) {
	for name, c := range want {
		if _, ok := have[name]; !ok {
			added = true
			c.Table = t.Table
			t.conn.AddChain(c.Chain)
		}
	}
	for name, c := range want {
		if _, ok := have[name]; ok {
			continue
		}
		for _, r := range c.Rules {
			t.conn.AddRule(&nftables.Rule{Table: t.Table, Chain: c.Chain, Exprs: r})
		}
	}
	return added
}

// diff returns the keys to remove, including those whose value changes, and the elements to add.
func diff(have, want Elements) (remove []string, add []Element) {
	for k, v := range have {
		if w, ok := want[k]; !ok || w != v {
			remove = append(remove, k)
		}
	}
	for k, v := range want {
		if h, ok := have[k]; !ok || h != v {
			add = append(add, Element{Key: k, Value: v})
		}
	}
	return remove, add
}

// Delete removes the table. It succeeds if there is none, or if the kernel lacks the table's family. Another
// Delete costs no transaction, unless another program may have created the table.
func (t *Table) Delete() error {
	version, err := t.ledger.version(t.Table)
	if err != nil || (t.deleted && version == t.version) {
		return err
	}
	t.have = nil
	if _, err := t.conn.ListTableOfFamily(t.Name, t.Family); !errors.Is(err, os.ErrNotExist) {
		t.conn.DelTable(t.Table)
		err := t.ledger.commit(t.conn)
		if err != nil && !errors.Is(err, os.ErrNotExist) && !errors.Is(err, unix.EOPNOTSUPP) && !errors.Is(err, unix.EAFNOSUPPORT) {
			return fmt.Errorf("delete table %s: %w", t.Name, err)
		}
	}
	t.deleted, t.version = true, version
	return nil
}
