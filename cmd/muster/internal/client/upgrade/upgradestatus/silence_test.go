package upgradestatus_test

import (
	"testing"
	"time"

	"github.com/musterhq/muster/cmd/muster/internal/client/upgrade/order"
	"github.com/musterhq/muster/cmd/muster/internal/client/upgrade/upgradestatus"
)

func TestRollbackDoesNotWaitForADeadMachine(t *testing.T) {
	const never = time.Hour
	for name, test := range map[string]struct {
		upgrade, healthy bool
		reported         upgradestatus.Attempt // The rollback has the serial 2.
		outage, want     time.Duration
	}{
		"it is down":              {want: time.Minute},
		"it was in its trial":     {reported: upgradestatus.Attempt{Serial: 1, State: upgradestatus.Trying}, want: 5 * time.Minute},
		"only its agent failed":   {reported: upgradestatus.Attempt{Serial: 2}, want: never},
		"it is healthy":           {healthy: true, want: never},
		"it may be downloading":   {upgrade: true, want: never},
		"the API was unavailable": {outage: 30 * time.Second, want: 90 * time.Second},
	} {
		o := order.Order{Serial: 2, Back: !test.upgrade, Nodes: []string{"n1"}, Timeout: order.DefaultTimeout}
		m := upgradestatus.Machine{Name: "n1", Healthy: test.healthy, Report: upgradestatus.Report{Attempt: test.reported}}
		running := upgradestatus.Progress{Phase: upgradestatus.Running}
		start := time.Now()
		var s upgradestatus.Silence
		s.Observe(o, running, m, start)
		elapsed := test.outage
		for elapsed < never && s.Observe(o, running, m, start.Add(elapsed)) == running {
			elapsed += time.Second
		}
		if elapsed != test.want {
			t.Errorf("%s: the rollback stops after %v, want %v", name, elapsed, test.want)
		}
	}
}
