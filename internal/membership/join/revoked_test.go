package join_test

import (
	"errors"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/musterhq/muster/internal/membership/join"
)

func TestRevokedCrossesGRPC(t *testing.T) {
	const released = "the node's certificate was revoked, or another machine has joined under its name"
	if !join.Revoked(status.Error(codes.Unauthenticated, released)) {
		t.Error("the text of ErrRevoked has changed, but members recognize the error by that text")
	}
	if join.Revoked(nil) || join.Revoked(errors.New("connection refused")) {
		t.Error("another result counts as a revocation")
	}
}
