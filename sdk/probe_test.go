package sdk_test

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/process/tick"
	"github.com/musterhq/muster/internal/testing/randtest"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/sdktest"
)

// A lost SYN must not delay the failover of a connection that is too busy for probes.
func TestSlowDialIsNotASlowLink(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		cluster := sdktest.New(t, "s1", "s2")
		start := time.Now()
		c := cluster.Client(t, func(cfg *sdk.Config) {
			cfg.Dialer = func(ctx context.Context, address string) (net.Conn, error) {
				if time.Since(start) < time.Second {
					time.Sleep(time.Second)
				}
				return cluster.Dial(ctx, address)
			}
		})
		if _, err := sdk.Create(t.Context(), c, configMap("a")); err != nil {
			t.Fatal(err)
		}
		read := func() {
			if _, err := sdk.Get[*corev1.ConfigMap](t.Context(), c, "default", "a"); err != nil {
				t.Fatal(err)
			}
		}
		for range 20 {
			read()
			time.Sleep(100 * time.Millisecond)
		}
		frozen := time.Now()
		cluster.Freeze(c.Server())
		read()
		if took := time.Since(frozen); took > 2*time.Second {
			t.Errorf("the read took %v", took)
		}
	})
}

// tickConn delays reads, and counts the writes that happen exactly at a tick of the probe.
type tickConn struct {
	net.Conn
	writes *atomic.Int32
}

func (c tickConn) Read(p []byte) (int, error) {
	defer time.Sleep(2 * time.Millisecond)
	return c.Conn.Read(p)
}

func (c tickConn) Write(p []byte) (int, error) {
	if interval := 250 * time.Millisecond; tick.Until(interval) == interval {
		c.writes.Add(1)
	}
	return c.Conn.Write(p)
}

// Lease renewals begin at the same ticks as probes.
func TestCallThatHasJustBegunCausesNoProbe(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		cluster := sdktest.New(t)
		var probes atomic.Int32
		c := cluster.Client(t, func(cfg *sdk.Config) {
			cfg.Dialer = func(ctx context.Context, address string) (net.Conn, error) {
				conn, err := cluster.Dial(ctx, address)
				return tickConn{conn, &probes}, err
			}
		})
		if _, err := sdk.Create(t.Context(), c, configMap("a")); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		probes.Store(0)
		for range 5 {
			time.Sleep(tick.Until(750*time.Millisecond) - time.Millisecond)
			if _, err := sdk.Get[*corev1.ConfigMap](t.Context(), c, "default", "a"); err != nil {
				t.Fatal(err)
			}
		}
		if probes.Load() != 0 {
			t.Error("the client probed a server that responds promptly")
		}
		time.Sleep(4 * time.Second)
		if probes.Load() != 0 {
			t.Error("an idle client probed its only server within 5 seconds")
		}
		time.Sleep(2 * time.Second)
		if probes.Load() == 0 {
			t.Error("the client did not probe a silent server")
		}
	})
}
