package health

import (
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/grpccall"
)

// muster health prints each detail through grpccall.Simplify, which recognizes this message by its wording.
func TestStoppedComponentIsNotBlamedOnTheServers(t *testing.T) {
	const cause = "dial tcp 127.0.0.1:10250: connect: connection refused"
	err := status.Error(codes.Unavailable, `connection error: desc = "transport: Error while dialing: `+cause+`"`)
	got := grpccall.Simplify(errorText("127.0.0.1:10250", err))
	if want := "the component on this machine does not respond: " + cause; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
