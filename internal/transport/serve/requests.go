package serve

import (
	"encoding/binary"

	"golang.org/x/net/http2"
)

const (
	// prefixBytes is the size of a gRPC message's prefix: a compression flag, and the length.
	prefixBytes = 5
	// maxMetadata bounds a call's decoded headers, which can be thousands of times as large as their frames.
	maxMetadata = 64 << 10
	// newCallBytes is the memory of a call whose request has not ended, and whose caller may be anonymous: its goroutine, its
	// stream and its headers. callBytes is the same for a stream to which the server has responded.
	newCallBytes, callBytes = maxMetadata / 2, 8 << 10
	// frameBytes is the memory of a DATA frame besides its content. gRPC keeps each frame, with its padding.
	frameBytes, maxPadding = 64, 256
	// maxCompression is the most that gzip can shrink a message.
	maxCompression = 1032
)

// requests estimates the memory of one connection's gRPC requests from its frames. gRPC has no hook between the
// first and the last byte of a message. It is not safe for concurrent use.
type requests struct {
	open map[uint32]*request // by stream
	// newest is the highest stream that the client has opened.
	newest uint32
	bytes  int
}

// request is what a client has sent on a stream that is still open, or that has no response yet.
type request struct {
	// call is the memory of the call itself, and 0 once the request has ended.
	call int
	// The previous message counts too, because a handler can hold it while gRPC receives the next one.
	previous, current int
	// framing is the overhead of the current message's frames.
	framing int

	prefix [prefixBytes]byte
	filled int
	// left is the rest of the current message.
	left int
}

func (r *request) bytes() int { return r.call + r.previous + r.current + r.framing }

// responded forgets the complete messages of a stream, so that thousands of idle streams do not fill the limit.
func (r *request) responded() {
	r.call = callBytes
	r.previous = 0
	if r.left == 0 {
		r.current = 0
		r.framing = 0
	}
}

// receive follows the messages in the next bytes of the stream.
func (r *request) receive(p []byte) {
	for len(p) > 0 {
		if r.left == 0 {
			p = r.receivePrefix(p)
			continue
		}
		n := min(r.left, len(p))
		r.left -= n
		p = p[n:]
		if compressed := r.prefix[0] != 0; compressed {
			n *= maxCompression
		}
		r.current = min(r.current+n, MaxMessageSize)
	}
}

// receivePrefix consumes bytes of a message's prefix, and returns the rest.
func (r *request) receivePrefix(p []byte) []byte {
	n := copy(r.prefix[r.filled:], p)
	r.filled += n
	if r.filled == prefixBytes {
		r.filled = 0
		r.left = int(binary.BigEndian.Uint32(r.prefix[1:]))
		r.previous = r.current + r.framing
		r.current = 0
		r.framing = 0
	}
	return p[n:]
}

func (all *requests) forget(stream uint32) {
	if r, ok := all.open[stream]; ok {
		all.bytes -= r.bytes()
		delete(all.open, stream)
	}
}

// fromClient observes the frames that the client sends.
type fromClient struct{ *requests }

func (all fromClient) started(frame http2.FrameHeader) {
	if frame.Type == http2.FrameHeaders && frame.StreamID > all.newest {
		all.newest = frame.StreamID
		all.open[frame.StreamID] = &request{call: newCallBytes}
		all.bytes += newCallBytes
	}
	r, ok := all.open[frame.StreamID]
	if !ok {
		return
	}
	if frame.Type == http2.FrameRSTStream {
		all.forget(frame.StreamID)
		return
	}
	if frame.Type != http2.FrameData {
		return
	}
	before := r.bytes()
	r.framing += frameBytes
	if frame.Flags.Has(http2.FlagDataPadded) {
		r.framing += maxPadding
	}
	if frame.Flags.Has(http2.FlagDataEndStream) {
		r.call = 0
	}
	all.bytes += r.bytes() - before
}

func (all fromClient) data(stream uint32, part []byte) {
	if r, ok := all.open[stream]; ok {
		before := r.bytes()
		r.receive(part)
		all.bytes += r.bytes() - before
	}
}

// fromServer observes the frames that the server sends.
type fromServer struct{ *requests }

// started forgets a request when its call ends. A watch's request is forgotten when the response begins.
func (all fromServer) started(frame http2.FrameHeader) {
	r, ok := all.open[frame.StreamID]
	if !ok {
		return
	}
	responds := frame.Type == http2.FrameHeaders || frame.Type == http2.FrameData
	isLast := frame.Type == http2.FrameRSTStream || (responds && frame.Flags.Has(http2.FlagHeadersEndStream))
	switch {
	case isLast, responds && r.call == 0:
		all.forget(frame.StreamID)
	case frame.Type == http2.FrameData:
		before := r.bytes()
		r.responded()
		all.bytes += r.bytes() - before
	}
}

func (fromServer) data(uint32, []byte) {}
