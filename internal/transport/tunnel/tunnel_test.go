package tunnel

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/test/bufconn"

	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/internal/testing/randtest"
	"github.com/musterhq/muster/internal/transport/serve"
)

var controllerManager = pki.Identity{User: pki.UserControllerManager}

// world is a server, and a node behind NAT whose agent echoes.
type world struct {
	t       *testing.T
	ca      *pki.CA
	hub     *Hub
	callers serve.Callers
	watcher *Watcher
	// public is the node's public address. Connections from a previous address lose all data.
	public   atomic.Pointer[netip.Addr]
	observed atomic.Pointer[Observation]
	// delay holds back what the node reads.
	delay    atomic.Int64
	connects atomic.Int64
	failures atomic.Int64 // of the watcher
	revoked  atomic.Bool
	group    sync.WaitGroup
}

func inWorld(t *testing.T, test func(*world)) {
	randtest.Bubble(t, func(t *testing.T) {
		ca, err := pki.NewCA("test")
		if err != nil {
			t.Fatal(err)
		}
		w := &world{t: t, ca: ca}
		w.move("203.0.113.1")
		w.hub = NewHub(func(_ context.Context, c *x509.Certificate) error {
			if w.revoked.Load() && pki.IdentityOf(c).NodeName() != "" {
				return errors.New("revoked")
			}
			return nil
		})
		w.watcher = &Watcher{TLS: w.tls(controllerManager), Dial: w.dial, Servers: oneServer, Changed: func(string) {}, Failed: func(string, error) { w.failures.Add(1) }}
		w.group.Go(func() { w.watcher.Run(t.Context()) })
		t.Cleanup(func() {
			w.hub.Close()
			w.group.Wait()
		})
		test(w)
	})
}

func oneServer(context.Context) []string { return []string{"server"} }

func (w *world) pair(id pki.Identity) *pki.KeyPair {
	pair, err := w.ca.IssuePair(id, nil, 24*time.Hour)
	if err != nil {
		w.t.Error(err)
	}
	return pair
}

func (w *world) tls(id pki.Identity) *tls.Config { return w.pair(id).PeerTLS(pki.IsServer) }

func (w *world) move(to string) {
	ip := netip.MustParseAddr(to)
	w.public.Store(&ip)
}

func pipe() (near, far net.Conn) {
	lis := bufconn.Listen(64 << 10)
	accepted := make(chan net.Conn)
	go func() {
		conn, _ := lis.Accept()
		accepted <- conn
	}()
	near, _ = lis.Dial()
	return near, <-accepted
}

func (w *world) accept(conn net.Conn) {
	own := credentials.NewTLS(w.pair(pki.ServerIdentity("s")).ServerTLS(tls.VerifyClientCertIfGiven, "h2", ALPN))
	w.group.Go(func() { _, _, _ = w.hub.Credentials(w.callers.Credentials(own)).ServerHandshake(conn) })
}

func (w *world) dial(context.Context, string) (net.Conn, error) {
	near, far := pipe()
	w.accept(far)
	return near, nil
}

// natConn is either end of a connection through the NAT.
type natConn struct {
	net.Conn
	world  *world
	public *netip.Addr
	slow   bool
}

func (c natConn) LocalAddr() net.Addr  { return &net.TCPAddr{IP: net.IPv4(192, 168, 1, 2)} }
func (c natConn) RemoteAddr() net.Addr { return &net.TCPAddr{IP: c.public.AsSlice()} }

func (c natConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if c.slow {
		time.Sleep(time.Duration(c.world.delay.Load()))
	}
	return n, err
}

func (c natConn) Write(b []byte) (int, error) {
	if c.world.public.Load() != c.public || c.public.IsUnspecified() {
		return len(b), nil
	}
	return c.Conn.Write(b)
}

func (w *world) dialFromNode(_ context.Context, address string) (net.Conn, error) {
	near, far := pipe()
	if address == "agent" {
		w.group.Go(func() {
			_, _ = io.Copy(far, far)
			far.Close()
		})
		return near, nil
	}
	w.connects.Add(1)
	public := w.public.Load()
	w.accept(natConn{Conn: far, world: w, public: public})
	return natConn{Conn: near, world: w, public: public, slow: true}, nil
}

func (w *world) startNode(status Status) (stop func()) {
	ctx, stop := context.WithCancel(w.t.Context())
	c := &Client{
		TLS: w.tls(pki.NodeIdentity("n")), Dial: w.dialFromNode, Servers: oneServer, Agent: "agent",
		Status: func() Status { return status }, Observed: func(o Observation) { w.observed.Store(&o) },
	}
	w.group.Go(func() { c.Run(ctx) })
	w.expect(3*time.Second, Connected)
	return stop
}

func (w *world) expect(after time.Duration, want Phase) {
	w.t.Helper()
	synctest.Sleep(after)
	if got := w.watcher.State("n").Phase; got != want {
		w.t.Fatalf("phase is %q, want %q", got, want)
	}
}

func (w *world) dialAs(id pki.Identity) (net.Conn, error) {
	conn, err := (&Dialer{TLS: w.tls(id), Direct: w.dial, Servers: oneServer}).Dial(w.t.Context(), "n.tunnel.invalid:10250")
	if err == nil {
		w.t.Cleanup(func() { conn.Close() })
	}
	return conn, err
}

func (w *world) echo() net.Conn {
	w.t.Helper()
	conn, err := w.dialAs(controllerManager)
	if err != nil {
		w.t.Fatal(err)
	}
	sent := bytes.Repeat([]byte("muster"), 5000)
	got := make([]byte, len(sent))
	_, _ = conn.Write(sent)
	if _, err := io.ReadFull(conn, got); err != nil || !bytes.Equal(got, sent) {
		w.t.Fatalf("echo differs: %v", err)
	}
	return conn
}

func TestStoppedAgentIsRefusedAndForgotten(t *testing.T) {
	inWorld(t, func(w *world) {
		stop := w.startNode(Status{Reason: "Why", Message: strings.Repeat("\x00", 1<<20)})
		if s := w.watcher.State("n").Status; s.Reason != "Why" || len(s.Message) != maxMessage {
			w.t.Errorf("reason %q, message of %d bytes", s.Reason, len(s.Message))
		}
		w.echo()
		stop()
		w.expect(time.Second, Closed)
		if _, err := w.dialAs(controllerManager); !errors.Is(err, syscall.ECONNREFUSED) {
			w.t.Errorf("dial: %v", err)
		}
		w.expect(retention, Absent)
	})
}

func TestLostMachineIsSilent(t *testing.T) {
	inWorld(t, func(w *world) {
		w.startNode(Status{})
		w.move("0.0.0.0")
		w.expect(3*time.Second, Silent)
		w.expect(2*abandonTimeout, Silent)
		if _, err := w.dialAs(controllerManager); err == nil || errors.Is(err, syscall.ECONNREFUSED) {
			w.t.Errorf("dial: %v", err)
		}
	})
}

func TestAddressChange(t *testing.T) {
	inWorld(t, func(w *world) {
		w.startNode(Status{})
		old := w.echo()
		w.move("203.0.113.2")
		for range 50 {
			w.expect(50*time.Millisecond, Connected)
		}
		if o := w.observed.Load(); o.Address != *w.public.Load() || !o.Translated {
			w.t.Errorf("observed %+v", o)
		}
		if _, err := old.Read(make([]byte, 1)); err == nil {
			w.t.Error("a connection from the previous address is still open")
		}
		w.echo()
	})
}

func TestSlowLinkAndSlowReaderKeepTheTunnel(t *testing.T) {
	inWorld(t, func(w *world) {
		w.delay.Store(int64(300 * time.Millisecond))
		w.startNode(Status{})
		unread := w.echo()
		w.group.Go(func() { _, _ = unread.Write(make([]byte, 4<<20)) })
		before := w.connects.Load()
		for range 10 {
			w.delay.Store(int64(3500 * time.Millisecond)) // a segment that is lost three times
			w.expect(time.Second, Connected)
			w.delay.Store(int64(300 * time.Millisecond))
			for range 20 {
				w.expect(500*time.Millisecond, Connected)
			}
		}
		if n := w.connects.Load() - before; n != 0 {
			w.t.Errorf("%d reconnections", n)
		}
		w.delay.Store(0)
		w.echo()
	})
}

func TestRevocation(t *testing.T) {
	inWorld(t, func(w *world) {
		w.startNode(Status{})
		conn := w.echo()
		w.revoked.Store(true)
		w.callers.Dismiss(func(c *x509.Certificate) bool { return pki.IdentityOf(c).NodeName() != "" })
		w.expect(10*time.Second, Closed)
		if _, err := conn.Read(make([]byte, 1)); err == nil {
			w.t.Error("a connection to the revoked node is still open")
		}
		if err := w.observed.Load().Err; err == nil || !strings.Contains(err.Error(), "revoked") {
			w.t.Errorf("the node sees %v", err)
		}
	})
}

func TestAuthorization(t *testing.T) {
	inWorld(t, func(w *world) {
		w.startNode(Status{})
		other, user := pki.NodeIdentity("other"), pki.Identity{User: "alice"}
		w.hub.mu.Lock()
		w.hub.pending[99] = &pending{node: "n"}
		w.hub.mu.Unlock()
		for _, denied := range []struct {
			caller  pki.Identity
			request frame
		}{
			{user, frame{Op: opDial, Node: "n"}}, {user, frame{Op: opWatch}}, {user, frame{Op: opOpen}}, {user, frame{Op: opAccept, ID: 99}},
			{other, frame{Op: opWatch}}, {other, frame{Op: opAccept, ID: 99}}, {other, frame{Op: "unknown"}},
			{other, frame{Op: opDial, Node: strings.Repeat("n", maxFrameSize)}}, {controllerManager, frame{Op: opOpen, Node: "n"}},
		} {
			if _, err := call(w.t.Context(), w.dial, w.tls(denied.caller), "server", denied.request); err == nil {
				w.t.Errorf("%s may %s", denied.caller.User, denied.request.Op)
			}
		}
		anonymous := w.tls(other)
		anonymous.GetClientCertificate = nil
		if _, err := call(w.t.Context(), w.dial, anonymous, "server", frame{Op: opObserve}); err == nil {
			w.t.Error("a caller without a certificate was admitted")
		}
		w.hub.count("other", maxNodeConnections-1)
		if _, err := w.dialAs(other); err != nil {
			w.t.Error(err)
		}
		if _, err := w.dialAs(other); err == nil {
			w.t.Error("a node exceeded its connection limit")
		}
	})
}

func TestStoppingServerReportsNoFailure(t *testing.T) {
	inWorld(t, func(w *world) {
		w.startNode(Status{})
		if !w.watcher.Watching() {
			w.t.Error("the server is not being watched")
		}
		w.hub.Close()
		w.expect(0, Absent)
		w.expect(3*time.Second, Absent)
		if w.watcher.Watching() || w.failures.Load() != 1 {
			w.t.Errorf("watching: %t, after %d reported failures", w.watcher.Watching(), w.failures.Load())
		}
	})
}
