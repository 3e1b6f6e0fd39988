package follow

import (
	"cmp"
	"crypto/x509"
	"maps"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strconv"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/endpoints"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/memberaddr"
	"github.com/musterhq/muster/internal/security/pki"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
)

// maxAddresses limits the addresses of one server: its own, its external address, a DNS name, and a former address.
// Which of them work depends on the network that the computer is in.
const maxAddresses = 4

// probeFunc returns the certificates of the servers that respond, by address.
type probeFunc func(addresses []string) map[string]*x509.Certificate

// planner decides how a record changes.
type planner struct {
	record  kubeconfig.Record
	members []*clusterv1.Member
	// restOnly is true if the servers' gRPC port may be closed to this computer.
	restOnly bool
	probe    probeFunc
	// externalIPs returns the servers' external IP addresses by their own. It is called only if the servers have changed.
	externalIPs func() map[netip.Addr]netip.Addr
}

// ownerOf returns the name of the current or former server that has an address, or "".
func (p planner) ownerOf(address string) string {
	for _, m := range p.members {
		if address == m.GetApiAddress() || address == m.GetRestAddress() {
			return m.GetId()
		}
	}
	for _, name := range slices.Sorted(maps.Keys(p.record.Members)) {
		if known := p.record.Members[name]; slices.Contains(known, address) || slices.Contains(known, atPort(address, memberaddr.GRPCPort)) {
			return name
		}
	}
	return ""
}

// hasOwnAddress reports whether commands use nothing but the address of a load balancer or tunnel.
func (p planner) hasOwnAddress() bool {
	grpc := p.record.GRPC
	return len(grpc) == 1 && p.ownerOf(grpc[0]) == "" && !hasPort(grpc[0], memberaddr.GRPCPort)
}

// managesServer reports whether kubectl's address is a server's, and not one that the user chose.
func (p planner) managesServer() bool {
	address := kubectlAddress(p.record)
	if p.ownerOf(address) != "" {
		return true
	}
	if p.hasOwnAddress() || isLoopback(address) || !hasPort(address, memberaddr.RESTPort) {
		return false
	}
	return slices.Contains(p.record.GRPC, address) || slices.Contains(p.record.GRPC, atPort(address, memberaddr.GRPCPort))
}

// addressOf returns the address at which commands reach a member, or "" if the member has announced none.
func (p planner) addressOf(m *clusterv1.Member) string {
	usesGRPCPort := slices.ContainsFunc(p.record.GRPC, func(address string) bool {
		return address == m.GetApiAddress() || hasPort(address, memberaddr.GRPCPort)
	})
	if usesGRPCPort && !p.restOnly {
		return m.GetApiAddress()
	}
	return m.GetRestAddress()
}

// withMembers returns the record with the addresses of the current servers.
func (p planner) withMembers() kubeconfig.Record {
	if p.hasOwnAddress() || p.listsMembers() {
		return p.record
	}
	byName, others := p.attribute()
	var externalIPs map[netip.Addr]netip.Addr
	if p.externalIPs != nil {
		externalIPs = p.externalIPs()
	}
	next := p.record
	next.GRPC, next.Members = others, map[string][]string{}
	for _, m := range p.members {
		addresses := byName[m.GetId()]
		for _, address := range []string{externalAddress(p.addressOf(m), externalIPs), p.addressOf(m)} {
			if address != "" && !slices.Contains(addresses, address) {
				addresses = slices.Insert(addresses, 0, address)
			}
		}
		addresses = addresses[:min(len(addresses), maxAddresses)]
		next.Members[m.GetId()] = addresses
		next.GRPC = append(next.GRPC, addresses...)
	}
	if len(next.GRPC) == 0 {
		return p.record
	}
	return next
}

// externalAddress returns the address at which other networks reach a server's address, or "".
func externalAddress(address string, externalIPs map[netip.Addr]netip.Addr) string {
	own, _ := netip.ParseAddrPort(address) // An invalid address has no external IP address.
	external, ok := externalIPs[own.Addr()]
	if !ok {
		return ""
	}
	return netip.AddrPortFrom(external, own.Port()).String()
}

// listsMembers reports whether the record has every current server, and no former server.
func (p planner) listsMembers() bool {
	for _, m := range p.members {
		known, ok := p.record.Members[m.GetId()]
		address := p.addressOf(m)
		if !ok || (address != "" && !slices.Contains(known, address)) {
			return false
		}
	}
	closed := p.restOnly && slices.ContainsFunc(p.record.GRPC, func(address string) bool { return hasPort(address, memberaddr.GRPCPort) })
	return len(p.record.Members) == len(p.members) && !closed
}

// attribute sorts the record's addresses by server. The local end of a tunnel belongs to no server. An unknown
// address belongs to the server that responds there, and is dropped if none does.
func (p planner) attribute() (byName map[string][]string, tunnels []string) {
	byName = map[string][]string{}
	add := func(name, address string) {
		if p.restOnly && hasPort(address, memberaddr.GRPCPort) {
			address = atPort(address, memberaddr.RESTPort)
		}
		if !slices.Contains(byName[name], address) {
			byName[name] = append(byName[name], address)
		}
	}
	var unknown []string
	for _, address := range p.record.GRPC {
		switch name := p.ownerOf(address); {
		case name != "":
			add(name, address)
		case isLoopback(address):
			tunnels = append(tunnels, address)
		default:
			unknown = append(unknown, address)
		}
	}
	responses := p.probe(unknown)
	for _, address := range unknown {
		if m := p.memberWith(responses[address]); m != nil {
			add(m.GetId(), address)
		}
	}
	return byName, tunnels
}

// memberWith returns the member that a certificate belongs to, or nil.
func (p planner) memberWith(certificate *x509.Certificate) *clusterv1.Member {
	for _, m := range p.members {
		if certificate != nil && pki.IdentityOf(certificate).User == pki.ServerIdentity(m.GetId()).User {
			return m
		}
	}
	return nil
}

// next returns the updated record. kubectlResponds is true if kubectl's server has just responded.
func (p planner) next(kubectlResponds bool) kubeconfig.Record {
	next := p.withMembers()
	if !p.managesServer() {
		return next
	}
	current := kubectlAddress(p.record)
	owner := planner{record: next, members: p.members}.ownerOf(current)
	isOwner := func(m *clusterv1.Member) bool { return m.GetId() == owner && isUsable(m) }
	if kubectlResponds && slices.ContainsFunc(p.members, isOwner) {
		return next
	}
	candidates := p.kubectlCandidates(next, owner != "")
	responses := p.probe(candidates)
	at := slices.IndexFunc(candidates, func(address string) bool {
		m := p.memberWith(responses[address])
		return m != nil && isUsable(m)
	})
	// An address that the record no longer lists must not stay, because it would then look like the user's choice.
	if at < 0 && owner == "" && len(candidates) > 0 {
		at = 0
	}
	if at < 0 || candidates[at] == current {
		return next
	}
	next.Server, next.ServerName = "https://"+candidates[at], kubeconfig.AnyServer
	if certificate := responses[candidates[at]]; certificate != nil {
		next.ServerName = endpoints.Through(kubeconfig.Access{}, next.Server, certificate).ServerName
	}
	return next
}

// kubectlCandidates returns the addresses that kubectl could use, in the order of preference.
func (p planner) kubectlCandidates(next kubeconfig.Record, withCurrent bool) (candidates []string) {
	if withCurrent {
		candidates = append(candidates, kubectlAddress(p.record))
	}
	add := func(address string) {
		if address != "" && !slices.Contains(candidates, address) {
			candidates = append(candidates, address)
		}
	}
	for _, m := range p.members {
		add(m.GetRestAddress())
		for _, address := range next.Members[m.GetId()] {
			if hasPort(address, memberaddr.GRPCPort) || hasPort(address, memberaddr.RESTPort) {
				add(atPort(address, memberaddr.RESTPort))
			}
		}
	}
	return candidates
}

// isUsable reports whether nothing is known against a member.
func isUsable(m *clusterv1.Member) bool {
	return m.GetState() != clusterv1.MemberState_MEMBER_STATE_UNREACHABLE && m.GetState() != clusterv1.MemberState_MEMBER_STATE_LEADERLESS
}

// kubectlAddress returns the host and port of a record's server.
func kubectlAddress(record kubeconfig.Record) string {
	server, err := url.Parse(record.Server)
	if err != nil {
		return ""
	}
	return net.JoinHostPort(server.Hostname(), cmp.Or(server.Port(), "443"))
}

func hasPort(address string, port int) bool {
	_, own, _ := net.SplitHostPort(address) // An invalid address has no port.
	return own == strconv.Itoa(port)
}

// atPort returns the address of a server's other API port. Any other address is returned unchanged.
func atPort(address string, port int) string {
	if !hasPort(address, memberaddr.GRPCPort) && !hasPort(address, memberaddr.RESTPort) {
		return address
	}
	host, _, _ := net.SplitHostPort(address)
	return memberaddr.Join(host, port)
}

func isLoopback(address string) bool {
	host, _, _ := net.SplitHostPort(address)
	return host == "localhost" || net.ParseIP(host).IsLoopback()
}
