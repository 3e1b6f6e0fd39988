package stream

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"slices"

	"golang.org/x/net/websocket"
)

// The bits of a frame's first two bytes (RFC 6455, section 5.2).
const (
	finalBit   = 0x80
	controlBit = 0x08
	opcodeBits = 0x0f
	maskedBit  = 0x80
	lengthBits = 0x7f
	// length16 and length64 announce a length in the next 2 or 8 bytes.
	length16, length64 = 126, 127
)

// maxMessage is the WebSocket library's limit for one frame, in bytes.
const maxMessage = websocket.DefaultMaxPayloadBytes

var errBadFrame = errors.New("a WebSocket frame is unmasked, out of order or too large")

// joiner reads a client's WebSocket frames, and turns each fragmented message into one frame. Browsers fragment long
// messages, and Kubernetes' library would take the first byte of each fragment for a channel number.
type joiner struct {
	in io.Reader
	// ready is the unread part of the current frame.
	ready io.Reader
	// opcode and message belong to the incomplete message. The opcode is 0 if there is none.
	opcode  byte
	message []byte
}

// frameHeader is the start of a frame from a client.
type frameHeader struct {
	first  byte
	length uint64
	mask   [4]byte
}

func (j *joiner) Read(p []byte) (int, error) {
	for {
		if j.ready == nil {
			if err := j.readFrame(); err != nil {
				return 0, err
			}
			continue
		}
		n, err := j.ready.Read(p)
		if !errors.Is(err, io.EOF) {
			return n, err
		}
		j.ready = nil
		if n > 0 {
			return n, nil
		}
	}
}

// readFrame reads a frame, and sets ready unless the frame leaves a message incomplete.
func (j *joiner) readFrame() error {
	h, err := readFrameHeader(j.in)
	if err != nil {
		return err
	}
	opcode, final := h.first&opcodeBits, h.first&finalBit != 0
	control, continues, started := opcode&controlBit != 0, opcode == 0, j.opcode != 0
	if h.length > uint64(maxMessage-len(j.message)) || (!control && continues != started) {
		return errBadFrame
	}
	payload := io.LimitReader(j.in, int64(h.length))
	if control || (final && !started) {
		j.ready = io.MultiReader(h.encode(), payload)
		return nil
	}
	fragment, err := io.ReadAll(payload)
	if err != nil {
		return err
	}
	if uint64(len(fragment)) < h.length {
		return io.ErrUnexpectedEOF
	}
	for i := range fragment {
		fragment[i] ^= h.mask[i%len(h.mask)]
	}
	j.opcode |= opcode
	j.message = append(j.message, fragment...)
	if final {
		whole := frameHeader{first: finalBit | j.opcode, length: uint64(len(j.message))} // A zero mask changes nothing.
		j.ready = io.MultiReader(whole.encode(), bytes.NewReader(j.message))
		j.opcode, j.message = 0, nil
	}
	return nil
}

func readFrameHeader(in io.Reader) (frameHeader, error) {
	var start [2]byte
	if _, err := io.ReadFull(in, start[:]); err != nil {
		return frameHeader{}, err
	}
	if start[1]&maskedBit == 0 {
		return frameHeader{}, errBadFrame
	}
	h := frameHeader{first: start[0]}
	var length [8]byte
	var err error
	switch short := start[1] & lengthBits; short {
	case length16:
		_, err = io.ReadFull(in, length[6:])
	case length64:
		_, err = io.ReadFull(in, length[:])
	default:
		length[7] = short
	}
	if err != nil {
		return h, err
	}
	h.length = binary.BigEndian.Uint64(length[:])
	_, err = io.ReadFull(in, h.mask[:])
	return h, err
}

// encode always uses the longest form of the length, which the library accepts for every frame.
func (h frameHeader) encode() io.Reader {
	start := binary.BigEndian.AppendUint64([]byte{h.first, maskedBit | length64}, h.length)
	return bytes.NewReader(slices.Concat(start, h.mask[:]))
}
