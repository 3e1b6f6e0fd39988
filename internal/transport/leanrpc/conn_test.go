package leanrpc_test

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"

	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/internal/transport/leanrpc"
	"github.com/musterhq/muster/internal/transport/serve"
	agentv1 "github.com/musterhq/muster/proto/muster/agent/v1"
)

// agent says of a node whether it reaches it.
type agent struct {
	agentv1.UnimplementedAgentServiceServer
	answer func(ctx context.Context, node string) (*agentv1.PingResponse, error)
}

// Ping implements AgentService.
func (a agent) Ping(ctx context.Context, _ *agentv1.PingRequest) (*agentv1.PingResponse, error) {
	return a.answer(ctx, "")
}

// Reach implements AgentService.
func (a agent) Reach(ctx context.Context, r *agentv1.ReachRequest) (*agentv1.ReachResponse, error) {
	_, err := a.answer(ctx, r.GetNode())
	return &agentv1.ReachResponse{Reached: true}, err
}

// bed is the server of agents, as it is, and a connection with it.
type bed struct {
	agentv1.AgentServiceClient
	server *grpc.Server
}

// with runs a test in virtual time.
func with(t *testing.T, answer func(ctx context.Context, node string) (*agentv1.PingResponse, error), test func(t *testing.T, b bed)) {
	synctest.Test(t, func(t *testing.T) {
		var running sync.WaitGroup
		defer running.Wait()
		lis := bufconn.Listen(1 << 16)
		guard := access.NewGuard(func(context.Context) (access.User, error) { return access.User{Name: pki.UserControllerManager}, nil })
		server := serve.NewGRPCServer(slog.New(slog.DiscardHandler), insecure.NewCredentials(), guard, grpc.WaitForHandlers(true))
		agentv1.RegisterAgentServiceServer(server, agent{answer: answer})
		running.Go(func() { _ = server.Serve(lis) })
		defer server.Stop()
		conn, err := lis.DialContext(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = conn.Close() }()
		test(t, bed{agentv1.NewAgentServiceClient(leanrpc.New(conn, "agent:10250")), server})
	})
}

// ping has half a second.
func (b bed) ping(t *testing.T) (*agentv1.PingResponse, error) {
	ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
	defer cancel()
	return b.Ping(ctx, &agentv1.PingRequest{})
}

// Two hours of probes are more than the server may send before it is told to go on, and each is
// followed by a ping of its own, which nobody reads at the time.
func TestManyCalls(t *testing.T) {
	long := strings.Repeat("x", 500)
	with(t, func(ctx context.Context, _ string) (*agentv1.PingResponse, error) {
		if _, ok := ctx.Deadline(); !ok {
			return nil, errors.New("it does not know how long it has")
		}
		return &agentv1.PingResponse{Node: "n1", Message: long}, nil
	}, func(t *testing.T, b bed) {
		for i := range 700 {
			if got, err := b.ping(t); err != nil || got.GetNode() != "n1" || got.GetMessage() != long {
				t.Fatalf("call %d: %v, %v", i, got, err)
			}
			time.Sleep(12 * time.Second)
		}
	})
}

// An error that the server answers with, and a request that is too large, leave the connection as
// it is.
func TestStatusErrors(t *testing.T) {
	with(t, func(_ context.Context, node string) (*agentv1.PingResponse, error) {
		if node != "" {
			return nil, status.Errorf(codes.NotFound, "%d bytes: 100 %% ünknown", len(node))
		}
		return &agentv1.PingResponse{Node: "n1"}, nil
	}, func(t *testing.T, b bed) {
		for _, size := range []int{1, 20_000, 32_000} {
			_, err := b.Reach(t.Context(), &agentv1.ReachRequest{Node: strings.Repeat("n", size)})
			if s, _ := status.FromError(err); s.Code() != codes.NotFound || !strings.HasSuffix(s.Message(), "bytes: 100 % ünknown") {
				t.Errorf("%d bytes: %v", size, err)
			}
		}
		if _, err := b.Reach(t.Context(), &agentv1.ReachRequest{Node: strings.Repeat("n", 40_000)}); status.Code(err) != codes.ResourceExhausted {
			t.Errorf("a large request: %v", err)
		}
		if _, err := b.Exec(t.Context()); status.Code(err) != codes.Unimplemented {
			t.Errorf("a client stream: %v", err)
		}
		if _, err := b.ping(t); err != nil {
			t.Errorf("afterwards: %v", err)
		}
	})
}

// What the server does not answer ends the connection: a late answer is none to the next call.
func TestCallsWithoutResponse(t *testing.T) {
	for name, test := range map[string]struct {
		answer func(ctx context.Context) (*agentv1.PingResponse, error)
		call   func(t *testing.T, b bed) error
		want   error
	}{
		"no answer": {
			func(ctx context.Context) (*agentv1.PingResponse, error) {
				time.Sleep(time.Second)
				return &agentv1.PingResponse{}, nil
			},
			func(t *testing.T, b bed) error { _, err := b.ping(t); return err },
			context.DeadlineExceeded,
		},
		"nobody waits any more": {
			func(ctx context.Context) (*agentv1.PingResponse, error) { <-ctx.Done(); return nil, ctx.Err() },
			func(t *testing.T, b bed) error {
				ctx, cancel := context.WithCancel(t.Context())
				time.AfterFunc(time.Second, cancel)
				_, err := b.Ping(ctx, &agentv1.PingRequest{})
				return err
			},
			context.Canceled,
		},
		"a large answer": {
			func(context.Context) (*agentv1.PingResponse, error) {
				return &agentv1.PingResponse{Message: strings.Repeat("x", 1<<20)}, nil
			},
			func(t *testing.T, b bed) error { _, err := b.ping(t); return err },
			nil,
		},
		"the server ends": {
			func(context.Context) (*agentv1.PingResponse, error) { return &agentv1.PingResponse{}, nil },
			func(t *testing.T, b bed) error {
				if _, err := b.ping(t); err != nil {
					t.Error(err)
				}
				b.server.Stop()
				_, err := b.ping(t)
				return err
			},
			nil,
		},
	} {
		t.Run(name, func(t *testing.T) {
			with(t, func(ctx context.Context, _ string) (*agentv1.PingResponse, error) { return test.answer(ctx) }, func(t *testing.T, b bed) {
				err := test.call(t, b)
				if err == nil || (test.want != nil && !errors.Is(err, test.want)) {
					t.Errorf("%v, want %v", err, test.want)
				}
				if _, err := b.ping(t); err == nil {
					t.Error("the next call is answered")
				}
			})
		})
	}
}
