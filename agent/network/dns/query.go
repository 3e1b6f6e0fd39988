package dns

import (
	"encoding/binary"

	"github.com/miekg/dns"
)

const (
	headerSize = 12
	// optSize is the length of an OPT record without options.
	optSize = 11
	// maxPayload is the largest UDP response, whatever the client advertises. Larger ones would be
	// fragmented, and fragments get lost.
	maxPayload = 4096
)

// Bits of a message's third and fourth byte.
const (
	bitResponse  = 0x80
	bitRecursion = 0x01 // RD: recursion desired
	bitRecursive = 0x80 // RA: recursion available
	bitUnchecked = 0x10 // CD: checking disabled
	maskOpcode   = 0x78
	maskRcode    = 0x0f
)

// question is the part of a query that determines the answer.
type question struct {
	name      string // in lower case, with the final dot
	qtype     uint16
	dnssec    bool // DO bit
	unchecked bool // CD bit
}

// key returns the question's cache key, which equals that of a matching query.
func (q question) key() (string, error) {
	wire := make([]byte, 256)
	end, err := dns.PackDomainName(q.name, wire, 0, nil, false)
	if err != nil {
		return "", err
	}
	return string(appendKey(wire[:end], q.qtype, q.dnssec, q.unchecked)), nil
}

// appendKey appends the type and flags to the name in a cache key.
func appendKey(name []byte, qtype uint16, dnssec, unchecked bool) []byte {
	flagBits := byte(0)
	if dnssec {
		flagBits |= 1
	}
	if unchecked {
		flagBits |= 2
	}
	return append(name, byte(qtype>>8), byte(qtype), flagBits)
}

func (q question) inClass() dns.Question {
	return dns.Question{Name: q.name, Qtype: q.qtype, Qclass: dns.ClassINET}
}

// query is a client's message. It is parsed without allocating, because most queries are cache hits.
type query struct {
	raw  []byte
	end  int // of the name
	key  []byte
	edns bool
	// do is the DNSSEC OK bit.
	do bool
	// size is the largest UDP response that the client accepts.
	size int
}

// read parses a message. It returns the error code for an invalid or unsupported query, and -1 if the message
// must be ignored.
func (q *query) read(raw []byte) (rcode int) {
	*q = query{raw: raw, key: q.key[:0], size: dns.MinMsgSize}
	if len(raw) < headerSize || raw[2]&bitResponse != 0 {
		return -1
	}
	if raw[2]&maskOpcode != 0 {
		return dns.RcodeNotImplemented
	}
	count := func(at int) int { return int(binary.BigEndian.Uint16(raw[at:])) }
	at := headerSize
	for at < len(raw) && raw[at] != 0 && raw[at] < 64 {
		at += 1 + int(raw[at])
	}
	if count(4) != 1 || count(6) != 0 || at >= len(raw) || raw[at] != 0 || at-headerSize >= 255 || at+5 > len(raw) {
		return dns.RcodeFormatError
	}
	q.end = at + 1
	at += 5
	if binary.BigEndian.Uint16(raw[at-2:]) != dns.ClassINET {
		return dns.RcodeRefused
	}
	version := q.readOPT(at, count(8)+count(10))
	if version < 0 {
		return dns.RcodeFormatError
	}
	if version > 0 {
		return dns.RcodeBadVers
	}
	q.makeKey()
	return dns.RcodeSuccess
}

// readOPT parses the records after the question and returns the EDNS version: 0 if there is no OPT record,
// and -1 if the records are malformed.
func (q *query) readOPT(at, records int) (version int) {
	for range records {
		next, ok := skipRecord(q.raw, at)
		if !ok {
			return -1
		}
		fields := skipName(q.raw, at)
		if binary.BigEndian.Uint16(q.raw[fields:]) == dns.TypeOPT {
			q.edns = true
			q.size = min(max(dns.MinMsgSize, int(binary.BigEndian.Uint16(q.raw[fields+2:]))), maxPayload)
			version = int(q.raw[fields+5])
			q.do = q.raw[fields+6]&0x80 != 0
		}
		at = next
	}
	return version
}

// makeKey builds the cache key from name, type and flags. Label lengths are below 64, so converting to lower
// case does not affect them.
func (q *query) makeKey() {
	for _, c := range q.raw[headerSize:q.end] {
		if 'A' <= c && c <= 'Z' {
			c += 'a' - 'A'
		}
		q.key = append(q.key, c)
	}
	q.key = appendKey(q.key, binary.BigEndian.Uint16(q.raw[q.end:]), q.do, q.raw[3]&bitUnchecked != 0)
}

// question decodes the cache key.
func (q *query) question() (question, error) {
	name, at, err := dns.UnpackDomainName(q.key, 0)
	if err != nil {
		return question{}, err
	}
	flagBits := q.key[at+2]
	return question{name: name, qtype: binary.BigEndian.Uint16(q.key[at:]), dnssec: flagBits&1 != 0, unchecked: flagBits&2 != 0}, nil
}

// refuse builds an error reply.
func (q *query) refuse(dst []byte, rcode int) []byte {
	dst = append(dst[:0], q.raw[0], q.raw[1], bitResponse|q.raw[2]&(maskOpcode|bitRecursion), byte(rcode&maskRcode), 0, 0, 0, 0, 0, 0, 0, 0)
	if q.end > 0 {
		dst[5] = 1
		dst = append(dst, q.raw[headerSize:q.end+4]...)
	}
	if q.edns {
		dst = appendOPT(dst, rcode, q.do)
	}
	return dst
}

// appendOPT appends an OPT record with our payload size and the upper bits of the response code.
func appendOPT(dst []byte, rcode int, do bool) []byte {
	binary.BigEndian.PutUint16(dst[10:], binary.BigEndian.Uint16(dst[10:])+1)
	flags := byte(0)
	if do {
		flags = 0x80
	}
	return append(dst, 0, 0, byte(dns.TypeOPT), maxPayload>>8, maxPayload&0xff, byte(rcode>>4), 0, flags, 0, 0, 0)
}

// skipName returns the end of the name at an offset, or the end of the message.
func skipName(raw []byte, at int) int {
	for at < len(raw) {
		switch n := int(raw[at]); {
		case n == 0:
			return at + 1
		case n >= 0xc0:
			return min(at+2, len(raw))
		default:
			at += 1 + n
		}
	}
	return len(raw)
}

// skipRecord returns the end of the record at an offset, and whether the record is complete.
func skipRecord(raw []byte, at int) (int, bool) {
	fields := skipName(raw, at)
	if fields+10 > len(raw) {
		return 0, false
	}
	end := fields + 10 + int(binary.BigEndian.Uint16(raw[fields+8:]))
	return end, end <= len(raw)
}
