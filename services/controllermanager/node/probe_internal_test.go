package node

import (
	"context"
	"crypto/tls"
	"io"
	"log/slog"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/internal/testing/randtest"
	"github.com/musterhq/muster/internal/transport/tunnel"
)

// TestConcurrentHandshakes connects with 300 nodes at the same time, while a handshake takes 5 ms of the
// only processor: all succeed, because none begins when there is no time for it.
func TestConcurrentHandshakes(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		ca, err := pki.NewCA("test")
		if err != nil {
			t.Fatal(err)
		}
		pair, err := ca.IssuePair(pki.NodeIdentity("n"), nil, time.Hour)
		if err != nil {
			t.Fatal(err)
		}
		config := pair.PeerTLS(pki.IsAnyNode, "h2")
		server, processor := config.Clone(), make(chan struct{}, 1)
		server.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) {
			processor <- struct{}{}
			time.Sleep(5 * time.Millisecond)
			<-processor
			return nil, nil
		}
		prober := NewProber(config, func(context.Context, string) (net.Conn, error) {
			near, far := net.Pipe()
			go func() { _ = tls.Server(far, server).Handshake() }()
			return near, nil
		})
		const nodes = 300
		errs := make(chan error)
		for range nodes {
			go func() {
				l := prober.agentConn("n")
				err := l.connect(t.Context(), probeTimeout)
				if err == nil {
					err = l.raw.(*tls.Conn).NetConn().Close()
				}
				errs <- err
			}()
		}
		for range nodes {
			if err := <-errs; err != nil {
				t.Fatal(err)
			}
		}
	})
}

func TestReconnectionsWaitButFailedMachinesDoNot(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		prober := NewProber(&tls.Config{}, func(_ context.Context, address string) (net.Conn, error) {
			if address == "failed" {
				return nil, net.ErrClosed
			}
			near, far := net.Pipe()
			return near, far.Close()
		})
		start := time.Now()
		var probes sync.WaitGroup
		for range 3 * handshakeRate {
			probes.Go(func() {
				_ = prober.agentConn("n").connectInTurn(t.Context(), probeTimeout, func() bool { return false })
			})
		}
		synctest.Wait()
		hints, late := make(chan struct{}, 1), prober.agentConn("n")
		hints <- struct{}{}
		late.hints = hints
		_ = late.connectInTurn(t.Context(), probeTimeout, func() bool { return len(hints) == 0 })
		if time.Since(start) != 0 {
			t.Errorf("a node that gossip reported meanwhile waited for %s", time.Since(start))
		}
		if r := prober.agentConn("n").probe(t.Context(), "failed", func() bool { return true }, func() {}); r.Outcome != NoResponse || time.Since(start) != 0 {
			t.Errorf("the failed machine: %+v after %s", r, time.Since(start))
		}
		probes.Wait()
		if time.Since(start).Round(time.Millisecond) != 2*time.Second {
			t.Errorf("the handshakes took %s, want 2s", time.Since(start))
		}
	})
}

func TestLargeClusterWaitsLongerUnlessGossipReports(t *testing.T) {
	for _, test := range []struct {
		nodes          int
		reported, want time.Duration
	}{{400, time.Hour, probeTimeout}, {2000, time.Hour, 2 * time.Second}, {2000, time.Second, time.Second}, {2000, 0, probeTimeout}} {
		randtest.Bubble(t, func(t *testing.T) {
			l := NewProber(nil, func(context.Context, string) (net.Conn, error) { return nil, net.ErrClosed }).agentConn("n")
			silent, _ := net.Pipe()
			l.nodes, l.address = test.nodes, "n:10250"
			if err := l.secure(t.Context(), silent); err != nil {
				t.Fatal(err)
			}
			start := time.Now()
			r := l.probe(t.Context(), l.address, func() bool { return time.Since(start) >= test.reported }, func() {})
			if took := time.Since(start); r.Outcome != NoResponse || took != test.want {
				t.Errorf("%+v: %+v after %s", test, r, took)
			}
		})
	}
}

func TestGossipEndsTheFirstProbe(t *testing.T) {
	for reported, want := range map[time.Duration]time.Duration{
		0: 2 * probeTimeout, time.Second: time.Second, time.Hour: probeTimeout + patientTimeout,
	} {
		randtest.Bubble(t, func(t *testing.T) {
			prober := NewProber(nil, func(ctx context.Context, _ string) (net.Conn, error) {
				<-ctx.Done()
				return nil, ctx.Err()
			})
			start := time.Now()
			r := prober.agentConn("n").probe(t.Context(), "n:10250", func() bool { return time.Since(start) >= reported }, func() {})
			if took := time.Since(start); r.Outcome != NoResponse || took != want {
				t.Errorf("gossip reports after %s: %+v after %s, want no response after %s", reported, r, took, want)
			}
		})
	}
}

func TestTunnelledNodeDoesNotFailWhileNoServerIsWatched(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		m := (&Monitor{log: slog.Default()}).WithTunnels(&tunnel.Dialer{})
		var outage tunnelOutage
		for range 3 {
			if r, certain := m.checkTunnel(t.Context(), &corev1.Node{}, &target{}, &outage); certain {
				t.Fatalf("the node's state is %+v", r)
			}
			time.Sleep(reconnectGrace)
		}
	})
}

func TestSlowResponseAfterAHandshakeIsNotAFailedMachine(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		ca, err := pki.NewCA("test")
		if err != nil {
			t.Fatal(err)
		}
		pair, err := ca.IssuePair(pki.NodeIdentity("n"), nil, time.Hour)
		if err != nil {
			t.Fatal(err)
		}
		config := pair.PeerTLS(pki.IsAnyNode, "h2")
		prober := NewProber(config, func(context.Context, string) (net.Conn, error) {
			near, far := net.Pipe()
			go func() { _, _ = io.Copy(io.Discard, tls.Server(far, config)) }()
			return near, nil
		})
		if r := prober.agentConn("n").probe(t.Context(), "n:10250", func() bool { return false }, func() {}); r.Outcome != NoResponse || !r.accepted {
			t.Errorf("the report is %+v", r)
		}
	})
}
