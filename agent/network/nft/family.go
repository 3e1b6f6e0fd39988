package nft

import (
	"net/netip"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"
)

// Family is IPv4 or IPv6. A table and its sets belong to one family, which determines the length of address
// keys.
type Family struct {
	// Table and NAT are the kernel's constants for the family.
	Table nftables.TableFamily
	NAT   uint32
	// Address is the type of addresses in sets. An address occupies Words registers.
	Address nftables.SetDatatype
	Words   uint32

	source, dest    uint32 // offsets in the packet's header
	portUnreachable uint8
}

// The two families.
var (
	IPv4 = Family{
		Table: nftables.TableFamilyIPv4, NAT: unix.NFPROTO_IPV4, Address: nftables.TypeIPAddr, Words: 1,
		source: 12, dest: 16, portUnreachable: 3,
	}
	IPv6 = Family{
		Table: nftables.TableFamilyIPv6, NAT: unix.NFPROTO_IPV6, Address: nftables.TypeIP6Addr, Words: 4,
		source: 8, dest: 24, portUnreachable: 4,
	}
)

// SourceAddr loads the packet's source address.
func (f Family) SourceAddr(reg uint32) []expr.Any { return f.network(reg, f.source) }

// DestAddr loads the packet's destination address.
func (f Family) DestAddr(reg uint32) []expr.Any { return f.network(reg, f.dest) }

func (f Family) network(reg, offset uint32) []expr.Any {
	return []expr.Any{&expr.Payload{OperationType: expr.PayloadLoad, DestRegister: reg, Base: expr.PayloadBaseNetworkHeader, Offset: offset, Len: 4 * f.Words}}
}

// RejectPort rejects a packet with "port unreachable".
func (f Family) RejectPort() []expr.Any {
	return []expr.Any{&expr.Reject{Type: unix.NFT_REJECT_ICMP_UNREACH, Code: f.portUnreachable}}
}

// HasTable reports whether the kernel has a table of this family.
func (f Family) HasTable(name string) bool {
	conn, err := nftables.New()
	if err != nil {
		return false
	}
	t, err := conn.ListTableOfFamily(name, f.Table)
	return err == nil && t != nil
}

// HasRules reports whether the kernel has a table of this family that has not been flushed.
func (f Family) HasRules(table string) bool {
	count, err := countRules(&nftables.Table{Name: table, Family: f.Table}, "")
	return err == nil && count > 0
}

// FamilyOf returns the family of an address.
func FamilyOf(a netip.Addr) Family {
	if a.Is6() {
		return IPv6
	}
	return IPv4
}
