package unary

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"net/url"
	"strconv"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// prefix is the size of gRPC's message header: a compression flag and the length.
const prefix = 5

// exchange has the buffers of one call.
type exchange struct {
	*Conn
	framer *http2.Framer // writes to out
	out    bytes.Buffer
}

func (c *Conn) newExchange() *exchange {
	e := &exchange{Conn: c}
	e.framer = http2.NewFramer(&e.out, c.conn)
	e.framer.SetMaxReadFrameSize(frameSize)
	e.framer.ReadMetaHeaders, e.framer.MaxHeaderListSize = c.decoder, headersSize
	return e
}

// send writes a request with a single write. The first request includes the HTTP/2 preface.
func (e *exchange) send(method string, deadline time.Time, message []byte) error {
	if e.stream == 0 {
		e.out.WriteString(http2.ClientPreface)
		if err := e.framer.WriteSettings(http2.Setting{ID: http2.SettingEnablePush, Val: 0}); err != nil {
			return err
		}
		e.stream = 1
	} else {
		e.stream += 2
	}
	if e.unacked >= windowUpdateThreshold {
		if err := e.framer.WriteWindowUpdate(0, e.unacked); err != nil {
			return err
		}
		e.unacked = 0
	}
	headers := http2.HeadersFrameParam{StreamID: e.stream, BlockFragment: e.headers(method, deadline), EndHeaders: true}
	if err := e.framer.WriteHeaders(headers); err != nil {
		return err
	}
	body := make([]byte, prefix, prefix+len(message))
	binary.BigEndian.PutUint32(body[1:], uint32(len(message)))
	for body = append(body, message...); ; body = body[frameSize:] {
		last := len(body) <= frameSize
		if err := e.framer.WriteData(e.stream, last, body[:min(len(body), frameSize)]); err != nil {
			return err
		}
		if last {
			return e.flush()
		}
	}
}

func (e *exchange) flush() error {
	_, err := e.out.WriteTo(e.conn)
	return err
}

// headers encodes the request headers without using HPACK's dynamic table.
func (e *exchange) headers(method string, deadline time.Time) []byte {
	var block bytes.Buffer
	encoder := hpack.NewEncoder(&block)
	write := func(name, value string) {
		_ = encoder.WriteField(hpack.HeaderField{Name: name, Value: value, Sensitive: true}) // Writing to a buffer cannot fail.
	}
	write(":method", "POST")
	write(":scheme", "https")
	write(":path", method)
	write(":authority", e.authority)
	write("content-type", "application/grpc")
	write("te", "trailers")
	if !deadline.IsZero() {
		left := max(time.Until(deadline), time.Millisecond)
		write("grpc-timeout", strconv.FormatInt(left.Milliseconds(), 10)+"m")
	}
	return block.Bytes()
}

// receive reads the response to the last call, and acknowledges pings and settings.
func (e *exchange) receive() (data []byte, trailers *http2.MetaHeadersFrame, err error) {
	for {
		frame, err := e.framer.ReadFrame()
		if err != nil {
			return nil, nil, err
		}
		switch f := frame.(type) {
		case *http2.DataFrame:
			e.unacked += f.Length
			data = append(data, f.Data()...)
			if len(data) > prefix+maxMessageSize {
				return nil, nil, fmt.Errorf("response exceeds %d bytes", maxMessageSize)
			}
			if f.StreamEnded() {
				return nil, nil, errors.New("response ended without a gRPC status")
			}
		case *http2.MetaHeadersFrame:
			if f.StreamEnded() {
				return data, f, nil
			}
		case *http2.RSTStreamFrame:
			return nil, nil, fmt.Errorf("stream reset by the server: %s", f.ErrCode)
		case *http2.GoAwayFrame:
			return nil, nil, errors.New("server sent GOAWAY")
		case *http2.PingFrame:
			if !f.IsAck() {
				err = e.framer.WritePing(true, f.Data)
			}
		case *http2.SettingsFrame:
			if !f.IsAck() {
				err = e.framer.WriteSettingsAck()
			}
		}
		if err == nil && e.out.Len() > 0 {
			err = e.flush()
		}
		if err != nil {
			return nil, nil, err
		}
	}
}

// outcome returns the gRPC status in the trailers as an error.
func outcome(trailers *http2.MetaHeadersFrame) error {
	code, message := "", ""
	for _, f := range trailers.RegularFields() {
		switch f.Name {
		case "grpc-status":
			code = f.Value
		case "grpc-message":
			message = f.Value
			if plain, err := url.PathUnescape(message); err == nil {
				message = plain
			}
		}
	}
	number, err := strconv.ParseUint(code, 10, 32)
	if err != nil {
		return status.Errorf(codes.Unknown, "unexpected response with HTTP status %q and gRPC status %q", trailers.PseudoValue("status"), code)
	}
	return status.Error(codes.Code(number), message)
}

// content extracts the message from a response body.
func content(data []byte) ([]byte, error) {
	if len(data) < prefix || data[0] != 0 || uint64(binary.BigEndian.Uint32(data[1:])) != uint64(len(data)-prefix) {
		return nil, status.Errorf(codes.Internal, "response of %d bytes is not a single uncompressed message", len(data))
	}
	return data[prefix:], nil
}
