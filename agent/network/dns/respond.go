package dns

import (
	"cmp"
	"net/netip"
	"time"

	"github.com/miekg/dns"
)

// maxCNAMEs bounds the length of a CNAME chain.
const maxCNAMEs = 8

// respond builds the reply to a message. On a cache miss it returns false unless wait is set. A nil reply
// with done set means that nothing is to be sent.
func (s *Server) respond(dst []byte, q *query, raw []byte, client netip.AddrPort, tcp, wait bool) (reply []byte, done bool) {
	begin := time.Now()
	if rcode := q.read(raw); rcode < 0 {
		return nil, true
	} else if rcode != dns.RcodeSuccess {
		return q.refuse(dst, rcode), true
	}
	routes := s.routes.Load()
	sender := client.Addr().Unmap()
	found := s.resolveBare(q, sender)
	if found == nil {
		found = routes.cache.get(q.key, s.version.Load(), begin)
	}
	if found == nil {
		if !wait {
			return nil, false
		}
		var err error
		if found, err = s.resolve(routes, q); err != nil {
			s.logger.Debug("DNS query failed", "client", client, "error", err)
			return q.refuse(dst, dns.RcodeServerFailure), true
		}
	}
	if found.private != "" && !s.inNamespace(sender, found.private) {
		found = found.public
	}
	if found.ours {
		found = cmp.Or(s.resolveSearched(q, sender, found.rcode()), found)
	}
	size := q.size
	if tcp {
		size = dns.MaxMsgSize
	}
	reply, err := found.reply(dst, q, size, time.Now())
	if err != nil {
		s.logger.Debug("DNS query failed", "client", client, "error", err)
		return q.refuse(dst, dns.RcodeServerFailure), true
	}
	s.metrics.answered(found.ours, found.rcode(), time.Since(begin))
	if routes.logs {
		s.log(routes, q, found, client, time.Since(begin))
	}
	return reply, true
}

// log logs a query if its zone has query logging enabled.
func (s *Server) log(r *routes, q *query, found *packed, client netip.AddrPort, took time.Duration) {
	asked, err := q.question()
	if err != nil {
		return
	}
	if z := r.config.Of(asked.name); z != nil && z.Log {
		s.logger.Info("query", "name", asked.name, "type", dns.TypeToString[asked.qtype], "client", client, "answer", dns.RcodeToString[found.rcode()], "took", took)
	}
}

// resolve computes the answer to a query and caches it.
func (s *Server) resolve(r *routes, q *query) (*packed, error) {
	asked, err := q.question()
	if err != nil {
		return nil, err
	}
	version := s.version.Load() // before the state is read
	m, ours := s.resolveLocal(r, asked, maxCNAMEs)
	if !ours {
		return s.resolveUpstream(r, asked, string(q.key)), nil
	}
	now := time.Now()
	p, err := pack(m, now)
	if err != nil {
		return nil, err
	}
	p.ours, p.version = true, version
	if err := s.restrictAlias(p, asked); err != nil {
		return nil, err
	}
	r.cache.put(string(q.key), p)
	return p, nil
}

// resolveCluster answers for a cluster name. ours is false if the name is for upstream servers.
func (s *Server) resolveCluster(r *routes, asked question, aliases int) (reply *dns.Msg, ours bool) {
	found, ours := s.zone.lookup(asked.inClass())
	if !ours {
		return nil, false
	}
	if found.rcode == dns.RcodeNameError && s.cfg.Known != nil && !s.cfg.Known() {
		return authoritative(asked, result{rcode: dns.RcodeServerFailure}), true
	}
	reply = authoritative(asked, found)
	if found.alias != "" && asked.qtype != dns.TypeCNAME {
		s.followCNAME(r, reply, asked, found.alias, aliases)
	}
	if len(reply.Answer) == 0 {
		reply.Ns = []dns.RR{s.zone.soa()}
	}
	return reply, true
}

// authoritative builds a reply from a lookup result.
func authoritative(asked question, found result) *dns.Msg {
	reply := &dns.Msg{Question: []dns.Question{asked.inClass()}, Answer: found.answer, Extra: found.extra}
	reply.Response, reply.Authoritative, reply.RecursionAvailable, reply.Rcode = true, true, true, found.rcode
	return reply
}

// resolveUpstream queries upstream servers, and merges identical concurrent queries. It always returns an
// answer: SERVFAIL if no upstream responded.
func (s *Server) resolveUpstream(r *routes, asked question, key string) *packed {
	value, _, _ := r.flight.Do(key, func() (any, error) {
		// The answer may have been cached since the caller checked.
		if found := r.cache.get([]byte(key), s.version.Load(), time.Now()); found != nil {
			return found, nil
		}
		forward, longest := r.forwarder(asked.name)
		m, err := forward.ask(s.ctx, asked)
		if err != nil {
			s.logger.Debug("no upstream DNS server responded", "name", asked.name, "error", err)
			return failure(key), nil
		}
		m.Question = []dns.Question{asked.inClass()}
		if longest > 0 {
			capTTL(m, longest)
		}
		p, err := pack(m, time.Now())
		if err != nil {
			s.logger.Debug("upstream DNS response cannot be encoded", "name", asked.name, "error", err)
			return failure(key), nil
		}
		r.cache.put(key, p)
		return p, nil
	})
	return value.(*packed)
}

// resolveUpstreamMessage is resolveUpstream for callers that modify the answer.
func (s *Server) resolveUpstreamMessage(r *routes, asked question) *dns.Msg {
	if key, err := asked.key(); err == nil {
		if m, err := s.resolveUpstream(r, asked, key).message(); err == nil {
			return m
		}
	}
	return authoritative(asked, result{rcode: dns.RcodeServerFailure})
}

// capTTL limits the TTLs of all records.
func capTTL(m *dns.Msg, longest time.Duration) {
	for _, records := range [][]dns.RR{m.Answer, m.Ns, m.Extra} {
		for _, rr := range records {
			rr.Header().Ttl = min(rr.Header().Ttl, uint32(longest/time.Second))
		}
	}
}

// followCNAME appends the records of a CNAME's target, whether local or upstream. The reply gets the response
// code of the last name, so that on SERVFAIL the client retries instead of concluding that there is no
// address.
func (s *Server) followCNAME(r *routes, reply *dns.Msg, asked question, target string, aliases int) {
	if aliases == 0 {
		reply.Rcode = dns.RcodeServerFailure
		return
	}
	asked.name = dns.CanonicalName(target)
	next, ours := s.resolveLocal(r, asked, aliases-1)
	if !ours {
		next = s.resolveUpstreamMessage(r, asked)
	}
	reply.Rcode, reply.Ns = next.Rcode, next.Ns
	reply.Answer = append(reply.Answer, next.Answer...)
}
