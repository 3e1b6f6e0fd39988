package election_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/musterhq/muster/internal/testing/randtest"
	"github.com/musterhq/muster/sdk/election"
	"github.com/musterhq/muster/sdk/sdktest"
)

type peers struct{ joined atomic.Bool }

func (p *peers) Alone() bool { return !p.joined.Load() }

func TestLeaderWithoutPeersHoldsALongerLease(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		cluster, inside, others := sdktest.New(t), &atomic.Int32{}, &peers{}
		client, done := cluster.Client(t), make(chan error)
		go func() {
			done <- election.Run(t.Context(), election.Config{Client: client, Name: "l", Identity: "a", Peers: others},
				func(ctx context.Context) error { <-ctx.Done(); return nil })
		}()
		t.Cleanup(func() { <-done })
		time.Sleep(time.Second)
		standby := stand(t, cluster, "b", "s1", inside)
		expect := func(seconds int32, renewals int) {
			t.Helper()
			seen := map[time.Time]bool{}
			for range 300 {
				time.Sleep(100 * time.Millisecond)
				seen[lease(t, client).RenewTime.Time] = true
			}
			if got := *lease(t, client).LeaseDurationSeconds; got != seconds || len(seen) < renewals || len(seen) > renewals+1 || standby.terms.Load() != 0 {
				t.Errorf("a lease of %d s with %d renewals, want %d s and %d; the standby led %d times", got, len(seen), seconds, renewals, standby.terms.Load())
			}
		}
		expect(16, 10)
		others.joined.Store(true)
		time.Sleep(3 * time.Second)
		expect(5, 40)
	})
}
