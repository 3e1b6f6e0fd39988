package alert_test

import (
	"testing"
	"time"

	"github.com/musterhq/muster/services/apiserver/internal/features/alerts/alert"
)

func TestAnAlertMayResolveAndRecurDuringADelivery(t *testing.T) {
	set := alert.Set{}
	to := alert.Audience{ID: "r"}
	now := start
	observe := func(found ...alert.Finding) alert.Batch {
		set.Observe(alert.Result{Source: "rule", At: now, Found: found, Room: 1})
		now = now.Add(time.Minute)
		batch := set.Due(to, nil, now)
		set.Attempt(batch, to.ID)
		return batch
	}
	finding := alert.Finding{ID: "a", Severity: alert.Warning}
	firing := observe(finding)
	resolved := observe()
	set.Delivered(firing, to.ID, now)
	if len(set) != 1 || len(set.Due(to, nil, now).Resolved) != 1 {
		t.Fatalf("the resolution is not owed: %+v", set)
	}
	observe(finding)
	set.Delivered(resolved, to.ID, now)
	if len(set) != 1 || len(set.Due(to, nil, now).New) != 1 {
		t.Errorf("the recurrence is not news: %+v", set)
	}
}
