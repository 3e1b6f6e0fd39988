package agentclient_test

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"

	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/internal/security/pki"
	serving "github.com/musterhq/muster/internal/transport/serve"
	agentv1 "github.com/musterhq/muster/proto/muster/agent/v1"
	"github.com/musterhq/muster/services/apiserver/internal/agentclient"
)

func (node) Usage(context.Context, *agentv1.UsageRequest) (*agentv1.UsageResponse, error) {
	return &agentv1.UsageResponse{}, nil
}

// wire is a connection that can lose everything that the client sends.
type wire struct {
	net.Conn
	lost, closed atomic.Bool
}

func (w *wire) Write(p []byte) (int, error) {
	if w.lost.Load() {
		return len(p), nil
	}
	return w.Conn.Write(p)
}

func (w *wire) Close() error {
	w.closed.Store(true)
	return w.Conn.Close()
}

// rig is a server's client and the agent of node n1, in memory.
type rig struct {
	t                     *testing.T
	ca                    *pki.CA
	keys                  *pki.KeyPair
	client                *agentclient.Client
	listener              *bufconn.Listener
	address               string
	wires                 []*wire
	stopAgent, stopClient func()
}

func newRig(t *testing.T) *rig {
	r := &rig{t: t, address: "n1:10250"}
	var err error
	r.ca, err = pki.NewCA("test")
	r.check(err)
	r.keys = pair(t, r.ca, pki.ServerIdentity("s1"))
	r.client = agentclient.New(r.keys, func(ctx context.Context, _ string) (net.Conn, error) {
		conn, err := r.listener.DialContext(ctx)
		w := &wire{Conn: conn}
		r.wires = append(r.wires, w)
		return w, err
	})
	r.stopClient = r.run(r.client.Run)
	r.startAgent()
	return r
}

func (r *rig) check(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *rig) run(f func(context.Context) error) (stop func()) {
	ctx, cancel := context.WithCancel(r.t.Context())
	done := make(chan error, 1)
	go func() { done <- f(ctx) }()
	synctest.Wait()
	stop = sync.OnceFunc(func() {
		cancel()
		r.check(<-done)
	})
	r.t.Cleanup(stop)
	return stop
}

// startAgent replaces the agent.
func (r *rig) startAgent() {
	if r.stopAgent != nil {
		r.stopAgent()
	}
	r.listener = bufconn.Listen(1 << 16)
	keys := pair(r.t, r.ca, pki.NodeIdentity("n1"))
	both := serving.NewBoth(slog.New(slog.DiscardHandler), r.listener, keys, access.NewGuard(access.UserFromPeer), http.NotFoundHandler())
	agentv1.RegisterAgentServiceServer(both.Lasting(), node{})
	r.stopAgent = r.run(both.Run)
}

// poll makes five calls without a pause, and then five in five minutes.
func (r *rig) poll() {
	for i := range 10 {
		time.Sleep(time.Duration(i/5) * time.Minute)
		_, err := r.client.Usage(r.t.Context(), "n1", r.address)
		r.check(err)
	}
}

func TestPeriodicCallsShareAConnection(t *testing.T) {
	for name, tc := range map[string]struct {
		event       func(*rig)
		dials, open int
	}{
		"nothing":               {func(*rig) {}, 1, 1},
		"the agent restarts":    {func(r *rig) { r.startAgent() }, 2, 1},
		"a NAT gateway forgets": {func(r *rig) { r.wires[0].lost.Store(true) }, 2, 1},
		"the address changes":   {func(r *rig) { r.address = "other:10250" }, 2, 1},
		"a long pause":          {func(*rig) { time.Sleep(270 * time.Second) }, 2, 1},
		"the server stops":      {func(r *rig) { r.stopClient() }, 11, 0},
		"a CA rotation begins": {func(r *rig) {
			next, err := pki.NewCA("next")
			r.check(err)
			r.check(r.keys.Trust(r.keys.Trusted().With(pair(r.t, next, pki.ServerIdentity("s1")).Trusted())))
		}, 2, 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newRig(t)
				r.poll()
				tc.event(r)
				r.poll()
				open := 0
				for _, w := range r.wires {
					if !w.closed.Load() {
						open++
					}
				}
				if len(r.wires) != tc.dials || open != tc.open {
					t.Errorf("%d of %d connections are open, want %d of %d", open, len(r.wires), tc.open, tc.dials)
				}
			})
		})
	}
}

func TestKeptConnectionsAuthenticateBothSides(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.poll()
		if _, err := r.client.Usage(t.Context(), "n2", r.address); status.Code(err) != codes.Unavailable {
			t.Errorf("another node's agent: %v", err)
		}
		dial := func(ctx context.Context, _ string) (net.Conn, error) { return r.listener.DialContext(ctx) }
		other := agentclient.New(pair(t, r.ca, pki.NodeIdentity("n2")), dial)
		if _, err := other.Usage(t.Context(), "n1", r.address); status.Code(err) != codes.PermissionDenied {
			t.Errorf("a node as the caller: %v", err)
		}
	})
}
