package leanrpc

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net/url"
	"strconv"

	"golang.org/x/net/http2"
	statuspb "google.golang.org/genproto/googleapis/rpc/status"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"
)

// prefix is the size of gRPC's message header: a compression flag and the length.
const prefix = 5

// stream is one call. It implements grpc.ClientStream, without the response's metadata.
type stream struct {
	conn   *Conn
	ctx    context.Context
	method string

	id      uint32
	data    []byte // received, but not decoded
	outcome error  // the status in the trailers
}

func (s *stream) Context() context.Context   { return s.ctx }
func (*stream) Header() (metadata.MD, error) { return nil, errors.ErrUnsupported }
func (*stream) Trailer() metadata.MD         { return nil }
func (*stream) CloseSend() error             { return nil }

func (s *stream) SendMsg(request any) error {
	body, err := s.encode(request)
	if err != nil {
		return err
	}
	return s.conn.use(s.ctx, func(e *exchange) error { return s.send(e, body) })
}

func (s *stream) RecvMsg(response any) error {
	if s.id != s.conn.stream {
		return status.Errorf(codes.Canceled, "call %s: another call has begun", s.method)
	}
	err := s.conn.use(s.ctx, func(e *exchange) (err error) {
		for err == nil && s.conn.open && len(s.data) < s.messageSize() {
			err = s.receive(e)
		}
		return err
	})
	switch {
	case err != nil:
		return err
	case len(s.data) >= s.messageSize():
		return s.decode(response)
	case len(s.data) > 0:
		return status.Errorf(codes.Internal, "call %s: the response is truncated", s.method)
	}
	return cmp.Or(s.outcome, io.EOF)
}

func (s *stream) encode(request any) ([]byte, error) {
	message, ok := request.(proto.Message)
	if !ok {
		return nil, status.Errorf(codes.Unimplemented, "call %s: only protobuf messages are supported", s.method)
	}
	body, err := proto.MarshalOptions{}.MarshalAppend(make([]byte, prefix), message)
	if err != nil {
		return nil, fmt.Errorf("call %s: %w", s.method, err)
	}
	size := len(body) - prefix
	if size > s.conn.maxRequest {
		return nil, status.Errorf(codes.ResourceExhausted, "request of %d bytes exceeds the limit of %d", size, s.conn.maxRequest)
	}
	binary.BigEndian.PutUint32(body[1:], uint32(size))
	return body, nil
}

// messageSize returns how many bytes the next message needs at least.
func (s *stream) messageSize() int {
	if len(s.data) < prefix {
		return prefix
	}
	return prefix + int(min(binary.BigEndian.Uint32(s.data[1:]), window))
}

// decode consumes the next message, which must be complete.
func (s *stream) decode(response any) error {
	message, ok := response.(proto.Message)
	if !ok || s.data[0] != 0 {
		return status.Errorf(codes.Internal, "call %s: only uncompressed protobuf messages are supported", s.method)
	}
	size := s.messageSize()
	content := s.data[prefix:size]
	s.data = s.data[size:]
	return proto.Unmarshal(content, message)
}

func (s *stream) send(e *exchange, body []byte) error {
	err := e.request(s.ctx, s.method, body)
	s.id = s.conn.stream
	return err
}

// receive reads one frame.
func (s *stream) receive(e *exchange) error {
	frame, err := e.next()
	if err != nil || frame.Header().StreamID != s.id {
		return err
	}
	switch f := frame.(type) {
	case *http2.DataFrame:
		s.data = append(s.data, f.Data()...)
		if limit := prefix + s.conn.maxResponse; s.messageSize() > limit || len(s.data) > limit+frameSize {
			return fmt.Errorf("response exceeds %d bytes", s.conn.maxResponse)
		}
		if f.StreamEnded() {
			return errors.New("response ended without a gRPC status")
		}
	case *http2.MetaHeadersFrame:
		if f.StreamEnded() {
			s.conn.open = false
			s.outcome = outcome(f)
		}
	case *http2.RSTStreamFrame:
		return fmt.Errorf("stream reset by the server: %s", f.ErrCode)
	}
	return nil
}

// outcome returns the gRPC status in the trailers as an error.
func outcome(trailers *http2.MetaHeadersFrame) error {
	var code, message, details string
	for _, f := range trailers.RegularFields() {
		switch f.Name {
		case "grpc-status":
			code = f.Value
		case "grpc-status-details-bin":
			details = f.Value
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
	if codes.Code(number) == codes.OK {
		return nil
	}
	result := status.New(codes.Code(number), message).Proto()
	result.Details = decodeDetails(details)
	return status.ErrorProto(result)
}

// decodeDetails returns the details of an encoded status, or nil if it is malformed.
func decodeDetails(text string) []*anypb.Any {
	var decoded statuspb.Status
	data, err := base64.RawStdEncoding.DecodeString(text)
	if err != nil || proto.Unmarshal(data, &decoded) != nil {
		return nil
	}
	return decoded.GetDetails()
}
