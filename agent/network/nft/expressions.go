// Package nft builds nftables expressions and keeps tables in sync with a desired content. It gives names to
// the kernel's registers and byte offsets. Functions assume IPv4 unless they are methods of a Family.
package nft

import (
	"net"
	"net/netip"
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/binaryutil"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"
)

// Reg is the n-th 4-byte register, 0 to 15. A lookup key of several fields is
// read from consecutive registers.
func Reg(n uint32) uint32 { return unix.NFT_REG32_00 + n }

// Exprs joins groups of expressions into one rule's list.
func Exprs(groups ...[]expr.Any) []expr.Any {
	var out []expr.Any
	for _, g := range groups {
		out = append(out, g...)
	}
	return out
}

// SourceAddr loads the source address of an IPv4 packet.
func SourceAddr(reg uint32) []expr.Any { return IPv4.SourceAddr(reg) }

// DestAddr loads the destination address of an IPv4 packet.
func DestAddr(reg uint32) []expr.Any { return IPv4.DestAddr(reg) }

// Protocol loads the transport protocol's number.
func Protocol(reg uint32) []expr.Any {
	return []expr.Any{&expr.Meta{Key: expr.MetaKeyL4PROTO, Register: reg}}
}

// SourcePort loads the transport source port.
func SourcePort(reg uint32) []expr.Any {
	return []expr.Any{&expr.Payload{OperationType: expr.PayloadLoad, DestRegister: reg, Base: expr.PayloadBaseTransportHeader, Offset: 0, Len: 2}}
}

// DestPort loads the transport destination port.
func DestPort(reg uint32) []expr.Any {
	return []expr.Any{&expr.Payload{OperationType: expr.PayloadLoad, DestRegister: reg, Base: expr.PayloadBaseTransportHeader, Offset: 2, Len: 2}}
}

// ToPort matches the packets of a transport protocol that have a destination port.
func ToPort(reg uint32, protocol byte, port uint16) []expr.Any {
	return Exprs(Protocol(reg), Equal(reg, protocol), DestPort(reg), Equal(reg, binaryutil.BigEndian.PutUint16(port)...))
}

// Load loads bytes of one of the packet's headers.
func Load(reg uint32, header expr.PayloadBase, offset, length uint32) []expr.Any {
	return []expr.Any{&expr.Payload{OperationType: expr.PayloadLoad, DestRegister: reg, Base: header, Offset: offset, Len: length}}
}

// LoadNumber loads four bytes of a header in the host's byte order, which marks have.
func LoadNumber(reg uint32, header expr.PayloadBase, offset uint32) []expr.Any {
	return append(Load(reg, header, offset, 4), &expr.Byteorder{SourceRegister: reg, DestRegister: reg, Op: expr.ByteorderNtoh, Len: 4, Size: 4})
}

// HasBits matches if the bits of the number in reg that mask selects equal value.
func HasBits(reg, mask, value uint32) []expr.Any {
	return append([]expr.Any{bits(reg, mask, 0)}, Equal(reg, binaryutil.NativeEndian.PutUint32(value)...)...)
}

// Equal matches if the register begins with these bytes.
func Equal(reg uint32, data ...byte) []expr.Any {
	return []expr.Any{&expr.Cmp{Op: expr.CmpOpEq, Register: reg, Data: data}}
}

// In compares a loaded address with a prefix; NotIn is its opposite.
func In(reg uint32, p netip.Prefix) []expr.Any { return masked(reg, p, expr.CmpOpEq) }

// NotIn matches if the address in reg is outside the prefix.
func NotIn(reg uint32, p netip.Prefix) []expr.Any { return masked(reg, p, expr.CmpOpNeq) }

// Outside is like NotIn, but compares with a range.
func Outside(reg uint32, p netip.Prefix) []expr.Any {
	first, last := p.Masked().Addr().AsSlice(), p.Addr().AsSlice()
	for i, mask := range net.CIDRMask(p.Bits(), 8*len(last)) {
		last[i] |= ^mask
	}
	return []expr.Any{&expr.Range{Op: expr.CmpOpNeq, Register: reg, FromData: first, ToData: last}}
}

func masked(reg uint32, p netip.Prefix, op expr.CmpOp) []expr.Any {
	addr := p.Masked().Addr().AsSlice()
	return []expr.Any{
		&expr.Bitwise{SourceRegister: reg, DestRegister: reg, Len: uint32(len(addr)),
			Mask: net.CIDRMask(p.Bits(), 8*len(addr)), Xor: make([]byte, len(addr))},
		&expr.Cmp{Op: op, Register: reg, Data: addr},
	}
}

// Mark is the packet mark bit that requests masquerading. kube-proxy uses the same bit.
const Mark uint32 = 0x4000

// SetMark sets the bit Mark.
func SetMark(reg uint32) []expr.Any { return SetMarkBits(reg, Mark) }

// SetMarkBits sets bits of the packet mark.
func SetMarkBits(reg, mask uint32) []expr.Any { return changeMark(reg, ^mask, mask) }

// ClearMark clears the bit Mark, so that an encapsulated packet does not inherit it.
func ClearMark(reg uint32) []expr.Any { return changeMark(reg, ^Mark, 0) }

func changeMark(reg, mask, xor uint32) []expr.Any {
	return []expr.Any{
		&expr.Meta{Key: expr.MetaKeyMARK, Register: reg},
		bits(reg, mask, xor),
		&expr.Meta{Key: expr.MetaKeyMARK, Register: reg, SourceRegister: true},
	}
}

// HasMark matches if the bit Mark is set.
func HasMark(reg uint32) []expr.Any { return HasMarkBits(reg, Mark) }

// HasMarkBits matches if any of these bits of the packet mark is set.
func HasMarkBits(reg, mask uint32) []expr.Any {
	return []expr.Any{
		&expr.Meta{Key: expr.MetaKeyMARK, Register: reg},
		bits(reg, mask, 0),
		&expr.Cmp{Op: expr.CmpOpNeq, Register: reg, Data: make([]byte, 4)},
	}
}

func bits(reg, mask, xor uint32) expr.Any {
	return &expr.Bitwise{SourceRegister: reg, DestRegister: reg, Len: 4,
		Mask: binaryutil.NativeEndian.PutUint32(mask), Xor: binaryutil.NativeEndian.PutUint32(xor)}
}

// ConnectionDest loads the destination address of a connection's first packet, or of its replies. Follow it only
// with Equal or Outside: nft 1.0.6 (Debian 12) aborts when it lists a mask or a set lookup on this value.
func ConnectionDest(reg uint32, reply bool) []expr.Any {
	load := &expr.Ct{Key: expr.CtKeyDST, Register: reg}
	if reply {
		load.Direction = expr.CtDirReply
	}
	return []expr.Any{load}
}

// FirstPacket matches the one packet of a connection that passes the NAT chains.
func FirstPacket(reg uint32) []expr.Any {
	const ipsConfirmed = 0x08
	return append([]expr.Any{&expr.Ct{Key: expr.CtKeySTATUS, Register: reg}}, HasBits(reg, ipsConfirmed, 0)...)
}

// NewConnection matches the packets of a connection until the first reply.
func NewConnection(reg uint32) []expr.Any {
	return ctBits(reg, expr.CtKeySTATE, expr.CtStateBitNEW)
}

// InState matches packets whose connection is in one of the states.
func InState(reg, states uint32) []expr.Any { return ctBits(reg, expr.CtKeySTATE, states) }

// Reply matches packets in the reply direction.
func Reply(reg uint32) []expr.Any { return direction(reg, 1) }

// Original is the opposite of Reply.
func Original(reg uint32) []expr.Any { return direction(reg, 0) }

func direction(reg uint32, value byte) []expr.Any {
	return []expr.Any{
		&expr.Ct{Key: expr.CtKeyDIRECTION, Register: reg},
		&expr.Cmp{Op: expr.CmpOpEq, Register: reg, Data: []byte{value}},
	}
}

// Translated matches connections with destination NAT.
func Translated(reg uint32) []expr.Any {
	const ipsDestinationNAT = 0x20
	return ctBits(reg, expr.CtKeySTATUS, ipsDestinationNAT)
}

func ctBits(reg uint32, key expr.CtKey, mask uint32) []expr.Any {
	return []expr.Any{
		&expr.Ct{Key: key, Register: reg},
		bits(reg, mask, 0),
		&expr.Cmp{Op: expr.CmpOpNeq, Register: reg, Data: make([]byte, 4)},
	}
}

// DestNotLocal matches if the destination is not a local address.
func DestNotLocal(reg uint32) []expr.Any {
	return []expr.Any{
		&expr.Fib{Register: reg, FlagDADDR: true, ResultADDRTYPE: true},
		&expr.Cmp{Op: expr.CmpOpNeq, Register: reg, Data: binaryutil.NativeEndian.PutUint32(unix.RTN_LOCAL)},
	}
}

// DestLocal is the opposite of DestNotLocal.
func DestLocal(reg uint32) []expr.Any {
	return append([]expr.Any{&expr.Fib{Register: reg, FlagDADDR: true, ResultADDRTYPE: true}},
		Equal(reg, binaryutil.NativeEndian.PutUint32(unix.RTN_LOCAL)...)...)
}

// SourceLocal matches if the source is a local address.
func SourceLocal(reg uint32) []expr.Any {
	return []expr.Any{
		&expr.Fib{Register: reg, FlagSADDR: true, ResultADDRTYPE: true},
		&expr.Cmp{Op: expr.CmpOpEq, Register: reg, Data: binaryutil.NativeEndian.PutUint32(unix.RTN_LOCAL)},
	}
}

// OutNot matches if the output interface is not device.
func OutNot(reg uint32, device string) []expr.Any {
	return compareDevice(reg, expr.MetaKeyOIFNAME, expr.CmpOpNeq, device)
}

// OutIs is the opposite of OutNot.
func OutIs(reg uint32, device string) []expr.Any {
	return compareDevice(reg, expr.MetaKeyOIFNAME, expr.CmpOpEq, device)
}

// InIs matches if the input interface is device.
func InIs(reg uint32, device string) []expr.Any {
	return compareDevice(reg, expr.MetaKeyIIFNAME, expr.CmpOpEq, device)
}

// IsEthernet matches if the input interface has Ethernet headers. nft needs this match to name the fields of such a header.
func IsEthernet(reg uint32) []expr.Any {
	return append([]expr.Any{&expr.Meta{Key: expr.MetaKeyIIFTYPE, Register: reg}}, Equal(reg, binaryutil.NativeEndian.PutUint16(unix.ARPHRD_ETHER)...)...)
}

// InNot matches if the input interface is not device.
func InNot(reg uint32, device string) []expr.Any {
	return compareDevice(reg, expr.MetaKeyIIFNAME, expr.CmpOpNeq, device)
}

func compareDevice(reg uint32, key expr.MetaKey, op expr.CmpOp, device string) []expr.Any {
	name := make([]byte, unix.IFNAMSIZ)
	copy(name, device)
	return []expr.Any{
		&expr.Meta{Key: key, Register: reg},
		&expr.Cmp{Op: op, Register: reg, Data: name},
	}
}

// Member matches if the key that starts at reg is in the set.
func Member(reg uint32, set *nftables.Set) []expr.Any {
	return []expr.Any{&expr.Lookup{SourceRegister: reg, SetName: set.Name, SetID: set.ID}}
}

// NotMember is the opposite of Member.
func NotMember(reg uint32, set *nftables.Set) []expr.Any {
	return []expr.Any{&expr.Lookup{SourceRegister: reg, SetName: set.Name, SetID: set.ID, Invert: true}}
}

// Verdict ends the rule with the verdict that the map has for the key at reg.
func Verdict(reg uint32, set *nftables.Set) []expr.Any {
	return []expr.Any{&expr.Lookup{SourceRegister: reg, DestRegister: unix.NFT_REG_VERDICT, IsDestRegSet: true, SetName: set.Name, SetID: set.ID}}
}

// Find looks up the key at reg in a map, and loads the value into dest.
func Find(reg, dest uint32, set *nftables.Set) []expr.Any {
	return []expr.Any{&expr.Lookup{SourceRegister: reg, DestRegister: dest, IsDestRegSet: true, SetName: set.Name, SetID: set.ID}}
}

// Remember adds the key at reg, with the 4 bytes at data, to a dynamic set. If the key exists, its timeout is
// refreshed and its value is kept. A full set ends the rule.
func Remember(reg, data uint32, set *nftables.Set, timeout time.Duration) []expr.Any {
	return []expr.Any{&expr.Dynset{SrcRegKey: reg, SrcRegData: data, SetName: set.Name, SetID: set.ID,
		Operation: unix.NFT_DYNSET_OP_UPDATE, Timeout: timeout}}
}

// Forget removes the key at reg from a dynamic set. The kernel requires a data register here too.
func Forget(reg, data uint32, set *nftables.Set) []expr.Any {
	const opDelete = 2 // NFT_DYNSET_OP_DELETE
	return []expr.Any{&expr.Dynset{SrcRegKey: reg, SrcRegData: data, SetName: set.Name, SetID: set.ID, Operation: opDelete}}
}

// Opaque copies a 4-byte map value through the packet's priority and back. nft 1.0.6 (Debian 12) aborts when
// it lists a rule that uses a map value directly in a key or a set, and this hides the value's origin. The
// priority is 0 afterwards, which is harmless: forwarding sets it again, and nearly all local packets have 0.
func Opaque(reg, spare uint32) []expr.Any {
	return []expr.Any{
		&expr.Meta{Key: expr.MetaKeyPRIORITY, Register: reg, SourceRegister: true},
		&expr.Meta{Key: expr.MetaKeyPRIORITY, Register: reg},
		&expr.Immediate{Register: spare, Data: make([]byte, 4)},
		&expr.Meta{Key: expr.MetaKeyPRIORITY, Register: spare, SourceRegister: true},
	}
}

// Carried is like Opaque, but preserves the packet's priority, using the register spare.
func Carried(reg, spare uint32) []expr.Any {
	return []expr.Any{
		&expr.Meta{Key: expr.MetaKeyPRIORITY, Register: spare},
		&expr.Meta{Key: expr.MetaKeyPRIORITY, Register: reg, SourceRegister: true},
		&expr.Meta{Key: expr.MetaKeyPRIORITY, Register: reg},
		&expr.Meta{Key: expr.MetaKeyPRIORITY, Register: spare, SourceRegister: true},
	}
}

// Accept ends the rule, and lets the packet continue with the next base chain.
func Accept() []expr.Any { return []expr.Any{&expr.Verdict{Kind: expr.VerdictAccept}} }

// Drop ends the rule, and counts and drops the packet.
func Drop() []expr.Any { return []expr.Any{&expr.Counter{}, &expr.Verdict{Kind: expr.VerdictDrop}} }

// Return ends the rule and its chain.
func Return() []expr.Any { return []expr.Any{&expr.Verdict{Kind: expr.VerdictReturn}} }

// Goto ends the rule in another chain.
func Goto(chain string) []expr.Any {
	return []expr.Any{&expr.Verdict{Kind: expr.VerdictGoto, Chain: chain}}
}

// Jump continues in another chain, and then returns.
func Jump(chain string) []expr.Any {
	return []expr.Any{&expr.Verdict{Kind: expr.VerdictJump, Chain: chain}}
}

// Masquerade ends the rule with source NAT to the node's address. The port is fully random, as in kube-proxy.
// Otherwise two simultaneous connections could choose the same port, and the kernel would drop a packet.
func Masquerade() []expr.Any { return []expr.Any{&expr.Masq{FullyRandom: true}} }

// TCP matches TCP packets.
func TCP(reg uint32) []expr.Any {
	return append(Protocol(reg), &expr.Cmp{Op: expr.CmpOpEq, Register: reg, Data: []byte{unix.IPPROTO_TCP}})
}

// TCPReset matches TCP packets with the RST flag.
func TCPReset(reg uint32) []expr.Any { return tcpFlag(reg, 4) }

// ClampMSS lowers the maximum segment size that a TCP packet with the SYN flag offers.
func ClampMSS(reg uint32, mss uint16) []expr.Any {
	const syn, maxSegment = 2, 2
	return append(tcpFlag(reg, syn), &expr.Immediate{Register: reg, Data: binaryutil.BigEndian.PutUint16(mss)},
		&expr.Exthdr{SourceRegister: reg, Op: expr.ExthdrOpTcpopt, Type: maxSegment, Offset: 2, Len: 2})
}

func tcpFlag(reg uint32, flag byte) []expr.Any {
	const flags = 13
	return append(TCP(reg),
		&expr.Payload{OperationType: expr.PayloadLoad, DestRegister: reg, Base: expr.PayloadBaseTransportHeader, Offset: flags, Len: 1},
		&expr.Bitwise{SourceRegister: reg, DestRegister: reg, Len: 1, Mask: []byte{flag}, Xor: []byte{0}},
		&expr.Cmp{Op: expr.CmpOpNeq, Register: reg, Data: []byte{0}})
}

// RejectTCP rejects TCP packets with a reset, and does not match others.
func RejectTCP(reg uint32) []expr.Any {
	return append(TCP(reg), &expr.Reject{Type: unix.NFT_REJECT_TCP_RST})
}

// RejectPort rejects an IPv4 packet with "port unreachable".
func RejectPort() []expr.Any { return IPv4.RejectPort() }
