package nft

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/internal/linux/netlist"
)

// chunk is the number of elements per message: a netlink attribute holds at most 64 KiB.
const chunk = 400

// elementOf converts a key, as encoded by the functions in keys.go, to a set element.
func elementOf(set *nftables.Set, key string) nftables.SetElement {
	if set.Interval {
		return nftables.SetElement{Key: []byte(key[:len(key)/2]), KeyEnd: []byte(key[len(key)/2:])}
	}
	return nftables.SetElement{Key: []byte(key)}
}

func keyOf(e *nftables.SetElement) string { return string(e.Key) + string(e.KeyEnd) }

func (t *Table) add(set *nftables.Set, elements []Element) error {
	out := make([]nftables.SetElement, 0, len(elements))
	for _, e := range elements {
		element := elementOf(set, e.Key)
		switch {
		case set.DataType.Name == nftables.TypeVerdict.Name:
			element.VerdictData = &expr.Verdict{Kind: expr.VerdictGoto, Chain: e.Value}
		case set.IsMap:
			element.Val = []byte(e.Value)
		}
		out = append(out, element)
	}
	for part := range slices.Chunk(out, chunk) {
		if err := t.conn.SetAddElements(set, part); err != nil {
			return fmt.Errorf("add elements to %s: %w", set.Name, err)
		}
	}
	return nil
}

func (t *Table) remove(set *nftables.Set, keys []string) error {
	for part := range slices.Chunk(keys, chunk) {
		e := make([]nftables.SetElement, 0, len(part))
		for _, k := range part {
			e = append(e, elementOf(set, k))
		}
		if err := t.conn.SetDeleteElements(set, e); err != nil {
			return fmt.Errorf("delete elements from %s: %w", set.Name, err)
		}
	}
	return nil
}

// carryOver restores the elements of dynamic sets with their remaining timeouts. Elements added in the
// meantime are lost, as may be some that the kernel omits from a dump while it resizes a set.
func (t *Table) carryOver(dynamicElements map[string][]nftables.SetElement) error {
	for _, s := range t.sets {
		for part := range slices.Chunk(dynamicElements[s.Name], chunk) {
			if err := t.conn.SetAddElements(s, part); err != nil {
				return fmt.Errorf("keep elements of %s: %w", s.Name, err)
			}
		}
	}
	return nil
}

// dynamicElements reads the elements of the dynamic sets.
func (t *Table) dynamicElements() (map[string][]nftables.SetElement, error) {
	out := map[string][]nftables.SetElement{}
	for _, s := range t.sets {
		if !s.Dynamic {
			continue
		}
		elements, err := t.read(s)
		if err != nil {
			return nil, err
		}
		for _, e := range elements {
			if e.Expires > 0 {
				out[s.Name] = append(out[s.Name], nftables.SetElement{Key: e.Key, Val: e.Val, Timeout: e.Expires})
			}
		}
	}
	return out, nil
}

// Keys reads a set's current keys, including those that an earlier process wrote. A missing set is empty.
func (t *Table) Keys(set string) ([]string, error) {
	elements, err := t.read(t.byName[set])
	keys := make([]string, 0, len(elements))
	for _, e := range elements {
		keys = append(keys, string(e.Key))
	}
	return keys, err
}

// Read reads a map's current elements. A missing map is empty.
func (t *Table) Read(set string) (Elements, error) {
	elements, err := t.read(t.byName[set])
	out := make(Elements, len(elements))
	for _, e := range elements {
		out[string(e.Key)] = string(e.Val)
	}
	return out, err
}

// read lists a set's elements in the kernel. It skips elements that another version wrote in a different
// format.
func (t *Table) read(s *nftables.Set) ([]nftables.SetElement, error) {
	if _, err := t.conn.GetSetByName(t.Table, s.Name); errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	elements, err := t.conn.GetSetElements(s)
	if err != nil {
		return nil, fmt.Errorf("list elements of %s: %w", s.Name, err)
	}
	return slices.DeleteFunc(elements, func(e nftables.SetElement) bool {
		return len(e.Key) != int(s.KeyType.Bytes) || (s.IsMap && len(e.Val) != int(s.DataType.Bytes))
	}), nil
}

// intact compares the table with what was last written: its flags, such as dormant, all elements of static sets, and
// the number of rules in each chain.
func (t *Table) intact() bool {
	if got, err := t.conn.ListTableOfFamily(t.Name, t.Family); err != nil || got.Flags != t.Flags {
		return false
	}
	held := map[string]Elements{}
	for _, s := range t.sets {
		held[s.Name] = maps.Clone(t.have.Elements[s.Name])
		if held[s.Name] == nil {
			held[s.Name] = Elements{}
		}
	}
	for e := range t.owned {
		held[e.Set][e.Key] = e.Value
	}
	for _, s := range t.sets {
		if s.Dynamic {
			continue
		}
		want := held[s.Name]
		got, err := t.conn.GetSetElements(s)
		if err != nil || len(got) != len(want) {
			return false
		}
		for i := range got {
			e := &got[i]
			value, ok := want[keyOf(e)]
			// A verdict comes back with its code before the chain's name.
			if !ok || !strings.Contains(string(e.Val), value) {
				return false
			}
		}
	}
	for _, c := range t.have.Chains {
		if got, err := countRules(t.Table, c.Name); err != nil || got != len(c.Rules) {
			return false
		}
	}
	return true
}

// countRules counts the rules of a chain, or of the table if chain is empty. It does not decode the rules, because the
// library cannot decode every expression.
func countRules(t *nftables.Table, chain string) (int, error) {
	req := nl.NewNetlinkRequest(unix.NFNL_SUBSYS_NFTABLES<<8|unix.NFT_MSG_GETRULE, unix.NLM_F_DUMP)
	req.AddData(&nl.Nfgenmsg{NfgenFamily: uint8(t.Family), Version: unix.NFNETLINK_V0})
	req.AddData(nl.NewRtAttr(unix.NFTA_RULE_TABLE, nl.ZeroTerminated(t.Name)))
	if chain != "" {
		req.AddData(nl.NewRtAttr(unix.NFTA_RULE_CHAIN, nl.ZeroTerminated(chain)))
	}
	// A change to any table, such as Docker's, interrupts the dump.
	messages, err := netlist.Whole(func() ([][]byte, error) { return req.Execute(unix.NETLINK_NETFILTER, 0) })
	return len(messages), err
}
