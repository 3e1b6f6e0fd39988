package upgradeclient

import (
	"context"
	"slices"
	"time"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/grpccall"
	"github.com/musterhq/muster/cmd/muster/internal/client/upgrade/upgradestatus"
)

// stopAtSilence stops a rollback at a machine that is down, as the servers' upgraders do. Those are of the previous
// version during a rollback, and the upgrader of v0.6.0 waits as long as in an upgrade.
func (u *Client) stopAtSilence(ctx context.Context, v Status, silence *upgradestatus.Silence) error {
	if !v.Order.Back {
		return nil
	}
	turn, ok := v.Board.Progress.Turn(v.Order)
	at := slices.IndexFunc(v.Machines, func(m upgradestatus.Machine) bool { return m.Name == turn.Name && m.Server == turn.Server })
	if !ok || at < 0 {
		return nil
	}
	now := time.Now()
	board := *v.Board
	board.Progress = silence.Observe(v.Order, board.Progress, v.Machines[at], now)
	if board.Progress == v.Board.Progress {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, grpccall.Timeout)
	defer cancel()
	if err := board.Write(ctx, u.client, now); err != nil {
		return err
	}
	if turn.Server {
		return nil
	}
	return upgradestatus.Withdraw(ctx, u.client, turn.Name)
}
