package dns

import (
	"encoding/hex"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/miekg/dns"
)

const (
	ttl         = 5 // seconds; short, because endpoints come and go
	specVersion = "1.1.0"
)

// zone answers for the cluster domain and for reverse lookups of cluster addresses. It is stateless.
type zone struct {
	domain   string     // with the final dot
	server   netip.Addr // where the zone is served
	services Services
	slices   EndpointSlices
	ours     []netip.Prefix
}

// result is the result of a lookup. The zero value is NODATA: the name exists, but has no records of the
// type.
type result struct {
	rcode  int
	answer []dns.RR
	extra  []dns.RR
	alias  string // the target of a CNAME in answer, to be followed
	// private is the only namespace whose pods may see the result, or "".
	private string
}

var notFound = result{rcode: dns.RcodeNameError}

// lookup answers a question. ours is false if the name is for upstream servers.
func (z zone) lookup(q dns.Question) (r result, ours bool) {
	name := dns.CanonicalName(q.Name)
	if addr, ok := reverseAddr(name); ok {
		return z.reverse(q, addr)
	}
	if !under(name, z.domain) {
		return result{}, false
	}
	labels := strings.Split(strings.TrimSuffix(strings.TrimSuffix(name, z.domain), "."), ".")
	switch last := labels[len(labels)-1]; {
	case name == z.domain:
		return z.apex(q), true
	case last == "dns-version" && len(labels) == 1:
		return z.version(q), true
	case name == z.nameServer():
		return addressesResult(q, z.server), true
	case last == "svc":
		return z.service(q, labels[:len(labels)-1]), true
	case last == "pod":
		return z.pod(q, labels[:len(labels)-1]), true
	default:
		return notFound, true
	}
}

func header(name string, rrtype uint16) dns.RR_Header {
	return dns.RR_Header{Name: name, Rrtype: rrtype, Class: dns.ClassINET, Ttl: ttl}
}

// address is an A or an AAAA record.
func address(name string, a netip.Addr) dns.RR {
	if a.Is6() {
		return &dns.AAAA{Hdr: header(name, dns.TypeAAAA), AAAA: a.AsSlice()}
	}
	return &dns.A{Hdr: header(name, dns.TypeA), A: a.AsSlice()}
}

// nameServer is the name that the zone's NS record points to.
func (z zone) nameServer() string { return "ns.dns." + z.domain }

func (z zone) soa() dns.RR {
	return &dns.SOA{Hdr: header(z.domain, dns.TypeSOA), Ns: z.nameServer(), Mbox: "hostmaster." + z.domain,
		Serial: 1, Refresh: 7200, Retry: 1800, Expire: 86400, Minttl: ttl}
}

func (z zone) apex(q dns.Question) result {
	switch q.Qtype {
	case dns.TypeSOA:
		return result{answer: []dns.RR{z.soa()}}
	case dns.TypeNS:
		return result{answer: []dns.RR{&dns.NS{Hdr: header(q.Name, dns.TypeNS), Ns: z.nameServer()}},
			extra: []dns.RR{address(z.nameServer(), z.server)}}
	default:
		return result{}
	}
}

func (z zone) version(q dns.Question) result {
	if q.Qtype != dns.TypeTXT {
		return result{}
	}
	return result{answer: []dns.RR{&dns.TXT{Hdr: header(q.Name, dns.TypeTXT), Txt: []string{specVersion}}}}
}

// pod answers 10-244-1-2.<namespace>.pod: the address is in the name.
func (z zone) pod(q dns.Question, labels []string) result {
	switch len(labels) {
	case 0, 1:
		return result{}
	case 2:
	default:
		return notFound
	}
	for _, separator := range []string{".", ":"} {
		if addr, err := netip.ParseAddr(strings.ReplaceAll(labels[0], "-", separator)); err == nil {
			return addressesResult(q, addr)
		}
	}
	return notFound
}

// reverse answers PTR questions for services and for their endpoints.
func (z zone) reverse(q dns.Question, addr netip.Addr) (result, bool) {
	var names []string
	for _, s := range z.services.ByIndex(indexAddress, addr.String()) {
		names = append(names, fmt.Sprintf("%s.%s.svc.%s", s.Name, s.Namespace, z.domain))
	}
	if len(names) == 0 {
		names = z.endpointNames(addr)
	}
	if len(names) == 0 {
		for _, p := range z.ours {
			if p.IsValid() && p.Contains(addr) {
				return notFound, true
			}
		}
		return result{}, false
	}
	if q.Qtype != dns.TypePTR {
		return result{}, true
	}
	var r result
	for _, name := range names {
		r.answer = append(r.answer, &dns.PTR{Hdr: header(q.Name, dns.TypePTR), Ptr: name})
	}
	return r, true
}

// reverseAddr reads the address from 2.1.244.10.in-addr.arpa or, digit by digit, from a name
// below ip6.arpa.
func reverseAddr(name string) (netip.Addr, bool) {
	if digits, ok := strings.CutSuffix(name, ".ip6.arpa."); ok {
		return reverseAddr6(digits)
	}
	digits, ok := strings.CutSuffix(name, ".in-addr.arpa.")
	if !ok {
		return netip.Addr{}, false
	}
	parts := strings.Split(digits, ".")
	if len(parts) != 4 {
		return netip.Addr{}, false
	}
	addr, err := netip.ParseAddr(parts[3] + "." + parts[2] + "." + parts[1] + "." + parts[0])
	return addr, err == nil
}

func reverseAddr6(digits string) (netip.Addr, bool) {
	parts := strings.Split(digits, ".")
	slices.Reverse(parts)
	raw, err := hex.DecodeString(strings.Join(parts, ""))
	if err != nil || len(parts) != 32 || len(raw) != 16 {
		return netip.Addr{}, false
	}
	return netip.AddrFrom16([16]byte(raw)), true
}
