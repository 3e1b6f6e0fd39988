package rollouttext_test

import (
	"testing"

	"github.com/musterhq/muster/internal/compat/rollouttext"
)

func TestSplitHold(t *testing.T) {
	const (
		aborted = "The rollout of db-2 was rolled back to db-1 because a user aborted it."
		reason  = "PersistentVolumeClaim shop/data was deleted, and exists only while its pods do: its data is retained, " +
			`but new pods do not get it. To bind PersistentVolume pv-1 to a new PVC, follow "Rescue a deleted PVC" in the manual`
	)
	for _, c := range []struct{ message, phaseMessage, reason string }{
		{"", "", ""},
		{aborted, aborted, ""},
		{aborted + " The pods are not replaced, because " + reason + ".", aborted, reason},
		{" The pods are not replaced, because " + reason + ".", "", reason},
	} {
		phaseMessage, reason, held := rollouttext.SplitHold(c.message)
		if phaseMessage != c.phaseMessage || reason != c.reason || held != (c.reason != "") {
			t.Errorf("%q: got %q, %q, %t", c.message, phaseMessage, reason, held)
		}
	}
}

func TestCompleteBeforePause(t *testing.T) {
	for message, want := range map[string]bool{
		"Deployment is paused after a complete rollout":  true,
		"Deployment is resumed after a complete rollout": true,
		"Deployment is paused":                           false,
		`ReplicaSet "web-1" is progressing.`:             false,
	} {
		if got := rollouttext.CompleteBeforePause(message); got != want {
			t.Errorf("%q: got %t", message, got)
		}
	}
}

func TestRejections(t *testing.T) {
	for _, c := range []struct {
		message       string
		quota, denied bool
	}{
		{`pods "web-1" is forbidden: exceeded quota: q, requested: pods=1, used: pods=2, limited: pods=2`, true, true},
		{`pods "web-1" is forbidden: violates PodSecurity "restricted:latest"`, false, true},
		{`Pod "web-1" is invalid: spec.containers[0].image: Required value`, false, true},
		{`admission webhook "policy.example.com" denied the request: no`, false, true},
		{"context deadline exceeded", false, false},
	} {
		if got := rollouttext.ExceedsQuota(c.message); got != c.quota {
			t.Errorf("ExceedsQuota(%q) = %t", c.message, got)
		}
		if got := rollouttext.Denied(c.message); got != c.denied {
			t.Errorf("Denied(%q) = %t", c.message, got)
		}
	}
}
