package dns

import (
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/miekg/dns"
	"golang.org/x/sync/singleflight"

	"github.com/musterhq/muster/internal/model/corefile"
)

// routes is one version of the custom DNS configuration, with the cache of the answers given under it.
type routes struct {
	config corefile.Config
	// forwards have custom name servers or settings; rest uses the node's.
	forwards map[*corefile.Forward]*forwarder
	rest     *forwarder
	cache    cache
	flight   singleflight.Group
	logs     bool // some zone logs queries
}

// Configure applies a custom DNS configuration, and clears the cache.
func (s *Server) Configure(config corefile.Config) {
	self := netip.AddrPortFrom(s.cfg.Address, s.cfg.Port)
	r := &routes{config: config, forwards: map[*corefile.Forward]*forwarder{}, rest: newForwarder(self, s.cfg.Upstreams)}
	for _, z := range config.Zones {
		r.logs = r.logs || z.Log
		for _, f := range z.Forwards {
			// Users forward rewritten names to the cluster DNS address, which would loop.
			servers := slices.DeleteFunc(slices.Clone(f.Servers), func(at netip.AddrPort) bool { return at == self })
			switch {
			case len(f.Servers) == 0:
				servers = s.cfg.Upstreams
			case len(servers) == 0:
				continue
			}
			own := newForwarder(self, servers)
			own.tcp = f.TCP
			if f.Concurrent > 0 {
				own.slots = make(chan struct{}, f.Concurrent)
			}
			r.forwards[f] = own
		}
	}
	if z := config.Zones["."]; z != nil {
		if f := r.forwards[z.ForwardOf(".")]; f != nil {
			r.rest = f
		}
	}
	s.routes.Store(r)
}

// forwarder returns the forwarder for a name, and the maximum TTL; 0 means no limit.
func (r *routes) forwarder(name string) (*forwarder, time.Duration) {
	z := r.config.Of(name)
	if z == nil {
		return r.rest, 0
	}
	if f := r.forwards[z.ForwardOf(name)]; f != nil {
		return f, z.CacheMax
	}
	return r.rest, z.CacheMax
}

// resolveLocal answers without upstream servers, or returns false if they are needed. aliases is the number
// of CNAMEs that may still be followed.
func (s *Server) resolveLocal(r *routes, asked question, aliases int) (reply *dns.Msg, ours bool) {
	z := r.config.Of(asked.name)
	if z == nil {
		return s.resolveCluster(r, asked, aliases)
	}
	if other, ok := z.Rewrite(asked.name); ok && other != asked.name {
		return s.resolveRewritten(r, asked, other, aliases), true
	}
	return s.resolveInZone(r, z, asked, aliases)
}

// resolveInZone answers from a zone's templates and hosts, and then from the cluster's names unless the zone
// is a subdomain of the cluster domain.
func (s *Server) resolveInZone(r *routes, z *corefile.Zone, asked question, aliases int) (reply *dns.Msg, ours bool) {
	for i := range z.Templates {
		if made, ok := z.Templates[i].Answer(asked.name, asked.qtype); ok {
			return s.templateReply(r, asked, made, aliases), true
		}
	}
	if reply := s.host(z, asked); reply != nil {
		return reply, true
	}
	if z.Name != s.zone.domain && under(z.Name, s.zone.domain) {
		return nil, false
	}
	return s.resolveCluster(r, asked, aliases)
}

// templateReply builds the reply from a template's records and follows a CNAME. A nil message means SERVFAIL.
func (s *Server) templateReply(r *routes, asked question, made *dns.Msg, aliases int) *dns.Msg {
	if made == nil {
		return authoritative(asked, result{rcode: dns.RcodeServerFailure})
	}
	reply := authoritative(asked, result{rcode: made.Rcode, answer: made.Answer})
	reply.Ns = made.Ns
	if n := len(made.Answer); n > 0 && asked.qtype != dns.TypeCNAME {
		if alias, ok := made.Answer[n-1].(*dns.CNAME); ok {
			s.followCNAME(r, reply, asked, alias.Target, aliases)
		}
	}
	return reply
}

// resolveRewritten answers with the records of the rewritten name.
func (s *Server) resolveRewritten(r *routes, asked question, other string, aliases int) *dns.Msg {
	question := asked
	question.name = other
	var reply *dns.Msg
	var ours bool
	if z := r.config.Of(other); z != nil {
		reply, ours = s.resolveInZone(r, z, question, aliases)
	} else {
		reply, ours = s.resolveCluster(r, question, aliases)
	}
	if !ours {
		reply = s.resolveUpstreamMessage(r, question)
	}
	reply.Question = []dns.Question{asked.inClass()}
	for _, rr := range reply.Answer {
		if h := rr.Header(); dns.CanonicalName(h.Name) == other {
			h.Name = asked.name
		}
	}
	return reply
}

// host answers from a zone's hosts. It returns nil if the name is not listed and the zone falls through.
func (s *Server) host(z *corefile.Zone, asked question) *dns.Msg {
	addrs, found := z.HostsOf(asked.name)
	addr, isReverse := reverseAddr(asked.name)
	r := addressesResult(asked.inClass(), slices.Clone(addrs)...)
	if isReverse {
		r, found = pointers(z, asked, addr)
	}
	if !found && !z.HostsOnly {
		return nil
	}
	if !found {
		r.rcode = dns.RcodeNameError
	}
	reply := authoritative(asked, r)
	for _, rr := range reply.Answer {
		rr.Header().Ttl = uint32(z.HostsTTL / time.Second)
	}
	if len(reply.Answer) == 0 {
		soa := s.zone.soa()
		soa.Header().Name = z.Name
		reply.Ns = []dns.RR{soa}
	}
	return reply
}

// pointers returns PTR records for the hosts that have the address.
func pointers(z *corefile.Zone, asked question, addr netip.Addr) (r result, found bool) {
	for _, name := range slices.Sorted(maps.Keys(z.Hosts)) {
		if strings.HasPrefix(name, "*.") || !slices.Contains(z.Hosts[name], addr) {
			continue
		}
		found = true
		if asked.qtype == dns.TypePTR {
			r.answer = append(r.answer, &dns.PTR{Hdr: header(asked.name, dns.TypePTR), Ptr: name})
		}
	}
	return r, found
}
