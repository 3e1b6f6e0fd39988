package keylock_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/musterhq/muster/internal/process/keylock"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func TestAWaiterHoldsNoKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var locks keylock.Locks
		unlock := must(locks.Lock(t.Context(), "b"))
		got := make(chan func(), 1)
		go func() { got <- must(locks.Lock(t.Context(), "a", "b")) }()
		synctest.Wait()
		must(locks.Lock(t.Context(), "a"))()
		if len(got) > 0 {
			t.Fatal("b was locked twice")
		}
		unlock()
		defer (<-got)()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := locks.Lock(ctx, "a"); err == nil {
			t.Error("a was locked twice")
		}
	})
}
