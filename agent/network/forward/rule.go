// Package forward lets Muster's traffic pass the DROP policy that Docker sets on the FORWARD chain of iptables.
// A packet that one table drops cannot be accepted by another, so the rules must be in that table.
//
// They are in a dedicated chain, to which FORWARD jumps after every rule that can drop a packet. So they replace
// only the policy: explicit rules, DOCKER-USER and Docker's isolation come first. A policy that the administrator
// set is left alone.
package forward

import (
	"encoding/binary"
	"fmt"
	"net"
	"net/netip"

	"github.com/google/nftables/expr"
	"github.com/google/nftables/xt"

	"github.com/musterhq/muster/agent/network/nft"
	"github.com/musterhq/muster/agent/network/podnetwork"
	"github.com/musterhq/muster/agent/network/ruleset"
	"github.com/musterhq/muster/agent/network/wireguard"
)

// Match is a rule's condition on a packet's connection.
type Match int

// The conditions.
const (
	Any Match = iota
	// Established matches the later packets of connections that were accepted.
	Established
	// DNAT matches connections whose destination was translated.
	DNAT
	// Marked matches the Service connections that the proxy will masquerade.
	Marked
)

// Rule accepts the packets that match all of its fields that are set.
type Rule struct {
	In, Out      string
	Source, Dest netip.Prefix
	Match        Match
	// Return leaves the packets to the rest of the firewall instead.
	Return bool
}

// Traffic describes what a node forwards in one IP family.
type Traffic struct {
	// PodCIDR is the cluster's.
	PodCIDR netip.Prefix
	// Peers are the nodes and trusted networks that send to this node's pods without a tunnel. Those of the other family are ignored.
	Peers []netip.Prefix
	// Plugins is true if CNI plugins provide the pod network, whose interfaces are then unknown.
	Plugins bool
	// External admits clients outside the cluster to node ports, host ports and load balancer IPs.
	External bool
}

// Rules returns the rules that accept the traffic. Other machines can reach pods only through a Service or a host port.
func (t Traffic) Rules() []Rule {
	rules := []Rule{{Match: Established}}
	if t.Plugins {
		rules = append(rules, Rule{Source: t.PodCIDR})
	} else {
		rules = append(rules, Rule{In: podnetwork.DefaultBridge}, Rule{In: wireguard.Interface}, Rule{In: podnetwork.VXLANDevice, Dest: t.PodCIDR})
	}
	var direct []Rule
	for _, peer := range t.Peers {
		if peer.Addr().Is6() == t.PodCIDR.Addr().Is6() {
			direct = append(direct, Rule{Source: peer, Dest: t.PodCIDR})
		}
	}
	if len(direct) > 0 {
		rules = append(append(rules, Rule{Source: t.PodCIDR, Dest: t.PodCIDR}), direct...)
	}
	if t.External { // The mark covers endpoints outside the pod CIDR.
		rules = append(rules, Rule{Dest: t.PodCIDR, Match: DNAT}, Rule{Match: Marked})
	}
	return rules
}

// Except returns the rules that keep pods from reaching the interfaces. Before version 28, only the DROP policy
// protects the unpublished ports of Docker's containers.
func Except(interfaces []string) (rules []Rule) {
	for _, name := range interfaces {
		rules = append(rules, Rule{Out: name, Return: true})
	}
	return rules
}

func (r Rule) target() string {
	if r.Return {
		return ruleset.Return
	}
	return ruleset.Accept
}

// Args returns the rule as arguments of iptables, in the order of iptables-save. more are additional matches.
func (r Rule) Args(more ...string) (args []string) {
	if r.Source.IsValid() {
		args = append(args, "-s", r.Source.String())
	}
	if r.Dest.IsValid() {
		args = append(args, "-d", r.Dest.String())
	}
	if r.In != "" {
		args = append(args, "-i", r.In)
	}
	if r.Out != "" {
		args = append(args, "-o", r.Out)
	}
	switch r.Match {
	case Established:
		args = append(args, "-m", "conntrack", "--ctstate", "RELATED,ESTABLISHED")
	case DNAT:
		args = append(args, "-m", "conntrack", "--ctstate", "DNAT")
	case Marked:
		args = append(args, "-m", "mark", "--mark", fmt.Sprintf("%#x/%#[1]x", nft.Mark))
	}
	return append(append(args, more...), "-j", r.target())
}

// is reports whether a rule in the kernel is this rule.
func (r Rule) is(found ruleset.Rule) bool {
	sameAddresses := found.Source == r.Source && found.Dest == r.Dest
	return sameAddresses && found.In == r.In && found.Out == r.Out && found.Narrow == (r.Match != Any) && found.Target == r.target()
}

// register is the only one that iptables-nft uses.
const register = 1

// expressions returns the rule as iptables-nft would write it. That program rejects a whole table if one rule has
// a native expression that it does not know, so connections and marks are matched with its own extensions.
func (r Rule) expressions(f nft.Family) (out []expr.Any) {
	if r.In != "" {
		out = append(out, isInterface(expr.MetaKeyIIFNAME, r.In)...)
	}
	if r.Out != "" {
		out = append(out, isInterface(expr.MetaKeyOIFNAME, r.Out)...)
	}
	if r.Source.IsValid() {
		out = nft.Exprs(out, f.SourceAddr(register), nft.In(register, r.Source))
	}
	if r.Dest.IsValid() {
		out = nft.Exprs(out, f.DestAddr(register), nft.In(register, r.Dest))
	}
	const established, related, dnat = 1 << 1, 1 << 2, 1 << 7 // as in xt_conntrack.h
	switch r.Match {
	case Established:
		out = append(out, inState(f, established|related))
	case DNAT:
		out = append(out, inState(f, dnat))
	case Marked:
		info := make(xt.Unknown, 16) // struct xt_mark_mtinfo1, padded
		binary.NativeEndian.PutUint32(info, nft.Mark)
		binary.NativeEndian.PutUint32(info[4:], nft.Mark)
		out = append(out, &expr.Match{Name: "mark", Rev: 1, Info: &info})
	}
	verdict := &expr.Verdict{Kind: expr.VerdictAccept}
	if r.Return {
		verdict.Kind = expr.VerdictReturn
	}
	return append(out, &expr.Counter{}, verdict)
}

func isInterface(key expr.MetaKey, name string) []expr.Any {
	return nft.Exprs([]expr.Any{&expr.Meta{Key: key, Register: register}}, nft.Equal(register, []byte(name+"\x00")...))
}

func inState(f nft.Family, states uint16) expr.Any {
	ip, mask := make(net.IP, 4*f.Words), make(net.IPMask, 4*f.Words)
	info := &xt.ConntrackMtinfo3{}
	info.ConntrackMtinfoBase = xt.ConntrackMtinfoBase{
		OrigSrcAddr: ip, OrigDstAddr: ip, ReplSrcAddr: ip, ReplDstAddr: ip,
		OrigSrcMask: mask, OrigDstMask: mask, ReplSrcMask: mask, ReplDstMask: mask,
		MatchFlags: uint16(xt.ConntrackState),
	}
	info.StateMask = states
	return &expr.Match{Name: "conntrack", Rev: 3, Info: info}
}
