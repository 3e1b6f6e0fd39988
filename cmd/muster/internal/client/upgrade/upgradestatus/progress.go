package upgradestatus

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/musterhq/muster/cmd/muster/internal/client/upgrade/order"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
)

// Phase is the state of a whole upgrade.
type Phase string

// The phases. Only an administrator can resume a stopped upgrade.
const (
	Running Phase = "running"
	Stopped Phase = "stopped"
	Done    Phase = "done"
)

// Progress is the progress of an order.
type Progress struct {
	Phase Phase `json:"phase,omitempty"`
	// Next counts the completed turns.
	Next int `json:"next"`
	// Since is when this turn or phase began.
	Since time.Time `json:"since,omitzero"`
	// Reason is why it has stopped.
	Reason string `json:"reason,omitempty"`
}

// Turn returns the current turn, if any.
func (p Progress) Turn(o order.Order) (order.Turn, bool) {
	if turns := o.Turns(); p.Phase == Running && !o.Aborted && p.Next >= 0 && p.Next < len(turns) {
		return turns[p.Next], true
	}
	return order.Turn{}, false
}

// Stop returns the progress of an upgrade that stops now.
func (p Progress) Stop(reason string, now time.Time) Progress {
	return Progress{Phase: Stopped, Next: p.Next, Since: now, Reason: reason}
}

// TurnTimeout is how long a turn may take: a download, a reboot, the health checks and a rollback.
func TurnTimeout(timeout time.Duration) time.Duration { return 10*time.Minute + 2*timeout }

// Advance returns the progress after the current machine's report, which is nil if the machine has left the
// cluster. Every server computes it, so the upgrade depends on no single server.
func (p Progress) Advance(o order.Order, r *Report, now time.Time) Progress {
	turn, ok := p.Turn(o)
	var attempt Attempt
	if r != nil && r.Serial == o.Serial {
		attempt = r.Attempt
	}
	switch {
	case p.Phase != Running:
		return p
	case o.Aborted:
		return p.Stop("the upgrade was aborted", now)
	case !ok:
		return Progress{Phase: Done, Next: p.Next, Since: now}
	case r == nil || attempt.State == Reached:
		return Progress{Phase: Running, Next: p.Next + 1, Since: now}
	case attempt.State == Failed:
		return p.Stop(turn.Name+": "+attempt.Detail, now)
	case now.Sub(p.Since) > TurnTimeout(o.Timeout):
		return p.Stop(fmt.Sprintf("%s did not finish within %s: %s", turn.Name, TurnTimeout(o.Timeout),
			cmp.Or(attempt.Detail, "its muster-upgrade service is not responding")), now)
	}
	return p
}

// MayRestart returns an error if restarting a server would lose quorum. With one or two voters a restart
// always does, so they may restart when all are healthy.
func MayRestart(name string, members []*clusterv1.Member) error {
	var voters, others, unhealthy []string
	for _, m := range members {
		if !m.GetVoter() {
			continue
		}
		voters = append(voters, m.GetId())
		switch {
		case m.GetId() == name:
		case m.GetState() == clusterv1.MemberState_MEMBER_STATE_HEALTHY:
			others = append(others, m.GetId())
		default:
			unhealthy = append(unhealthy, m.GetId())
		}
	}
	if !slices.Contains(voters, name) || len(others) > len(voters)/2 || len(unhealthy) == 0 {
		return nil
	}
	return fmt.Errorf("a restart would lose quorum while %v is not healthy", unhealthy)
}

// MayFollow returns an error if a node must wait for the servers. A package may have been installed
// everywhere at the same time. An order assigns the turns itself.
func MayFollow(a Attempt, members []*clusterv1.Member) error {
	for _, m := range members {
		if a.Serial == 0 && !order.SameVersion(a.Target, m.GetVersion()) {
			return fmt.Errorf("servers are upgraded first, and %s runs %s", m.GetId(), m.GetVersion())
		}
	}
	return nil
}
