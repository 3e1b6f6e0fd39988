package schedule_test

import (
	"testing"
	"time"

	"github.com/musterhq/muster/services/controllermanager/features/ingress/acme/schedule"
)

func TestBackoffFromAWrongClockIsIgnored(t *testing.T) {
	now, want := time.Unix(1e9, 0), schedule.Want{Hosts: []string{"a.test"}}
	later := now.AddDate(1, 0, 0)
	record := schedule.Record{}.For(want).Begun(later, want, nil).Failed("rate limited", later)
	if plan := schedule.Decide(now, want, schedule.Current{}, record); plan.Step != schedule.Order {
		t.Errorf("got %+v, want an order", plan)
	}
}
