package grpccall

import (
	"errors"
	"testing"
	"testing/synctest"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// What gRPC says of a server that is not there is for those who know gRPC.
func TestWrap(t *testing.T) {
	const refused = `connection error: desc = "transport: Error while dialing: dial tcp 10.0.0.1:6442: connect: connection refused"`
	for want, err := range map[string]error{
		"list members: no server is reachable: dial tcp 10.0.0.1:6442: connect: connection refused": status.Error(codes.Unavailable, refused),
		"list members: no leader": status.Error(codes.Unavailable, "no leader"),
		"list members: the server or node runs a version of Muster without this operation: upgrade it first (unknown method)": status.Error(
			codes.Unimplemented, "unknown method"),
		"list members: broken": errors.New("broken"),
		"list members: the server closed the connection: check the servers with `muster member list`": status.Error(codes.Unavailable,
			"error reading from server: read tcp 10.0.0.9:1->10.0.0.1:6442: use of closed network connection"),
	} {
		if got := Simplify(Wrap("list members", err).Error()); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
	raw := "list kinds: " + status.Error(codes.Canceled, "latest balancer error: "+refused).Error()
	if got, want := Simplify(raw), "list kinds: no server is reachable: dial tcp 10.0.0.1:6442: connect: connection refused"; got != want {
		t.Errorf("%q, want %q", got, want)
	}
}

func TestRetry(t *testing.T) {
	for _, c := range []struct {
		failures, calls int
		failure, want   codes.Code
	}{
		{2, 3, codes.Unavailable, codes.OK},
		{99, 11, codes.Unavailable, codes.Unavailable},
		{2, 1, codes.PermissionDenied, codes.PermissionDenied},
	} {
		synctest.Test(t, func(t *testing.T) {
			calls := 0
			err := Retry(t.Context(), func() error {
				calls++
				if calls > c.failures {
					return nil
				}
				return status.Error(c.failure, "failed")
			})
			if calls != c.calls || status.Code(err) != c.want {
				t.Errorf("%+v: %d calls, error %v", c, calls, err)
			}
		})
	}
}

func TestAnUnreachableNodeIsNotBlamedOnTheServers(t *testing.T) {
	raw := `node c does not respond: connection error: desc = "transport: Error while dialing: dial tcp 10.0.0.3:10250: i/o timeout"`
	if got, want := Simplify(raw), "node c does not respond: dial tcp 10.0.0.3:10250: i/o timeout"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
