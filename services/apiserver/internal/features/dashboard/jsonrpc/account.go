package jsonrpc

import (
	"context"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/musterhq/muster/internal/process/account"
)

// copiesPerByte is for a message, which is in memory as JSON and decoded.
const copiesPerByte = 3

// lengthKey has the length of the request's body in a call's context.
type lengthKey struct{}

// withLength records the length of a body, which is negative if it is unknown.
func withLength(ctx context.Context, length int64) context.Context {
	if length < 0 || length > maxRequest {
		length = maxRequest
	}
	return context.WithValue(ctx, lengthKey{}, int(length))
}

// charge is an interceptor that charges a call's request and its unread responses to the caller's account.
func (h *Handler) charge(service any, s grpc.ServerStream, _ *grpc.StreamServerInfo, handler grpc.StreamHandler) error {
	accounts := h.config.Accounts
	if accounts == nil {
		return handler(service, s)
	}
	length, _ := s.Context().Value(lengthKey{}).(int)
	if bytes := length * copiesPerByte; account.Counts(account.Buffers, bytes) {
		request, err := accounts.Try(s.Context(), account.Buffers, bytes)
		if err != nil {
			return err
		}
		defer request.Release()
	}
	return handler(service, chargedStream{s, accounts})
}

// chargedStream charges each message until the client has read it.
type chargedStream struct {
	grpc.ServerStream
	accounts *account.Accounts
}

// SendMsg implements grpc.ServerStream.
func (s chargedStream) SendMsg(message any) error {
	if bytes := proto.Size(message.(proto.Message)) * copiesPerByte; account.Counts(account.Buffers, bytes) {
		response := s.accounts.Overdraw(s.Context(), account.Buffers, bytes)
		defer response.Release()
	}
	return s.ServerStream.SendMsg(message)
}
