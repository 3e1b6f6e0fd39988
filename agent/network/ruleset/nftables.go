package ruleset

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"github.com/google/nftables/userdata"
	"github.com/google/nftables/xt"
	"github.com/vishvananda/netlink"

	"github.com/musterhq/muster/internal/linux/netlist"
)

var (
	families = map[nftables.TableFamily]string{
		nftables.TableFamilyIPv4: IPv4, nftables.TableFamilyIPv6: IPv6, nftables.TableFamilyINet: Both,
	}
	hooks = map[nftables.ChainHook]string{
		*nftables.ChainHookInput: Input, *nftables.ChainHookForward: Forward, *nftables.ChainHookOutput: Output,
	}
	verdicts = map[expr.VerdictKind]string{expr.VerdictAccept: Accept, expr.VerdictDrop: Drop, expr.VerdictReturn: Return}
)

// Read returns the tables that may filter packets, except Muster's own.
func Read(ctx context.Context) ([]Table, error) {
	return read(ctx, func(name string) bool {
		return !strings.HasPrefix(name, "muster") && !slices.Contains([]string{"nat", "mangle", "raw", "security"}, name)
	})
}

// ReadIptables returns only the filter tables of iptables and ip6tables, of both backends.
func ReadIptables(ctx context.Context) ([]Table, error) {
	tables, err := read(ctx, func(name string) bool { return name == filterTable })
	return slices.DeleteFunc(tables, func(t Table) bool { return !t.IsIptables() }), err
}

func read(ctx context.Context, wanted func(table string) bool) ([]Table, error) {
	conn, err := nftables.New(nftables.AsLasting())
	if err != nil {
		return nil, fmt.Errorf("connect to nftables: %w", err)
	}
	defer func() { _ = conn.CloseLasting() }()
	present, err := conn.ListTables()
	if err != nil {
		return nil, fmt.Errorf("list nftables tables: %w", err)
	}
	tables, err := readLegacy(ctx)
	if err != nil {
		return nil, err
	}
	for _, t := range present {
		if families[t.Family] == "" || !wanted(t.Name) {
			continue
		}
		table, err := readTable(conn, t)
		if err != nil {
			return nil, err
		}
		tables = append(tables, table)
	}
	if len(tables) == 0 {
		return nil, nil
	}
	uplinks, err := readUplinks()
	for i := range tables {
		tables[i].Uplinks = uplinks
	}
	return tables, err
}

func readTable(conn *nftables.Conn, t *nftables.Table) (Table, error) {
	chains, err := conn.ListChainsOfTableFamily(t.Family)
	if err != nil {
		return Table{}, fmt.Errorf("list nftables chains: %w", err)
	}
	table := Table{Family: families[t.Family], Name: t.Name}
	for _, c := range chains {
		if c.Table.Name != t.Name {
			continue
		}
		chain := Chain{Name: c.Name}
		if c.Hooknum != nil && c.Type == nftables.ChainTypeFilter {
			chain.Hook, chain.Policy = hooks[*c.Hooknum], Accept
		}
		if c.Policy != nil && *c.Policy == nftables.ChainPolicyDrop {
			chain.Policy = Drop
		}
		rules, err := conn.GetRules(t, c)
		if err != nil { // The library cannot decode some expressions. Assume that such a chain accepts something.
			chain.Rules = []Rule{{Narrow: true, Target: Accept}}
		}
		for _, r := range rules {
			chain.Rules = append(chain.Rules, decode(r))
		}
		table.Chains = append(table.Chains, chain)
	}
	return table, nil
}

func readUplinks() (names []string, err error) {
	routes, err := netlist.Routes(nil, netlink.FAMILY_ALL)
	if err != nil {
		return nil, fmt.Errorf("list routes: %w", err)
	}
	for _, r := range routes {
		if r.Dst != nil && !r.Dst.IP.IsUnspecified() {
			continue
		}
		if link, err := netlink.LinkByIndex(r.LinkIndex); err == nil && link.Attrs().Flags&net.FlagLoopback == 0 {
			names = append(names, link.Attrs().Name)
		}
	}
	return names, nil
}

// decode describes a rule that nft or iptables-nft wrote.
func decode(rule *nftables.Rule) Rule {
	r := Rule{Handle: rule.Handle}
	r.Comment, _ = userdata.GetString(rule.UserData, userdata.TypeComment)
	var loaded expr.Any
	var mask []byte
	for _, e := range rule.Exprs {
		switch e := e.(type) {
		case *expr.Meta, *expr.Payload, *expr.Ct:
			loaded, mask = e, nil
		case *expr.Bitwise:
			mask = e.Mask
		case *expr.Cmp:
			r.compare(loaded, mask, e)
			loaded = nil
		case *expr.Match:
			r.match(e)
		case *expr.Verdict:
			r.Target = verdicts[e.Kind] + e.Chain
		case *expr.Reject:
			r.Target = Reject
		case *expr.Target:
			if e.Name == Reject {
				r.Target = Reject
			}
		case *expr.Limit:
			r.Partial, r.Narrow = true, r.Narrow || e.Over
		case *expr.Counter, *expr.Log:
		default:
			r.Narrow = true
		}
	}
	return r
}

// stateNew is the bit of new connections in a mask of conntrack states, in both nftables and iptables.
const stateNew = 1 << 3

func (r *Rule) match(m *expr.Match) {
	conntrack, ok := m.Info.(*xt.ConntrackMtinfo3)
	isNew := ok && conntrack.MatchFlags&uint16(xt.ConntrackState) != 0 && conntrack.InvertFlags == 0 && conntrack.StateMask&stateNew != 0
	switch {
	case m.Name == "comment":
	case m.Name == "limit" || isNew:
		r.Partial = true
	default:
		r.Narrow = true
	}
}

func (r *Rule) compare(loaded expr.Any, mask []byte, c *expr.Cmp) {
	switch loaded := loaded.(type) {
	case *expr.Meta:
		switch loaded.Key {
		case expr.MetaKeyIIFNAME:
			r.In = interfaceName(c)
		case expr.MetaKeyOIFNAME:
			r.Out = interfaceName(c)
		case expr.MetaKeyL4PROTO, expr.MetaKeyNFPROTO, expr.MetaKeyPKTTYPE:
			r.Partial = true
			r.Narrow = r.Narrow || !isOrdinary(loaded.Key, c.Data[0])
		default:
			r.Narrow = true
		}
	case *expr.Payload:
		r.compareHeader(loaded, mask, c)
	case *expr.Ct:
		isNew := loaded.Key == expr.CtKeySTATE && len(mask) == 4 && binary.NativeEndian.Uint32(mask)&stateNew != 0
		r.Partial, r.Narrow = true, r.Narrow || !isNew || c.Op != expr.CmpOpNeq
	default:
		r.Narrow = true
	}
}

// isOrdinary reports whether a value of a packet's protocol, family or type is that of ordinary connections.
func isOrdinary(key expr.MetaKey, value byte) bool {
	const tcp, udp, toHost = 6, 17, 0
	switch key {
	case expr.MetaKeyL4PROTO:
		return value == tcp || value == udp
	case expr.MetaKeyPKTTYPE:
		return value == toHost
	}
	return true
}

func (r *Rule) compareHeader(p *expr.Payload, mask []byte, c *expr.Cmp) {
	const protocol4, source4, dest4, source6, dest6 = 9, 12, 16, 8, 24
	if p.Base != expr.PayloadBaseNetworkHeader || c.Op != expr.CmpOpEq {
		r.Narrow = true
		return
	}
	switch p.Offset {
	case protocol4:
		r.Partial, r.Narrow = true, r.Narrow || !isOrdinary(expr.MetaKeyL4PROTO, c.Data[0])
	case source4:
		r.Source = prefix(net.IPv4len, c.Data, mask)
	case dest4:
		r.Dest = prefix(net.IPv4len, c.Data, mask)
	case source6:
		r.Source = prefix(net.IPv6len, c.Data, mask)
	case dest6:
		r.Dest = prefix(net.IPv6len, c.Data, mask)
	default:
		r.Narrow = true
	}
}

// prefix decodes a comparison with the first bytes of an address, which may be masked.
func prefix(size int, data, mask []byte) netip.Prefix {
	raw, bits := make([]byte, size), 8*len(data)
	copy(raw, data)
	if mask != nil {
		bits, _ = net.IPMask(mask).Size()
	}
	address, _ := netip.AddrFromSlice(raw)
	return netip.PrefixFrom(address, min(bits, 8*size))
}

func interfaceName(c *expr.Cmp) string {
	raw, _, exact := bytes.Cut(c.Data, []byte{0})
	name := string(raw)
	if !exact {
		name += "+"
	}
	if c.Op == expr.CmpOpNeq {
		return "!" + name
	}
	return name
}
