package upgradeclient

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/grpccall"
	"github.com/musterhq/muster/cmd/muster/internal/client/upgrade/order"
	"github.com/musterhq/muster/cmd/muster/internal/client/upgrade/upgradestatus"
)

// reportTimeout is how long an upgrader needs at most to report on its turn in a rollback, which has no download. That
// includes the 30 seconds after which an upgrader leaves its standby if the server or the agent hangs.
const reportTimeout = time.Minute

// silence finds the machine that is down in a rollback. A rollback cannot reject an unhealthy machine as an upgrade does,
// because the new version may be the cause. The upgrader of such a machine still reports, unless the machine is down.
//
// The time is measured on this computer, because a wrong clock elsewhere must not stop a rollback.
type silence struct {
	// serial and next identify the turn that has had no report since since.
	serial int64
	next   int
	since  time.Time
}

// observe returns the name of the current machine once that machine counts as down, and otherwise "". It needs every
// status, also the incomplete status of a failed request: no upgrader can report while the API is unavailable.
func (s *silence) observe(v Status, now time.Time) string {
	m, ok := v.silentMachine()
	if !ok {
		*s = silence{}
		return ""
	}
	if s.serial != v.Order.Serial || s.next != v.Board.Progress.Next {
		*s = silence{serial: v.Order.Serial, next: v.Board.Progress.Next, since: now}
	}
	limit := reportTimeout
	if m.Report.State == upgradestatus.Trying { // The upgrader first checks the new version, and may check the previous version.
		limit += 2 * v.Order.Timeout
	}
	if now.Sub(s.since) < limit {
		return ""
	}
	return m.Name
}

// silentMachine returns the current machine of a rollback, if that machine is unhealthy and has not reported on its turn.
func (v Status) silentMachine() (upgradestatus.Machine, bool) {
	if !v.Order.Back {
		return upgradestatus.Machine{}, false
	}
	turn, ok := v.Board.Progress.Turn(v.Order)
	for _, m := range v.Machines {
		if ok && m.Name == turn.Name && m.Server == turn.Server {
			return m, !m.Healthy && m.Report.Serial != v.Order.Serial
		}
	}
	return upgradestatus.Machine{}, false
}

// stopAt stops a rollback at a machine that is down. Only the user can skip the machine, because it would return with a
// newer version than the servers have.
func (u *Client) stopAt(ctx context.Context, v Status, name string) error {
	ctx, cancel := context.WithTimeout(ctx, grpccall.Timeout)
	defer cancel()
	turn, _ := v.Board.Progress.Turn(v.Order)
	reason := fmt.Sprintf("%s is not healthy, and its muster-upgrade service is not responding; if the machine is down, resume with --skip %[1]s", name)
	now := time.Now()
	board := *v.Board
	board.Progress = board.Progress.Stop(reason, now)
	if err := board.Write(ctx, u.client, now); err != nil {
		return err
	}
	if turn.Server {
		return nil
	}
	return upgradestatus.Withdraw(ctx, u.client, name)
}

// unhealthyWarning names the machines at which a rollback may stop, or is empty.
func unhealthyWarning(o order.Order, machines []upgradestatus.Machine) string {
	var names []string
	for _, m := range machines {
		if !m.Healthy && slices.Contains(o.Turns(), order.Turn{Name: m.Name, Server: m.Server}) {
			names = append(names, m.Name)
		}
	}
	if !o.Back || len(names) == 0 {
		return ""
	}
	return fmt.Sprintf("Warning: not healthy: %s. The rollback stops at a machine that is down. To skip these machines, run `muster upgrade rollback --skip %s`.",
		strings.Join(names, ", "), strings.Join(slices.Concat(o.Skip, names), ","))
}
