package sleep

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/agent/network/nft"
	"github.com/musterhq/muster/internal/transport/quiet"
)

// The tables, in the order in which they see a packet. All precede connection tracking, and so any NAT in the pod.
const (
	counterTable, counterPriority   = "muster_sleep_counter", -330
	trapTable, trapPriority         = "muster_sleep_trap", -320
	fallbackTable, fallbackPriority = "muster_sleep_fallback", -310
)

const (
	countChain = "count"
	portsSet   = "ports"
	// A quiet connection counts as a user's if it outlives quietTimeout, or if the set of quiet connections is full.
	quietTimeout  = 2 * time.Minute
	maxQuietFlows = 4096
	// maxPorts keeps the set of ports within one netlink attribute.
	maxPorts = 1024
	reg      = unix.NFT_REG32_00
)

type family struct {
	nft.Family
	quietSet  string
	ttlOffset uint32
}

func families() []family { return []family{{nft.IPv4, "quiet4", 8}, {nft.IPv6, "quiet6", 7}} }

// syn matches the first packet of a TCP connection to the pod from outside.
func (f family) syn() []expr.Any {
	const flagsOffset, syn, rst, ack = 13, 0x02, 0x04, 0x10
	return nft.Exprs(
		[]expr.Any{&expr.Meta{Key: expr.MetaKeyNFPROTO, Register: reg}}, nft.Equal(reg, byte(f.Table)), nft.TCP(reg),
		[]expr.Any{
			&expr.Payload{DestRegister: reg, Base: expr.PayloadBaseTransportHeader, Offset: flagsOffset, Len: 1},
			&expr.Bitwise{SourceRegister: reg, DestRegister: reg, Len: 1, Mask: []byte{syn | rst | ack}, Xor: []byte{0}},
		},
		nft.Equal(reg, syn), nft.InNot(reg, "lo"), nft.DestLocal(reg))
}

// quietTTL matches quiet packets with CmpOpEq, and users' packets with CmpOpNeq.
func (f family) quietTTL(op expr.CmpOp) []expr.Any {
	return []expr.Any{
		&expr.Payload{DestRegister: reg, Base: expr.PayloadBaseNetworkHeader, Offset: f.ttlOffset, Len: 1},
		&expr.Range{Op: op, Register: reg, FromData: []byte{quiet.MinTTL}, ToData: []byte{quiet.MaxTTL}},
	}
}

func (f family) userSYN() []expr.Any { return nft.Exprs(f.syn(), f.quietTTL(expr.CmpOpNeq)) }

func table(name string) *nftables.Table {
	return &nftables.Table{Name: name, Family: nftables.TableFamilyINet}
}

// deleteTable deletes a table if it exists.
func deleteTable(conn *nftables.Conn, name string) { conn.DelTable(conn.AddTable(table(name))) }

func exists(conn *nftables.Conn, name string) (bool, error) {
	_, err := conn.ListTableOfFamily(name, nftables.TableFamilyINet)
	if errors.Is(err, unix.ENOENT) {
		return false, nil
	}
	return err == nil, err
}

// addHook adds a base chain, and returns a function that appends a rule to it.
func addHook(conn *nftables.Conn, t *nftables.Table, priority nftables.ChainPriority) func(...[]expr.Any) {
	chain := conn.AddChain(&nftables.Chain{
		Table: t, Name: "prerouting", Type: nftables.ChainTypeFilter, Hooknum: nftables.ChainHookPrerouting, Priority: &priority,
	})
	return func(groups ...[]expr.Any) {
		conn.AddRule(&nftables.Rule{Table: t, Chain: chain, Exprs: nft.Exprs(groups...)})
	}
}

// installCounter counts users' SYNs, and records quiet connections so that their sockets can be recognized.
func installCounter(conn *nftables.Conn) error {
	const dynsetDelete = 2
	deleteTable(conn, counterTable)
	t := conn.AddTable(table(counterTable))
	count := conn.AddChain(&nftables.Chain{Table: t, Name: countChain})
	conn.AddRule(&nftables.Rule{Table: t, Chain: count, Exprs: []expr.Any{&expr.Counter{}}})
	rule := addHook(conn, t, counterPriority)
	for _, f := range families() {
		set := &nftables.Set{
			Table: t, Name: f.quietSet, Dynamic: true, HasTimeout: true, Timeout: quietTimeout, Size: maxQuietFlows,
			KeyType: nftables.MustConcatSetType(f.Address, nftables.TypeInetService, nftables.TypeInetService),
		}
		if err := conn.AddSet(set, nil); err != nil {
			return err
		}
		key := nft.Exprs(f.SourceAddr(reg), nft.SourcePort(reg+f.Words), nft.DestPort(reg+f.Words+1))
		change := func(operation uint32) []expr.Any {
			return []expr.Any{&expr.Dynset{SrcRegKey: reg, SetName: set.Name, SetID: set.ID, Operation: operation}}
		}
		rule(f.syn(), f.quietTTL(expr.CmpOpEq), key, change(unix.NFT_DYNSET_OP_UPDATE))
		// A user on the node can reuse a probe's source port.
		rule(f.userSYN(), key, change(dynsetDelete), nft.Goto(countChain))
	}
	return conn.Flush()
}

func readCounter(conn *nftables.Conn) (syns uint64, found bool, err error) {
	rules, err := conn.GetRules(table(counterTable), &nftables.Chain{Name: countChain})
	if err != nil || len(rules) != 1 || len(rules[0].Exprs) != 1 {
		return 0, false, err
	}
	counter, found := rules[0].Exprs[0].(*expr.Counter)
	if !found {
		return 0, false, nil
	}
	return counter.Packets, true, nil
}

func readQuietFlows(conn *nftables.Conn) (map[flow]bool, error) {
	flows := map[flow]bool{}
	for _, f := range families() {
		elements, err := conn.GetSetElements(&nftables.Set{Table: table(counterTable), Name: f.quietSet})
		if err != nil {
			return nil, fmt.Errorf("read set %s: %w", f.quietSet, err)
		}
		for _, e := range elements {
			if n := 4 * int(f.Words); len(e.Key) == n+8 {
				client := netip.AddrPortFrom(address(e.Key[:n]), binary.BigEndian.Uint16(e.Key[n:]))
				flows[flow{client, binary.BigEndian.Uint16(e.Key[n+4:])}] = true
			}
		}
	}
	return flows, nil
}

// installTrap logs and drops users' SYNs for as long as the returned connection is open.
func installTrap() (*nftables.Conn, error) {
	conn, err := nftables.New(nftables.AsLasting())
	if err != nil {
		return nil, err
	}
	owned := table(trapTable)
	owned.Flags = nftables.TableFlagOwner
	conn.CreateTable(owned)
	if err := conn.Flush(); err != nil {
		return nil, errors.Join(fmt.Errorf("create table %s (requires Linux 5.12): %w", trapTable, err), conn.CloseLasting())
	}
	rule := addHook(conn, owned, trapPriority)
	for _, f := range families() {
		rule(f.userSYN(), []expr.Any{&expr.Log{Key: 1 << unix.NFTA_LOG_GROUP, Group: logGroup}, &expr.Verdict{Kind: expr.VerdictDrop}})
	}
	if err := conn.Flush(); err != nil {
		return nil, errors.Join(err, conn.CloseLasting())
	}
	return conn, nil
}

// request builds an nfnetlink message.
func request(kind netlink.HeaderType, family byte, resource uint16, attributes ...netlink.Attribute) netlink.Message {
	data, _ := netlink.MarshalAttributes(attributes) // Only attributes over 64 KiB fail.
	header := binary.BigEndian.AppendUint16([]byte{family, unix.NFNETLINK_V0}, resource)
	return netlink.Message{Header: netlink.Header{Type: kind, Flags: netlink.Request}, Data: append(header, data...)}
}

// installFallback drops users' SYNs to the ports while nothing listens there. The table outlives the agent, so
// that clients retransmit to the next agent instead of being refused.
func installFallback(conn *nftables.Conn, ports portSet) error {
	deleteTable(conn, fallbackTable)
	t := conn.AddTable(table(fallbackTable))
	var elements []nftables.SetElement
	for port := range ports {
		elements = append(elements, nftables.SetElement{Key: binary.BigEndian.AppendUint16(nil, port)})
	}
	set := &nftables.Set{Table: t, Name: portsSet, KeyType: nftables.TypeInetService}
	if err := conn.AddSet(set, elements[:min(len(elements), maxPorts)]); err != nil {
		return err
	}
	// Loading any property of the socket ends the rule if there is no socket.
	hasSocket := []expr.Any{
		&expr.Socket{Key: expr.SocketKeyTransparent, Register: reg},
		&expr.Cmp{Op: expr.CmpOpLte, Register: reg, Data: []byte{1}},
	}
	rule := addHook(conn, t, fallbackPriority)
	for _, f := range families() {
		trapped := nft.Exprs(f.userSYN(), nft.DestPort(reg), nft.Member(reg, set))
		rule(trapped, hasSocket, []expr.Any{&expr.Verdict{Kind: expr.VerdictAccept}})
		rule(trapped, []expr.Any{&expr.Verdict{Kind: expr.VerdictDrop}})
	}
	return conn.Flush()
}

// readFallback returns the ports of installFallback, or none if the table does not exist.
func readFallback(conn *nftables.Conn) (portSet, error) {
	if found, err := exists(conn, fallbackTable); !found {
		return nil, err
	}
	elements, err := conn.GetSetElements(&nftables.Set{Table: table(fallbackTable), Name: portsSet})
	ports := portSet{}
	for _, e := range elements {
		if len(e.Key) == 2 {
			ports[binary.BigEndian.Uint16(e.Key)] = true
		}
	}
	return ports, err
}
