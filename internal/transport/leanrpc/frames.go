package leanrpc

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"io"
	"strconv"
	"strings"
	"sync"
	"time"

	"golang.org/x/net/http2"
	"google.golang.org/grpc/metadata"
)

const (
	// window is the flow control window of the connection and of each stream, and so limits a stream's total size. With
	// one call at a time, TCP's flow control suffices.
	window = 1 << 30
	// windowUpdateThreshold is how many bytes of the connection's window are used before it is replenished.
	windowUpdateThreshold = 64 << 10
	// frameSize is the smallest limit that HTTP/2 allows.
	frameSize = 16 << 10
	// headersSize limits the response headers, in bytes.
	headersSize = 16 << 10
)

// exchange has the buffers that a connection needs only during I/O.
type exchange struct {
	*Conn
	framer *http2.Framer // writes to out
	out    bytes.Buffer
	block  []byte // of the request headers
}

var exchanges sync.Pool

func (c *Conn) newExchange() *exchange {
	e, ok := exchanges.Get().(*exchange)
	if !ok {
		e = &exchange{}
		e.framer = http2.NewFramer(&e.out, e)
		e.framer.SetMaxReadFrameSize(frameSize)
		e.framer.SetReuseFrames()
		e.framer.MaxHeaderListSize = headersSize
	}
	e.Conn = c
	e.framer.ReadMetaHeaders = c.decoder
	return e
}

// release must not follow an error, after which the framer may expect the rest of a header block.
func (e *exchange) release() {
	e.Conn = nil
	e.framer.ReadMetaHeaders = nil
	exchanges.Put(e)
}

func (e *exchange) Read(p []byte) (int, error) { return e.conn.Read(p) }

// begin buffers the frames that must precede a call or a ping.
func (e *exchange) begin() error {
	if !e.greeted {
		e.greeted = true
		e.out.WriteString(http2.ClientPreface)
		err := e.framer.WriteSettings(http2.Setting{ID: http2.SettingEnablePush}, http2.Setting{ID: http2.SettingInitialWindowSize, Val: window})
		return errors.Join(err, e.framer.WriteWindowUpdate(0, window))
	}
	if e.unacked >= windowUpdateThreshold {
		if err := e.framer.WriteWindowUpdate(0, e.unacked); err != nil {
			return err
		}
		e.unacked = 0
	}
	if e.open {
		e.open = false
		return e.framer.WriteRSTStream(e.stream, http2.ErrCodeCancel)
	}
	return nil
}

// request opens the next stream with a single write.
func (e *exchange) request(ctx context.Context, method string, body []byte) error {
	if err := e.begin(); err != nil {
		return err
	}
	e.stream = (e.stream + 1) | 1 // A client's streams are odd.
	e.open = true
	e.encodeHeaders(ctx, method)
	err := e.framer.WriteHeaders(http2.HeadersFrameParam{StreamID: e.stream, BlockFragment: e.block, EndHeaders: true})
	for err == nil && len(body) > 0 {
		n := min(len(body), frameSize)
		err = e.framer.WriteData(e.stream, n == len(body), body[:n])
		body = body[n:]
	}
	if err != nil {
		return err
	}
	return e.flush()
}

func (e *exchange) flush() error {
	_, err := e.out.WriteTo(e.conn)
	return err
}

func (e *exchange) encodeHeaders(ctx context.Context, method string) {
	e.block = e.block[:0]
	e.addHeader(":method", "POST")
	e.addHeader(":scheme", "https")
	e.addHeader(":path", method)
	e.addHeader(":authority", e.authority)
	e.addHeader("content-type", "application/grpc")
	e.addHeader("te", "trailers")
	if deadline, ok := ctx.Deadline(); ok {
		left := max(time.Until(deadline), 0) + time.Millisecond // rounded up, so that the server does not give up first
		e.addHeader("grpc-timeout", strconv.FormatInt(left.Milliseconds(), 10)+"m")
	}
	pairs, _ := metadata.FromOutgoingContext(ctx)
	for name, values := range pairs {
		for _, value := range values {
			if strings.HasSuffix(name, "-bin") {
				value = base64.RawStdEncoding.EncodeToString([]byte(value))
			}
			e.addHeader(name, value)
		}
	}
}

// addHeader encodes a literal field without indexing or Huffman coding (RFC 7541, section 6.2.2), which needs no table.
func (e *exchange) addHeader(name, value string) {
	const maxShortLength = 127
	e.block = append(e.block, 0)
	for _, text := range [...]string{name, value} {
		e.block = append(e.block, byte(min(len(text), maxShortLength)))
		if len(text) >= maxShortLength {
			e.block = binary.AppendUvarint(e.block, uint64(len(text)-maxShortLength))
		}
		e.block = append(e.block, text...)
	}
}

// next reads a frame, and acknowledges pings and settings.
func (e *exchange) next() (http2.Frame, error) {
	frame, err := e.framer.ReadFrame()
	if errors.Is(err, io.EOF) { // Callers take io.EOF for the regular end of a stream.
		return nil, io.ErrUnexpectedEOF
	}
	if err != nil {
		return nil, err
	}
	switch f := frame.(type) {
	case *http2.DataFrame:
		e.unacked += f.Length
	case *http2.GoAwayFrame:
		return nil, errors.New("server sent GOAWAY")
	case *http2.PingFrame:
		if !f.IsAck() {
			err = e.framer.WritePing(true, f.Data)
		}
	case *http2.SettingsFrame:
		if !f.IsAck() {
			err = e.framer.WriteSettingsAck()
		}
	}
	return frame, errors.Join(err, e.flush())
}
