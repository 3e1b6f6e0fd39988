//go:build root

package sleep_test

import (
	"errors"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/musterhq/muster/agent/network/nettest"
	"github.com/musterhq/muster/agent/sleep"
)

func TestUsersKeepAPodAwake(t *testing.T) {
	eachFamily(t, func(t *testing.T, r *rig) {
		r.serve(r.podNS, ":8080")
		for from, to := range map[*nettest.Namespace]string{r.clientNS: r.viaService, r.nodeNS: r.podPort} {
			r.awaitIdle()
			r.must(r.open(from, user, to).Close())
			if r.idle() {
				t.Errorf("a connection from the %s between two checks was missed", from.Name)
			}
			r.awaitIdle()
			r.must(r.open(from, user, to).Close())
			if r.arm() {
				t.Fatalf("Arm missed a connection from the %s after the last check", from.Name)
			}
			conn := r.open(from, user, to)
			r.restartAgent()
			if r.idleWithin(4) || r.arm() {
				t.Fatalf("an open connection from the %s was missed", from.Name)
			}
			r.must(conn.Close())
		}
	})
}

func TestOtherTrafficDoesNotCount(t *testing.T) {
	eachFamily(t, func(t *testing.T, r *rig) {
		r.serve(r.podNS, ":8080")
		r.serve(r.nodeNS, ":9000")
		r.awaitIdle()
		r.open(r.nodeNS, probe, r.podPort)
		r.open(r.podNS, user, "127.0.0.1:8080")
		r.open(r.podNS, user, r.podPort)
		r.open(r.podNS, user, net.JoinHostPort(r.node, "9000"))
		udp, err := r.nodeNS.Dial("udp", netip.MustParseAddrPort(r.podPort), time.Second)
		r.must(err)
		_, err = udp.Write([]byte("hello"))
		r.must(errors.Join(err, udp.Close()))
		if !r.idle() || !r.arm() {
			t.Fatal("the pod is not idle")
		}
		r.open(r.nodeNS, probe, r.podPort)
		if _, err := dial(r.clientNS, user, net.JoinHostPort(r.pod, "22"), 50*time.Millisecond); !os.IsTimeout(err) {
			t.Errorf("a connection that the policy denies: %v", err)
		}
		r.must(r.trap.Release())
		if len(r.woken) > 0 {
			t.Error("the pod was woken")
		}
	})
}

func TestAUserReusesTheSourcePortOfAProbe(t *testing.T) {
	eachFamily(t, func(t *testing.T, r *rig) {
		r.serve(r.podNS, ":8080")
		r.awaitIdle()
		first := r.open(r.nodeNS, probe, r.podPort)
		r.must(errors.Join(first.(*net.TCPConn).SetLinger(0), first.Close()))
		r.open(r.nodeNS, (&net.Dialer{LocalAddr: first.LocalAddr()}).DialContext, r.podPort)
		if r.idleWithin(3) || r.arm() {
			t.Error("the user's connection counts as a probe")
		}
	})
}

func TestConnectionsThatTheServerClosedDoNotCount(t *testing.T) {
	eachFamily(t, func(t *testing.T, r *rig) {
		stop := r.serve(r.podNS, ":8080")
		timeWait := r.open(r.clientNS, user, r.viaService)
		r.open(r.clientNS, user, r.viaService) // This one stays in FIN_WAIT2.
		stop()
		r.must(timeWait.Close())
		r.fallAsleep()
	})
}

func TestTheFirstSYNConnects(t *testing.T) {
	eachFamily(t, func(t *testing.T, r *rig) {
		r.fallAsleep()
		if _, err := dial(r.nodeNS, probe, r.podPort, 30*time.Second); !errors.Is(err, syscall.ECONNREFUSED) {
			t.Errorf("a probe of a sleeping pod: %v", err)
		}
		start, done := time.Now(), r.request()
		r.awaitWake()
		// Nothing ever listened on this port, so Listening must not wait for it.
		_, _ = dial(r.nodeNS, user, net.JoinHostPort(r.pod, "22"), 20*time.Millisecond)
		r.serve(r.podNS, ":9090")
		if r.listening() {
			t.Error("Listening before the server started")
		}
		r.serve(r.podNS, ":8080")
		if !r.listening() || len(done) > 0 {
			t.Error("the server does not listen, or the client passed the trap")
		}
		r.must(r.trap.Release())
		released := time.Since(start)
		r.must(<-done)
		t.Logf("first byte after %v", time.Since(start))
		// On a very slow machine the client retransmits before the release.
		if n := r.retransmissions(); n != "0" && released < 900*time.Millisecond {
			t.Errorf("the client retransmitted %s segments", n)
		}
	})
}

func TestClientsWaitForABackendOnLoopback(t *testing.T) {
	eachFamily(t, func(t *testing.T, r *rig) {
		stop := r.serve(r.podNS, "127.0.0.1:3000")
		r.fallAsleep()
		stop()
		done := r.request()
		r.awaitWake()
		r.serve(r.podNS, ":8080")
		if r.listening() {
			t.Error("Listening before the backend started")
		}
		r.serve(r.podNS, "127.0.0.1:3000")
		if !r.listening() {
			t.Error("not Listening after the backend started")
		}
		r.must(errors.Join(r.trap.Release(), <-done))
	})
}

func TestTheNextAgentAdoptsTheTrap(t *testing.T) {
	eachFamily(t, func(t *testing.T, r *rig) {
		r.fallAsleep()
		r.restartAgent()
		if _, err := dial(r.clientNS, user, r.viaService, 50*time.Millisecond); !os.IsTimeout(err) {
			t.Errorf("without an agent: %v, want a dropped SYN", err)
		}
		if armed, err := r.trap.Armed(); !armed {
			t.Errorf("Armed = false, %v", err)
		}
		r.must(errors.Join(r.trap.Adopt(), r.trap.Adopt()))
		r.nft(r.podNS, "list ruleset") // Debian's nft must be able to list the rules.
		if r.listening() {
			t.Error("Listening before the server started")
		}
		done := r.request()
		r.awaitWake()
		r.serve(r.podNS, ":8080")
		r.must(errors.Join(r.trap.Release(), r.trap.Release(), <-done))
		if armed, err := r.trap.Armed(); armed || err != nil {
			t.Errorf("Armed = %v, %v after Release", armed, err)
		}
		r.must(errors.Join(r.trap.Remove(), r.trap.Remove()))
		if rules := r.nft(r.podNS, "list ruleset"); rules != "" {
			t.Errorf("Remove left:\n%s", rules)
		}
	})
}

func TestAPodWorksIfAnOlderAgentStartsIt(t *testing.T) {
	eachFamily(t, func(t *testing.T, r *rig) {
		r.fallAsleep()
		r.trap.Close()
		r.serve(r.podNS, ":8080")
		r.must(<-r.request())
		if _, err := dial(r.nodeNS, user, net.JoinHostPort(r.pod, "22"), 30*time.Second); !errors.Is(err, syscall.ECONNREFUSED) {
			t.Errorf("a closed port: %v", err)
		}
	})
}

func TestAPodDeletesItsRules(t *testing.T) {
	r := newRig(t, families()[0])
	r.awaitIdle()
	r.nft(r.podNS, "flush ruleset")
	if r.idle() {
		t.Error("the pod is idle although connections were not counted")
	}
	r.fallAsleep()
	r.nft(r.podNS, "flush ruleset")
	done := r.request()
	r.awaitWake()
	r.serve(r.podNS, ":8080")
	r.must(errors.Join(r.trap.Release(), <-done))
}

func TestAMissingNamespace(t *testing.T) {
	trap := sleep.New(filepath.Join(t.TempDir(), "net"), nil)
	if err := trap.Remove(); err != nil {
		t.Error(err)
	}
	if armed, err := trap.Arm(); armed || err == nil {
		t.Errorf("Arm = %v, %v", armed, err)
	}
}

func TestMoreSYNsThanTheTrapHolds(t *testing.T) {
	r := newRig(t, families()[0])
	r.fallAsleep()
	var requests []<-chan error
	for range 1200 {
		requests = append(requests, r.request())
	}
	r.awaitWake()
	for r.retransmissions() == "0" {
		time.Sleep(50 * time.Millisecond)
	}
	r.serve(r.podNS, ":8080")
	r.must(r.trap.Release())
	for _, done := range requests {
		r.must(<-done)
	}
}

func TestNoConnectionIsLostInTheRace(t *testing.T) {
	eachFamily(t, func(t *testing.T, r *rig) {
		finished := make(chan struct{})
		r.must(r.trap.Adopt())
		go func() {
			defer close(finished)
			random := rand.New(rand.NewPCG(1, 2))
			for range 50 {
				time.Sleep(time.Duration(random.Int64N(int64(100 * time.Millisecond))))
				var burst []<-chan error
				for range 20 {
					burst = append(burst, r.slowRequest(60*time.Millisecond))
					time.Sleep(time.Duration(random.Int64N(int64(2 * time.Millisecond))))
				}
				for _, done := range burst {
					if err := <-done; err != nil {
						t.Error(err)
					}
				}
			}
		}()
		slept, rejected := 0, 0
		for {
			select {
			case <-finished:
				t.Logf("%d sleeps, %d rejected by Arm, %s retransmissions", slept, rejected, r.retransmissions())
				if slept == 0 {
					t.Error("the pod never slept")
				}
				return
			case <-r.woken:
			}
			stop := r.serve(r.podNS, ":8080")
			r.must(r.trap.Release())
			for {
				r.awaitIdle()
				time.Sleep(20 * time.Millisecond) // Widen the gap between the check and Arm.
				if r.arm() {
					break
				}
				rejected++
			}
			stop()
			slept++
		}
	})
}

func BenchmarkIdleCheck(b *testing.B) {
	r := newRig(b, families()[0])
	r.awaitIdle()
	for b.Loop() {
		r.idle()
	}
}
