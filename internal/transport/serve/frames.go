package serve

import (
	"encoding/binary"

	"golang.org/x/net/http2"
)

const frameHeaderBytes = 9

// frames follows the HTTP/2 frames in one direction of a connection, without copying or validating them.
type frames struct {
	// skip is the number of bytes before the first frame.
	skip int
	// current is the frame that is being read. It is valid once raw is full.
	current http2.FrameHeader
	raw     [frameHeaderBytes]byte
	filled  int
	// left is the rest of the current frame's payload, which ends with padding.
	left, padding int
}

// frameObserver is told about each frame.
type frameObserver interface {
	// started is called after a frame's header.
	started(http2.FrameHeader)
	// data is called with each part of a DATA frame, without the padding.
	data(stream uint32, part []byte)
}

// follow reads the next bytes of the connection.
func (f *frames) follow(p []byte, observer frameObserver) {
	skipped := min(f.skip, len(p))
	f.skip -= skipped
	p = p[skipped:]
	for len(p) > 0 {
		if f.filled < frameHeaderBytes {
			p = f.header(p, observer)
		} else {
			p = f.payload(p, observer)
		}
		if f.filled == frameHeaderBytes && f.left == 0 {
			f.filled = 0
		}
	}
}

// between reports whether the bytes so far end with a complete frame.
func (f *frames) between() bool { return f.filled == 0 }

// header consumes bytes of a frame's header, and returns the rest.
func (f *frames) header(p []byte, observer frameObserver) []byte {
	n := copy(f.raw[f.filled:], p)
	f.filled += n
	if f.filled == frameHeaderBytes {
		f.current = http2.FrameHeader{
			Length:   binary.BigEndian.Uint32(f.raw[:]) >> 8,
			Type:     http2.FrameType(f.raw[3]),
			Flags:    http2.Flags(f.raw[4]),
			StreamID: binary.BigEndian.Uint32(f.raw[5:]) &^ (1 << 31),
		}
		f.left, f.padding = int(f.current.Length), 0
		observer.started(f.current)
	}
	return p[n:]
}

// payload consumes bytes of a frame's payload, and returns the rest.
func (f *frames) payload(p []byte, observer frameObserver) []byte {
	isData := f.current.Type == http2.FrameData
	if isData && f.current.Flags.Has(http2.FlagDataPadded) && f.left == int(f.current.Length) {
		f.padding = int(p[0])
		f.left--
		return p[1:]
	}
	n := min(f.left, len(p))
	if content := min(n, f.left-f.padding); isData && content > 0 {
		observer.data(f.current.StreamID, p[:content])
	}
	f.left -= n
	return p[n:]
}
