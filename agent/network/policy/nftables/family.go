package nftables

import (
	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/agent/network/nft"
)

// family describes the header layout of IPv4 or IPv6.
type family struct {
	table        nftables.TableFamily
	address      nftables.SetDatatype
	bits         int
	source, dest uint32 // offsets
	ping         byte   // ICMP protocol number
}

var families = []family{
	{nftables.TableFamilyIPv4, nftables.TypeIPAddr, 32, 12, 16, unix.IPPROTO_ICMP},
	{nftables.TableFamilyIPv6, nftables.TypeIP6Addr, 128, 8, 24, unix.IPPROTO_ICMPV6},
}

// registers returns how many registers an address occupies.
func (f family) registers() uint32 { return uint32(f.bits / 32) }

func (f family) load(reg, offset uint32) []expr.Any {
	return []expr.Any{&expr.Payload{OperationType: expr.PayloadLoad, DestRegister: reg, Base: expr.PayloadBaseNetworkHeader, Offset: offset, Len: uint32(f.bits / 8)}}
}

// restoreDestination rewrites a TCP packet's destination to the original Service address, so that a reset is
// sent from there. With br_netfilter the reset would come from the endpoint's address, and the client would
// ignore it.
func (f family) restoreDestination(reg uint32) []expr.Any {
	write := func(base expr.PayloadBase, offset, length, checksum uint32) *expr.Payload {
		return &expr.Payload{OperationType: expr.PayloadWrite, SourceRegister: reg, Base: base, Offset: offset, Len: length,
			CsumType: expr.CsumTypeInet, CsumOffset: checksum}
	}
	const ofTCP, ofIPv4, afterIPv6 = 16, 10, 40
	address := write(expr.PayloadBaseNetworkHeader, f.dest, uint32(f.bits/8), afterIPv6+ofTCP)
	if f.bits == 32 {
		address.CsumOffset, address.CsumFlags = ofIPv4, unix.NFT_PAYLOAD_L4CSUM_PSEUDOHDR
	}
	return []expr.Any{
		&expr.Ct{Key: expr.CtKeyDST, Register: reg}, address,
		&expr.Ct{Key: expr.CtKeyPROTODST, Register: reg}, write(expr.PayloadBaseTransportHeader, 2, 2, ofTCP),
	}
}

// flowDirection locates the client and the server in a packet. Policies refer to the side that opened the
// connection.
type flowDirection struct {
	client, server uint32 // offsets of the addresses
	port           func(reg uint32) []expr.Any
}

// originalDirection is from client to server, and replyDirection is the reverse.
func (f family) originalDirection() flowDirection {
	return flowDirection{f.source, f.dest, nft.DestPort}
}
func (f family) replyDirection() flowDirection {
	return flowDirection{f.dest, f.source, nft.SourcePort}
}
