package announce

import (
	"encoding/binary"
	"net"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/agent/network/nft"
)

// Each protocol has two rules. The first deletes an address from the set when another machine
// announces it. The second turns a request for an address of the set into its reply.

// field is a part of a frame.
type field struct {
	base           expr.PayloadBase
	offset, length uint32
	// checksum is the offset of a checksum that covers the field; 0 for none.
	checksum uint32
}

func linkField(offset, length uint32) field {
	return field{expr.PayloadBaseLLHeader, offset, length, 0}
}

var (
	destinationMAC, sourceMAC = linkField(0, 6), linkField(6, 6)
	// etherType is the VLAN type for a tagged frame, which belongs to another interface.
	etherType = linkField(12, 2)
	// Two registers that can each hold an IPv6 address.
	first, second = nft.Reg(0), nft.Reg(4)
)

func (f field) load(reg uint32) []expr.Any {
	return []expr.Any{&expr.Payload{DestRegister: reg, Base: f.base, Offset: f.offset, Len: f.length}}
}

func (f field) store(reg uint32) []expr.Any {
	write := &expr.Payload{OperationType: expr.PayloadWrite, SourceRegister: reg, Base: f.base, Offset: f.offset, Len: f.length}
	if f.checksum != 0 {
		write.CsumType, write.CsumOffset = expr.CsumTypeInet, f.checksum
	}
	return []expr.Any{write}
}

func (f field) is(data ...byte) []expr.Any {
	return append(f.load(first), nft.Equal(first, data...)...)
}

func (f field) set(data ...byte) []expr.Any {
	return append([]expr.Any{&expr.Immediate{Register: first, Data: data}}, f.store(first)...)
}

func (f field) copy(from field) []expr.Any { return append(from.load(first), f.store(first)...) }

func (f field) in(set *nftables.Set) []expr.Any {
	return append(f.load(first), nft.Member(first, set)...)
}

// yield deletes the address in a field from the set, unless this interface sent the frame.
func yield(link *net.Interface, set *nftables.Set, address field) []expr.Any {
	return nft.Exprs(address.in(set), sourceMAC.load(first), []expr.Any{&expr.Cmp{Op: expr.CmpOpNeq, Register: first, Data: link.HardwareAddr}},
		address.load(first), nft.Forget(first, 0, set))
}

// sendBack returns the frame to its sender. The library has no "fwd", so a copy is sent.
func sendBack(link *net.Interface) []expr.Any {
	return nft.Exprs(destinationMAC.copy(sourceMAC), sourceMAC.set(link.HardwareAddr...), []expr.Any{
		&expr.Immediate{Register: first, Data: binary.NativeEndian.AppendUint32(nil, uint32(link.Index))},
		&expr.Dup{RegDev: first, IsRegDevSet: true},
		&expr.Verdict{Kind: expr.VerdictDrop},
	})
}

// arpRules follow RFC 826.
func arpRules(link *net.Interface, set *nftables.Set) [][]expr.Any {
	at := func(offset, length uint32) field { return field{expr.PayloadBaseNetworkHeader, offset, length, 0} }
	operation, senderMAC, sender, targetMAC, target := at(6, 2), at(8, 6), at(14, 4), at(18, 6), at(24, 4)
	const request, reply = 1, 2
	arp := nft.Exprs(etherType.is(0x08, 0x06), at(2, 2).is(0x08, 0x00))
	return [][]expr.Any{
		nft.Exprs(arp, yield(link, set, sender)),
		nft.Exprs(arp, operation.is(0, request), target.in(set),
			operation.set(0, reply), targetMAC.copy(senderMAC), senderMAC.set(link.HardwareAddr...),
			target.load(second), target.copy(sender), sender.store(second), sendBack(link)),
	}
}

// ndpRules follow RFC 4861. A solicitation with the sender's link-layer address has the same layout
// as its advertisement. Other solicitations are left to the process.
func ndpRules(link *net.Interface, set *nftables.Set) [][]expr.Any {
	at := func(offset, length uint32) field { return field{expr.PayloadBaseNetworkHeader, offset, length, 0} }
	message := func(offset, length uint32) field { return field{expr.PayloadBaseTransportHeader, offset, length, 2} }
	payloadLength, nextHeader, hopLimit, source, destination := at(4, 2), at(6, 1), at(7, 1), at(8, 16), at(24, 16)
	typeAndCode, flags, target, option := message(0, 2), message(4, 4), message(8, 16), message(24, 8)
	const solicitation, advertisement, sourceOption, targetOption, solicitedOverride = 135, 136, 1, 2, 0x60
	icmp := nft.Exprs(etherType.is(0x86, 0xdd), nextHeader.is(unix.IPPROTO_ICMPV6), hopLimit.is(255))
	// The checksum also covers the addresses, where the target replaces the destination. Linux 7.3 updates it only
	// for writes to the message, so the same replacement is first made there, in the target's field.
	uncheckedTarget := field{target.base, target.offset, target.length, 0}
	readdress := nft.Exprs(target.load(second), uncheckedTarget.copy(destination), target.store(second),
		destination.copy(source), source.store(second))
	return [][]expr.Any{
		nft.Exprs(icmp, typeAndCode.is(advertisement, 0), yield(link, set, target)),
		nft.Exprs(icmp, typeAndCode.is(solicitation, 0), payloadLength.is(0, 32), message(24, 2).is(sourceOption, 1), target.in(set),
			readdress, typeAndCode.set(advertisement, 0), flags.set(solicitedOverride, 0, 0, 0),
			option.set(slices.Concat([]byte{targetOption, 1}, link.HardwareAddr)...), sendBack(link)),
	}
}
