// Package grpccall holds the timeouts and the error wording that client commands share for their gRPC calls.
package grpccall

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/musterhq/muster/internal/process/wait"
)

const (
	// Timeout is how long a command waits for a response.
	Timeout = 15 * time.Second
	// NoticeAfter is how long a command waits before it reports what it is waiting for.
	NoticeAfter = 2 * time.Second
)

// ErrNoResponse means that no server responded within Timeout.
var ErrNoResponse = fmt.Errorf("no server responded within %v: check that the cluster is running (`muster member list`) and reachable from this machine", Timeout)

// Retry repeats a call that is safe to repeat, up to ten times, while it fails with Unavailable. That happens when
// the leader changes, and when the client leaves a server that is starting or has failed.
func Retry(ctx context.Context, call func() error) error {
	for retries := 10; ; retries-- {
		err := call()
		if status.Code(err) != codes.Unavailable || retries == 0 {
			return err
		}
		if !wait.Sleep(ctx, 200*time.Millisecond) {
			return err
		}
	}
}

// dialError matches gRPC's message for a failed connection.
var dialError = regexp.MustCompile(`(?:rpc error: code = \w+ desc = )?(?:latest balancer error: )?connection error: desc = "transport: Error while dialing: ([^"]*)"`)

// Simplify replaces gRPC's verbose connection errors in a message with a short form.
func Simplify(message string) string {
	if strings.Contains(message, " does not respond: ") { // The failed connection was to a node or to a local component.
		return dialError.ReplaceAllString(message, "$1")
	}
	return dialError.ReplaceAllString(message, "no server is reachable: $1")
}

// Wrap prefixes err with the operation, and strips gRPC's decoration from the server's message.
func Wrap(operation string, err error) error {
	s, ok := status.FromError(err)
	if !ok {
		return fmt.Errorf("%s: %w", operation, err)
	}
	if s.Code() == codes.Unavailable && strings.HasPrefix(s.Message(), "error reading from server: ") {
		return fmt.Errorf("%s: the server closed the connection: check the servers with `muster member list`", operation)
	}
	if s.Code() == codes.Unimplemented {
		return fmt.Errorf("%s: the server or node runs a version of Muster without this operation: upgrade it first (%s)", operation, s.Message())
	}
	return fmt.Errorf("%s: %s", operation, s.Message())
}
