package seats_test

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/musterhq/muster/services/apiserver/internal/fairness/seats"
)

// take takes as many seats as there are.
func take(l *seats.Level) (held []seats.Seat) {
	for {
		s, ok := l.TryAcquire(by("all"), 1)
		if !ok {
			return held
		}
		held = append(held, s)
	}
}

func release(all []seats.Seat) {
	for i := range all {
		all[i].Release()
	}
}

func TestLevelsLendWhatTheyCanSpare(t *testing.T) {
	for name, tt := range map[string]struct {
		a, b     seats.LevelConfig
		of, then int // seats that a gets, and b after it
	}{
		"nothing":     {seats.LevelConfig{Seats: 4, Reserved: 4, Max: 10}, seats.LevelConfig{Seats: 6, Reserved: 6}, 4, 6},
		"a part":      {seats.LevelConfig{Seats: 4, Reserved: 4, Max: 10}, seats.LevelConfig{Seats: 6, Reserved: 2}, 8, 2},
		"up to limit": {seats.LevelConfig{Seats: 4, Reserved: 4, Max: 5}, seats.LevelConfig{Seats: 6, Reserved: 2}, 5, 5},
		"all":         {seats.LevelConfig{Seats: 0, Reserved: 0, Max: 10}, seats.LevelConfig{Seats: 6, Reserved: 0}, 6, 0},
		"none at all": {seats.LevelConfig{}, seats.LevelConfig{Seats: 6, Reserved: 0}, 0, 6},
	} {
		t.Run(name, func(t *testing.T) {
			tt.a.Name, tt.b.Name = "a", "b"
			levels := seats.NewPool(time.Second).Set([]seats.LevelConfig{tt.a, tt.b})
			if got := take(levels[0]); len(got) != tt.of {
				t.Errorf("the first has %d seats, want %d", len(got), tt.of)
			}
			if got := take(levels[1]); len(got) != tt.then {
				t.Errorf("the second has %d seats, want %d", len(got), tt.then)
			}
		})
	}
}

// Who lent seats gets them back before anybody borrows again, however many ask.
func TestLentSeatsComeBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		levels := seats.NewPool(time.Minute).Set([]seats.LevelConfig{
			{Name: "greedy", Seats: 2, Reserved: 2, Max: 10, Queue: 512, FlowQueue: 512},
			{Name: "modest", Seats: 8, Reserved: 0, Max: 8, Queue: 512, FlowQueue: 512},
		})
		ctx, cancel := context.WithTimeout(t.Context(), 4*time.Second)
		defer cancel()
		var all sync.WaitGroup
		for range 300 {
			all.Go(func() { caller(ctx, t, levels[0], "greedy", 1, 10*time.Millisecond) })
		}
		time.Sleep(time.Second)
		synctest.Wait() // The callers release their seats at this instant.
		if taken := levels[0].Counts().Taken; taken != 10 {
			t.Errorf("%d seats are taken, not all", taken)
		}
		took := make([][]time.Duration, 8)
		for i := range took {
			all.Go(func() { took[i] = caller(ctx, t, levels[1], "modest", 1, 10*time.Millisecond) })
		}
		all.Wait()
		if worst := slices.Max(slices.Concat(took...)); worst > 20*time.Millisecond {
			t.Errorf("a lender waited for %v", worst)
		}
	})
}

func TestLevelsChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		room := seats.NewPool(time.Minute)
		terms := seats.LevelConfig{Name: "a", Seats: 1, Reserved: 1, Max: 1, Queue: 5, FlowQueue: 5}
		old := room.Set([]seats.LevelConfig{terms})[0]
		held := take(old)
		done := make(chan error, 1)
		wait := func(l *seats.Level) {
			go func() {
				s, err := l.Acquire(t.Context(), by("x"), 1)
				s.Release()
				done <- err
			}()
			synctest.Wait()
		}
		wait(old)
		terms.Seats, terms.Reserved, terms.Max = 2, 2, 2
		if again := room.Set([]seats.LevelConfig{terms})[0]; again != old {
			t.Error("the level is another one")
		}
		if err := <-done; err != nil {
			t.Error(err) // There is a seat more.
		}
		held = append(held, take(old)...)
		wait(old)
		room.Set([]seats.LevelConfig{{Name: "b", Seats: 1, Reserved: 1, Max: 1}})
		release(held)
		if err := <-done; err != nil {
			t.Error("who waited where there is no level any more:", err)
		}
		room.Set(nil) // It is idle, and forgotten.
		held = take(old)
		wait(old)
		release(held)
		if err := <-done; err != nil {
			t.Error("who came late:", err)
		}
	})
}

func TestFlowsAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := seats.NewLevel(seats.LevelConfig{Name: "a", Seats: 1, Reserved: 1, Max: 1, Queue: 3, FlowQueue: 1}, time.Minute)
		held := take(l)
		results := make(chan error, 3)
		for _, name := range []string{"a", "a", "b"} {
			go func() {
				s, err := l.Acquire(t.Context(), by(name), 1)
				s.Release()
				results <- err
			}()
			synctest.Wait()
		}
		if err := <-results; !errors.Is(err, seats.ErrBusy) {
			t.Error("a second of one flow:", err)
		}
		release(held)
		if err := errors.Join(<-results, <-results); err != nil {
			t.Error(err)
		}
		if c := l.Counts(); c.Rejected != 1 || c.Queued != 2 || c.Taken != 0 {
			t.Errorf("%+v", c)
		}
	})
}
