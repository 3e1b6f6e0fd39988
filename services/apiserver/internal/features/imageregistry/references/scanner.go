package references

import (
	"bytes"
	"io"
)

// chunkSize is how many bytes of a stream are in memory at a time.
const chunkSize = 32 << 10

// scanner finds the digits that follow a colon, as in app@sha256:HEX, app:HEX and "sha256":"HEX". It ignores what follows
// them, because the next field of a protobuf message can begin with a digit.
type scanner struct {
	wanted, found Set
	// coverage learns of the digests that are not wanted. It is nil if no cache keeps the result.
	coverage *coverage

	chunk []byte
	// A digest can span two chunks. isAfterColon is true while one may follow, and digits has its beginning.
	isAfterColon bool
	digits       []byte
}

func newScanner(wanted Set, c *coverage) *scanner {
	return &scanner{wanted: wanted, found: Set{}, coverage: c}
}

// scan searches a whole text.
func (s *scanner) scan(text []byte) {
	s.isAfterColon = false
	s.feed(text)
}

// scanStream searches a stream up to its end or its first error. The beginning of a large or damaged value still counts.
func (s *scanner) scanStream(stream io.Reader) {
	if s.chunk == nil {
		s.chunk = make([]byte, chunkSize)
	}
	s.isAfterColon = false
	for {
		n, err := stream.Read(s.chunk)
		s.feed(s.chunk[:n])
		if err != nil {
			return
		}
	}
}

// take returns what was found since the last call.
func (s *scanner) take() result {
	r := s.found.result()
	clear(s.found)
	return r
}

func (s *scanner) feed(text []byte) {
	for i := 0; i < len(text); i++ {
		if !s.isAfterColon {
			colon := bytes.IndexByte(text[i:], ':')
			if colon < 0 {
				return
			}
			i += colon
		}
		switch c := text[i]; {
		case c == ':':
			s.isAfterColon = true
			s.digits = s.digits[:0]
		case '0' <= c && c <= '9', 'a' <= c && c <= 'f':
			s.digits = append(s.digits, c)
			if len(s.digits) == idLength {
				s.endDigest()
			}
		case c == '\\', c == '"', c == ' ':
			s.isAfterColon = len(s.digits) == 0
		default:
			s.isAfterColon = false
		}
	}
}

func (s *scanner) endDigest() {
	s.isAfterColon = false
	switch {
	case s.found[string(s.digits)]:
	case s.wanted[string(s.digits)]:
		s.found[string(s.digits)] = true
	case s.coverage != nil:
		s.coverage.skip(s.digits)
	}
}
