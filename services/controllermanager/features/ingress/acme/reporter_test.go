package acme

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/message/cause"
	"github.com/musterhq/muster/internal/testing/randtest"
)

func TestOlderServersParseTheSameCause(t *testing.T) {
	for _, reason := range []string{reasonRefused, reasonWaiting, reasonFailed, reasonCleanup} {
		f := newFinding(querying("a")[0], reason, `Secret tls: "a.test" gets no certificate`)
		e := &corev1.Event{InvolvedObject: corev1.ObjectReference{Kind: "Ingress"}, Reason: f.Reason, Message: f.Message}
		if parsed := cause.OfEvent(e); f.Cause != parsed {
			t.Errorf("%s: cause = %+v, but the message has %+v", reason, f.Cause, parsed)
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
