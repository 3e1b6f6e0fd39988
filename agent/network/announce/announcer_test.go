package announce_test

import (
	"context"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/musterhq/muster/agent/network/announce"
)

func TestOpinion(t *testing.T) {
	for opinion, keeps := range map[announce.Opinion]bool{
		{}:                                       true, // the only node
		{Others: 3}:                              false,
		{Others: 3, Answered: 1}:                 true,
		{Others: 3, Answered: 3, Majority: true}: false,
	} {
		if opinion.Keeps() != keeps {
			t.Errorf("%+v: keeps its addresses: %v", opinion, !keeps)
		}
	}
}

// wire remembers what it was told.
type wire struct {
	mu        sync.Mutex
	addresses []netip.Addr
	until     time.Time
	told      []time.Time
}

func (w *wire) Answer(addresses []netip.Addr, until time.Time) ([]announce.Problem, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.addresses, w.until = slices.Clone(addresses), until
	return nil, nil
}

func (w *wire) Announce(netip.Addr) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.told = append(w.told, time.Now())
	return nil
}

func (w *wire) Retain() error { return nil }
func (w *wire) Close() error  { return nil }

func (w *wire) answers() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.addresses) > 0 && time.Now().Before(w.until)
}

// The servers are lost and come back, as other nodes say that they are there, or not.
func TestStanding(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		majority, opinion, owned := true, announce.Opinion{Others: 2, Answered: 2}, []netip.Addr(nil)
		w := new(wire)
		a := announce.New(announce.Config{
			Wire: w, Logger: slog.New(slog.DiscardHandler), Problem: func(announce.Problem) {},
			Owned: func() []netip.Addr { mu.Lock(); defer mu.Unlock(); return owned },
			Majority: func(ctx context.Context) bool {
				mu.Lock()
				reached := majority
				mu.Unlock()
				if !reached {
					<-ctx.Done()
				}
				return reached
			},
			Ask: func(context.Context) announce.Opinion { mu.Lock(); defer mu.Unlock(); return opinion },
		})
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error)
		go func() { done <- a.Run(ctx) }()
		set := func(change func()) {
			mu.Lock()
			change()
			mu.Unlock()
			a.Notify()
		}
		always := func(want bool, d time.Duration) {
			t.Helper()
			for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
				if w.answers() != want {
					t.Fatalf("answers %v before %v", !want, end)
				}
			}
		}
		always(false, time.Minute)
		set(func() { owned = []netip.Addr{netip.MustParseAddr("192.0.2.1")} })
		time.Sleep(10 * time.Millisecond)
		always(true, time.Minute)
		if n := len(w.told); n < 7 || w.told[4].Sub(w.told[0]) > 5*time.Second || w.told[n-1].Sub(w.told[n-2]) != 10*time.Second {
			t.Errorf("told all at %v", w.told)
		}
		set(func() { majority = false })
		always(true, time.Minute) // others reach none either
		set(func() { opinion.Majority = true })
		time.Sleep(5 * time.Second)
		always(false, time.Minute)
		told := len(w.told)
		set(func() { majority = true })
		time.Sleep(5 * time.Second)
		always(true, time.Minute)
		if len(w.told) == told {
			t.Error("nobody was told that the address is here again")
		}
		set(func() { owned = nil })
		time.Sleep(time.Millisecond)
		always(false, time.Minute)
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
}

// Neither the servers nor some of the other nodes answer, so each question takes all its time.
func TestNoGapWhileLeaseRenewalIsSlow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, begin := new(wire), time.Now()
		a := announce.New(announce.Config{
			Wire: w, Logger: slog.New(slog.DiscardHandler),
			Owned: func() []netip.Addr { return []netip.Addr{netip.MustParseAddr("192.0.2.1")} },
			Majority: func(ctx context.Context) bool {
				if time.Since(begin) > 5*time.Second {
					<-ctx.Done()
				}
				return ctx.Err() == nil
			},
			Ask: func(ctx context.Context) announce.Opinion {
				<-ctx.Done()
				return announce.Opinion{Others: 2, Answered: 1}
			},
		})
		ctx, cancel := context.WithCancel(t.Context())
		var running sync.WaitGroup
		running.Go(func() { _ = a.Run(ctx) })
		defer running.Wait()
		defer cancel()
		for range 1000 {
			time.Sleep(33 * time.Millisecond)
			if !w.answers() {
				t.Fatalf("it is silent after %v", time.Since(begin))
			}
		}
	})
}
