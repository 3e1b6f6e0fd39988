package acme

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestOnlyWaitingNoticesAreDelayedForNewObjects(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		object := querying("a")[0]
		object.CreationTimestamp.Time = time.Now()
		waiting, rejected := notice{reason: reasonWaiting}, notice{reason: reasonRefused}
		if waiting.early(object) != gracePeriod || rejected.early(object) > 0 {
			t.Errorf("at first: %v and %v", waiting.early(object), rejected.early(object))
		}
		if time.Sleep(gracePeriod); waiting.early(object) > 0 {
			t.Error("it is never told")
		}
	})
}
