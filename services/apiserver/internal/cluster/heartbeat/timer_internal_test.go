package heartbeat

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestAnExpiredRevisionGetsNoMoreHeartbeats(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var lease timer
		expect := func(revision uint64, want time.Duration) {
			t.Helper()
			if got := lease.left(revision, 4*time.Second); got != want {
				t.Fatalf("revision %d expires in %v, want %v", revision, got, want)
			}
		}
		expect(1, 4*time.Second)
		time.Sleep(3 * time.Second)
		if err := lease.record(1); err != nil {
			t.Fatal(err)
		}
		time.Sleep(3 * time.Second)
		expect(1, time.Second)
		time.Sleep(time.Second)
		expect(1, 0)
		if lease.record(1) == nil {
			t.Error("a revision that is being released has got a heartbeat")
		}
		if err := lease.record(2); err != nil {
			t.Errorf("a revision that this server has not seen yet: %v", err)
		}
		expect(1, 0)
		expect(2, 4*time.Second)
	})
}
