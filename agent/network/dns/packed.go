package dns

import (
	"encoding/binary"
	"math/rand/v2"
	"time"

	"github.com/miekg/dns"
)

// packed is an immutable answer in wire format, shared by all clients with the same question.
type packed struct {
	wire []byte // without an OPT record
	ttls []int  // offsets of the records' TTLs
	// run is a sequence of equally sized address records. It is rotated for each reply, because clients use
	// the first address.
	run struct{ from, size, count int }

	// If private is set, clients outside that namespace get the answer public instead.
	private string
	public  *packed

	ours    bool // a cluster name
	version uint64
	stored  time.Time
	expires time.Time
}

// pack encodes a message, whose question must be in lower case.
func pack(m *dns.Msg, now time.Time) (*packed, error) {
	m.Id, m.Compress, m.RecursionDesired, m.CheckingDisabled = 0, true, false, false
	wire, err := m.Pack()
	if err != nil {
		return nil, err
	}
	p := &packed{wire: wire, stored: now, expires: now.Add(lifetime(m))}
	at := skipName(wire, headerSize) + 4
	for i := range len(m.Answer) + len(m.Ns) + len(m.Extra) {
		next, ok := skipRecord(wire, at)
		if !ok {
			return nil, dns.ErrBuf
		}
		p.ttls = append(p.ttls, skipName(wire, at)+4)
		if i < len(m.Answer) {
			p.extend(at, next)
		}
		at = next
	}
	return p, nil
}

// failure returns a SERVFAIL answer to the question in a cache key.
func failure(key string) *packed {
	wire := []byte{0, 0, bitResponse, bitRecursive | dns.RcodeServerFailure, 0, 1, 0, 0, 0, 0, 0, 0}
	return &packed{wire: append(append(wire, key[:len(key)-1]...), 0, dns.ClassINET)}
}

// extend adds an answer record to the run, or starts a new run. A record can be moved only if its owner name
// is a compression pointer and no pointer leads into it.
func (p *packed) extend(from, to int) {
	const address4, address6 = 16, 28
	size := to - from
	t := binary.BigEndian.Uint16(p.wire[min(from+2, len(p.wire)-2):])
	movable := p.wire[from] >= 0xc0 && ((t == dns.TypeA && size == address4) || (t == dns.TypeAAAA && size == address6))
	switch {
	case !movable:
		p.run.count = 0
	case p.run.count > 0 && p.run.size == size:
		p.run.count++
	default:
		p.run.from, p.run.size, p.run.count = from, size, 1
	}
}

// rcode is the response code.
func (p *packed) rcode() int { return int(p.wire[3] & maskRcode) }

// reply writes the answer to a client's query, in at most size bytes.
func (p *packed) reply(dst []byte, q *query, size int, now time.Time) ([]byte, error) {
	dst = append(dst[:0], p.wire...)
	dst[0], dst[1] = q.raw[0], q.raw[1]
	dst[2] |= q.raw[2] & bitRecursion
	dst[3] |= q.raw[3] & bitUnchecked
	copy(dst[headerSize:], q.raw[headerSize:q.end]) // Preserve the case of the queried name.
	if p.run.count > 1 {
		end := p.run.from + p.run.size*p.run.count
		first := p.run.from + p.run.size*rand.IntN(p.run.count)
		copy(dst[copy(dst[p.run.from:], p.wire[first:end])+p.run.from:], p.wire[p.run.from:first])
	}
	if age := uint32(now.Sub(p.stored) / time.Second); age > 0 {
		for _, at := range p.ttls {
			ttl := binary.BigEndian.Uint32(dst[at:])
			binary.BigEndian.PutUint32(dst[at:], ttl-min(age, ttl))
		}
	}
	opt := 0
	if q.edns {
		opt = optSize
	}
	if len(dst)+opt > size {
		return truncate(dst, q, size)
	}
	if q.edns {
		dst = appendOPT(dst, p.rcode(), q.do)
	}
	return dst, nil
}

// truncate drops the records that do not fit and sets the TC bit, so that the client retries over TCP.
func truncate(whole []byte, q *query, size int) ([]byte, error) {
	var m dns.Msg
	if err := m.Unpack(whole); err != nil {
		return nil, err
	}
	if q.edns {
		m.SetEdns0(maxPayload, q.do)
	}
	m.Truncate(size)
	return m.Pack()
}

// message decodes the answer.
func (p *packed) message() (*dns.Msg, error) {
	m := new(dns.Msg)
	return m, m.Unpack(p.wire)
}

// lifetime is the shortest TTL of the answer records, or the SOA's negative caching TTL (RFC 2308).
func lifetime(reply *dns.Msg) time.Duration {
	if reply.Truncated || (reply.Rcode != dns.RcodeSuccess && reply.Rcode != dns.RcodeNameError) {
		return 0
	}
	if len(reply.Answer) > 0 {
		life := maxCacheTTL
		for _, rr := range reply.Answer {
			life = min(life, time.Duration(rr.Header().Ttl)*time.Second)
		}
		return life
	}
	for _, rr := range reply.Ns {
		if soa, ok := rr.(*dns.SOA); ok {
			return min(maxNegativeTTL, time.Duration(min(soa.Minttl, soa.Hdr.Ttl))*time.Second)
		}
	}
	return 0
}
