package acme

import (
	"testing"
	"time"

	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/testing/randtest"
)

func TestOnlyFailuresHaveACause(t *testing.T) {
	for _, reason := range []string{reasonRefused, reasonWaiting, reasonFailed, reasonCleanup} {
		f := newFinding(querying("a")[0], reason, `Secret tls: "a.test" gets no certificate`)
		fails := reason == reasonRefused || reason == reasonFailed
		if (f.Cause.Code == finding.CertificateFailed) != fails {
			t.Errorf("%s: cause = %+v", reason, f.Cause)
		}
		if f.Note != (reason == reasonWaiting) {
			t.Errorf("%s: note = %t", reason, f.Note)
		}
	}
}

func TestOnlyWaitingNoticesAreDelayedForNewObjects(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		object := querying("a")[0]
		object.CreationTimestamp.Time = time.Now()
		waiting, rejected := notice{reason: reasonWaiting}, notice{reason: reasonRefused}
		if waiting.early(object) != gracePeriod || rejected.early(object) > 0 {
			t.Errorf("at first: %v and %v", waiting.early(object), rejected.early(object))
		}
		time.Sleep(gracePeriod)
		if waiting.early(object) > 0 {
			t.Error("it is never told")
		}
	})
}
