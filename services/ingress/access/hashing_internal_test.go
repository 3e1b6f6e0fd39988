package access

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestBruteForceInOneNamespaceDelaysNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, began := newHashing(), time.Now()
		guessing, stop := context.WithCancel(t.Context())
		for range 50 {
			go h.do(guessing, "a", func() bool { time.Sleep(time.Second); return false })
		}
		synctest.Wait()
		if !h.do(t.Context(), "b", func() bool { return true }) || time.Since(began) > 0 {
			t.Errorf("b waited for %v", time.Since(began))
		}
		stop()
		time.Sleep(time.Minute)
		synctest.Wait()
		if len(h.lines)+len(h.slots) > 0 {
			t.Errorf("%v and %d slots are left", h.lines, len(h.slots))
		}
	})
}
