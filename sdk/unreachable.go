package sdk

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"github.com/musterhq/muster/sdk/exchange"
)

// ErrUnreachable is wrapped by the error of a call that timed out while the client had no connection to any server.
// The error's text has the servers' addresses and the cause.
var ErrUnreachable = errors.New("no server is reachable")

// unreachableError explains a timeout, and keeps its gRPC status.
type unreachableError struct {
	servers []string
	cause   string
	timeout error
	unsent  bool // the call is known not to have reached a server
}

func (e *unreachableError) Error() string {
	const advice = "check that the cluster is running, and that the addresses and certificates belong to it"
	return fmt.Sprintf("%v at %s: %s; %s", ErrUnreachable, strings.Join(e.servers, " or "), e.cause, advice)
}

func (e *unreachableError) Unwrap() []error            { return []error{ErrUnreachable, e.timeout} }
func (e *unreachableError) GRPCStatus() *status.Status { return status.Convert(e.timeout) }

func isUnsent(err error) bool {
	unreachable, ok := errors.AsType[*unreachableError](err)
	return ok && unreachable.unsent
}

// reachability reports a cluster that the client cannot connect to.
type reachability struct {
	conn    *grpc.ClientConn
	links   *links
	timeout time.Duration // Config.FirstConnectTimeout
	reached chan struct{} // closed when the client has connected once, or is closed
}

func (r *reachability) run(ctx context.Context) {
	defer close(r.reached)
	for {
		state := r.conn.GetState()
		if state == connectivity.Ready || !r.conn.WaitForStateChange(ctx, state) {
			return
		}
	}
}

// awaitFirst applies Config.FirstConnectTimeout before a call. The call itself reports the end of ctx.
func (r *reachability) awaitFirst(ctx context.Context) error {
	select {
	case <-r.reached:
		return nil
	default:
	}
	_, hasDeadline := ctx.Deadline()
	if hasDeadline || r.timeout < 0 {
		return nil
	}
	r.conn.Connect()
	select {
	case <-r.reached:
	case <-ctx.Done():
	case <-time.After(r.timeout):
		err := r.describe(exchange.ErrExpired)
		err.unsent = true
		return err
	}
	return nil
}

// explain adds the cause to a timeout if the client has no connection. It returns other errors unchanged.
func (r *reachability) explain(err error) error {
	if err == nil {
		return nil
	}
	timedOut := errors.Is(err, context.DeadlineExceeded) || status.Code(err) == codes.DeadlineExceeded
	state := r.conn.GetState()
	if timedOut && (state == connectivity.Connecting || state == connectivity.TransientFailure) {
		return r.describe(err)
	}
	return err
}

func (r *reachability) describe(timeout error) *unreachableError {
	servers := r.links.alternatives("")
	slices.Sort(servers)
	return &unreachableError{servers: servers, cause: r.lastFailure(), timeout: timeout}
}

// connectionError matches gRPC's decoration of a failed dial or handshake.
var connectionError = regexp.MustCompile(`^.*connection error: desc = "(?:transport: )?(?:Error while dialing: |error reading server preface: )?(.*)"$`)

// lastFailure returns why the last connection failed. gRPC reveals that only to a call, which fails immediately.
func (r *reachability) lastFailure() string {
	const silence = "no response"
	if r.conn.GetState() != connectivity.TransientFailure {
		return silence
	}
	ctx, cancel := context.WithTimeout(context.Background(), 100*time.Millisecond)
	defer cancel()
	_, err := healthv1.NewHealthClient(r.conn).Check(ctx, &healthv1.HealthCheckRequest{}, grpc.WaitForReady(false))
	cause := connectionError.ReplaceAllString(status.Convert(err).Message(), "$1")
	if status.Code(err) != codes.Unavailable || strings.HasSuffix(cause, context.DeadlineExceeded.Error()) {
		return silence
	}
	return strings.ReplaceAll(cause, `\"`, `"`)
}
