package upgradeclient

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/grpccall"
	"github.com/musterhq/muster/cmd/muster/internal/client/cluster/memberclient"
	"github.com/musterhq/muster/cmd/muster/internal/client/upgrade/order"
	"github.com/musterhq/muster/cmd/muster/internal/client/upgrade/upgradestatus"
	"github.com/musterhq/muster/internal/process/wait"
)

func titleOf(o order.Order) string {
	if o.Back {
		return "Rollback from " + o.Version
	}
	return "Upgrade to " + o.Version
}

// Follow prints the machines' reports until the upgrade is done or has stopped.
func (u *Client) Follow(ctx context.Context) error {
	reported := map[string]string{}
	report := func(who, what string) {
		if reported[who] != what && what != "" && ctx.Err() == nil {
			u.printf("%s: %s", who, what)
		}
		reported[who] = what
	}
	var silence upgradestatus.Silence
	for {
		v, err := u.Status(ctx)
		if err != nil {
			report("waiting", grpccall.Simplify(err.Error()))
		} else {
			_ = u.stopAtSilence(ctx, v, &silence) // The next status shows the result, and after a conflict the attempt is repeated.
		}
		// Print finished machines first, or it would look as if two were upgrading at the same time.
		for _, state := range []upgradestatus.State{upgradestatus.Reached, upgradestatus.Waiting, upgradestatus.Trying} {
			for _, m := range v.Machines {
				if r := m.Report; r.Serial == v.Order.Serial && r.State == state {
					report(m.Name, DescribeReport(r))
				}
			}
		}
		switch {
		case err == nil && v.Board.Progress.Phase == upgradestatus.Stopped:
			return errors.New(v.Summary())
		case err == nil && v.Board.Progress.Phase != upgradestatus.Running:
			u.printf("%s", v.Summary())
			return nil
		}
		if !wait.Sleep(ctx, time.Second) {
			return errors.New("the upgrade continues in the background: `muster upgrade status` shows its progress, and `muster upgrade abort` stops it")
		}
	}
}

var stateVerbs = map[upgradestatus.State]string{upgradestatus.Waiting: "waiting to install", upgradestatus.Trying: "verifying", upgradestatus.Reached: "healthy on", upgradestatus.Failed: "failed on"}

// DescribeReport formats a machine's report on one line. The text comes from that machine, so it is sanitized.
func DescribeReport(r upgradestatus.Report) string {
	text := stateVerbs[r.State] + " " + r.Target
	if r.Detail != "" {
		text += ": " + grpccall.Simplify(r.Detail)
	}
	return Printable(text)
}

// Printable replaces control characters and runs of spaces with single spaces.
func Printable(text string) string {
	return strings.Join(strings.FieldsFunc(text, func(r rune) bool { return r == ' ' || !unicode.IsPrint(r) }), " ")
}

// Summary describes the state of the upgrade and the possible next steps.
func (v Status) Summary() string {
	p, title := v.Board.Progress, titleOf(v.Order)
	installed, byPackage := v.Board.ByPackage(v.Machines)
	switch turn, _ := p.Turn(v.Order); {
	case byPackage && p.Phase != upgradestatus.Stopped:
		return strings.TrimSpace(fmt.Sprintf("The package manager installed version %s. %s", installed.Version, memberclient.LevelHint(v.members)))
	case v.unsigned != nil:
		return v.unsigned.Error() + ". Machines ignore it; run `muster upgrade VERSION` to replace it."
	case p.Phase == upgradestatus.Running:
		return fmt.Sprintf("%s is running: %d of %d machines are done; current machine: %s.", title, p.Next, len(v.Order.Turns()), cmp.Or(turn.Name, "none"))
	case p.Phase == upgradestatus.Stopped:
		return fmt.Sprintf("%s has stopped: %s.\nRun `muster upgrade resume` to continue, or `muster upgrade rollback` to roll back.", title, Printable(grpccall.Simplify(p.Reason)))
	case p.Phase != upgradestatus.Done:
		return strings.TrimSpace("No upgrade has been started. " + memberclient.LevelHint(v.members))
	case len(v.Order.Only)+len(v.Order.Skip) > 0:
		return title + " is done on the selected machines. The other machines keep their version."
	case v.Order.Back || v.preventsRollback(v.Order):
		return fmt.Sprintf("%s is done. The cluster is at feature level %d.", title, v.Level)
	case memberclient.LevelHint(v.members) == "":
		return title + " is done. To undo it, run `muster upgrade rollback`."
	}
	return title + " is done. You can undo it with `muster upgrade rollback` until the feature level is raised,\nby `muster upgrade confirm` or after --raise-level-after (one day by default)."
}
