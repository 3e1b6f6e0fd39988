package upgradeclient

import (
	"strings"
	"testing"
	"time"

	"github.com/musterhq/muster/cmd/muster/internal/client/upgrade/order"
	"github.com/musterhq/muster/cmd/muster/internal/client/upgrade/upgradestatus"
)

// rollbackAtDeadNode has the serial 2. Its node has finished the upgrade, and has not reported since.
func rollbackAtDeadNode() Status {
	report := upgradestatus.Report{Version: "2", Attempt: upgradestatus.Attempt{Serial: 1, State: upgradestatus.Reached}}
	return Status{
		Board:    &upgradestatus.Board{Progress: upgradestatus.Progress{Phase: upgradestatus.Running}},
		Order:    order.Order{Serial: 2, Version: "2", Back: true, Servers: []string{"s1"}, Nodes: []string{"n1"}, Timeout: order.DefaultTimeout},
		Machines: []upgradestatus.Machine{{Name: "s1", Server: true, Healthy: true, Report: report}, {Name: "n1", Report: report}},
	}
}

func TestRollbackDoesNotWaitForADeadMachine(t *testing.T) {
	const never = time.Hour
	for name, test := range map[string]struct {
		change func(v *Status, elapsed time.Duration)
		want   time.Duration
	}{
		"it is down":            {func(*Status, time.Duration) {}, time.Minute},
		"it was in its trial":   {func(v *Status, _ time.Duration) { v.Machines[1].Report.State = upgradestatus.Trying }, 5 * time.Minute},
		"only its agent failed": {func(v *Status, _ time.Duration) { v.Machines[1].Report.Serial = 2 }, never},
		"it is healthy":         {func(v *Status, _ time.Duration) { v.Machines[1].Healthy = true }, never},
		"it is not its turn":    {func(v *Status, _ time.Duration) { v.Board.Progress.Next = 1 }, never},
		"the API was unavailable": {func(v *Status, elapsed time.Duration) {
			if elapsed == 29*time.Second {
				*v = Status{}
			}
		}, 90 * time.Second},
	} {
		var s silence
		start := time.Now()
		var elapsed time.Duration
		for ; elapsed < never; elapsed += time.Second {
			v := rollbackAtDeadNode()
			test.change(&v, elapsed)
			if s.observe(v, start.Add(elapsed)) == "n1" {
				break
			}
		}
		if elapsed != test.want {
			t.Errorf("%s: the rollback stops after %v, want %v", name, elapsed, test.want)
		}
	}
}

func TestRollbackNamesItsUnhealthyMachines(t *testing.T) {
	v := rollbackAtDeadNode()
	v.Order.Skip = []string{"n2"}
	v.Machines = append(v.Machines, upgradestatus.Machine{Name: "n2"})
	if got := unhealthyWarning(v.Order, v.Machines); !strings.Contains(got, "not healthy: n1.") || !strings.Contains(got, "--skip n2,n1`") {
		t.Error(got)
	}
}
