package restic

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"strconv"
)

var errMalformed = errors.New("malformed tree")

// scanner cuts the text of a tree into nodes, without holding more than one node. It replaces the repetitions of an
// ID with their number, as content.UnmarshalJSON expects.
type scanner struct {
	in   *bufio.Reader
	text []byte
	// ids is how many bytes of text are IDs and their repetitions.
	ids int
}

// scanTree calls visit for each node. It returns errMalformed, or the error of ctx or visit.
func scanTree(ctx context.Context, in *bufio.Reader, visit func(*node) error) error {
	s := scanner{in: in}
	if s.skip(`{"nodes":null}`) { // Some versions of restic write this for an empty directory.
		return nil
	}
	if !s.skip(treeStart) {
		return errMalformed
	}
	for first := true; !s.skip("]}"); first = false {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		var n node
		if (!first && !s.skip(",")) || !s.object() || json.Unmarshal(s.text, &n) != nil {
			return errMalformed
		}
		if err := visit(&n); err != nil {
			return err
		}
	}
	return nil
}

// skip consumes text if it comes next.
func (s *scanner) skip(text string) bool {
	if next, _ := s.in.Peek(len(text)); string(next) != text {
		return false
	}
	_, _ = s.in.Discard(len(text)) // The bytes are buffered.
	return true
}

// object reads a JSON object into text.
func (s *scanner) object() bool {
	s.text, s.ids = s.text[:0], 0
	for depth := 0; len(s.text)-s.ids <= maxMetadataText; {
		c, err := s.in.ReadByte()
		if err != nil || (depth == 0 && c != '{') {
			return false
		}
		s.text = append(s.text, c)
		switch c {
		case '{':
			depth++
		case '}':
			depth--
			if depth == 0 {
				return true
			}
		case '"':
			if s.quoted() != nil {
				return false
			}
		}
	}
	return false
}

// quoted reads the rest of a string, and its repetitions if it is an ID in an array.
func (s *scanner) quoted() error {
	start := len(s.text) - len(`,"`)
	for closed := false; !closed; {
		part, err := s.in.ReadSlice('"')
		if err != nil && !errors.Is(err, bufio.ErrBufferFull) {
			return err
		}
		s.text = append(s.text, part...)
		if len(s.text)-s.ids > maxMetadataText {
			return io.ErrShortBuffer
		}
		if err == nil {
			before := s.text[:len(s.text)-1]
			backslashes := len(before) - len(bytes.TrimRight(before, `\`))
			closed = backslashes%2 == 0
		}
	}
	if element := s.text[start:]; len(element) == idText && element[0] == ',' {
		var repeats int64
		for text := string(element); s.skip(text); {
			repeats++
		}
		if repeats > 0 {
			s.text = strconv.AppendInt(append(s.text, ','), repeats, 10)
		}
		s.ids += len(s.text) - start
	}
	return nil
}
