package election_test

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/musterhq/muster/internal/testing/randtest"
	"github.com/musterhq/muster/sdk/sdktest"
)

// With calls of 1.5 s, a renewal takes longer than the default deadline.
func TestLeaseFollowsTheDurationOfReads(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		cluster, inside := sdktest.New(t, "s1", "s2"), &atomic.Int32{}
		delay := func(method string, _ any) error {
			if strings.HasSuffix(method, "/Get") || strings.HasSuffix(method, "/Update") {
				time.Sleep(1500 * time.Millisecond)
			}
			return nil
		}
		cluster.Fail(delay)
		a := stand(t, cluster, "a", "s1", inside)
		b := stand(t, cluster, "b", "s2", inside)
		time.Sleep(time.Minute)
		if !a.leading.Load() || a.terms.Load() != 1 || b.terms.Load() != 0 {
			t.Fatalf("a leads: %v; terms of a: %d, of b: %d", a.leading.Load(), a.terms.Load(), b.terms.Load())
		}
		cluster.Stop("s1") // stand fails the test if b leads before a has stopped.
		time.Sleep(time.Minute)
		if !b.leading.Load() {
			t.Fatal("b did not take over")
		}
		cluster.Fail(nil)
		time.Sleep(10 * time.Second)
		if got := lease(t, cluster.Client(t)); *got.LeaseDurationSeconds != 5 || b.terms.Load() != 1 {
			t.Errorf("on a fast link, the lease lasts %d s, and b had %d terms", *got.LeaseDurationSeconds, b.terms.Load())
		}
	})
}
