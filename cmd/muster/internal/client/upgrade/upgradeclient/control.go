package upgradeclient

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/util/version"

	"github.com/musterhq/muster/cmd/muster/internal/client/upgrade/order"
	"github.com/musterhq/muster/cmd/muster/internal/client/upgrade/upgradestatus"
	"github.com/musterhq/muster/internal/model/level"
)

// Resume continues a stopped upgrade or rollback, without the machines in skip.
func (u *Client) Resume(ctx context.Context, skip []string) error {
	return u.reissue(ctx, skip, func(v Status) (order.Order, error) {
		switch v.Board.Progress.Phase {
		case upgradestatus.Running:
			return v.Order, errRunning
		case upgradestatus.Done:
			return v.Order, errors.New("the last upgrade is done: there is nothing to resume")
		}
		return v.last()
	})
}

// Rollback returns all machines but those in skip to the version before the last upgrade.
func (u *Client) Rollback(ctx context.Context, skip []string) error {
	return u.reissue(ctx, skip, func(v Status) (order.Order, error) {
		o, err := v.last()
		if installed, ok := v.Board.ByPackage(v.Machines); ok {
			o, err = installed, nil
			o.Timeout = order.DefaultTimeout
		}
		if err == nil && v.preventsRollback(o) {
			err = fmt.Errorf("cannot roll back: the feature level was raised from %d to %d; to return to the old version, restore an earlier backup (`muster backup restore-cluster`)", o.Level, v.Level)
		}
		o.Back, o.Only, o.Skip = true, nil, nil
		return o, err
	})
}

// preventsRollback reports whether the feature level has risen beyond the versions that an order has replaced. The first
// upgraded server raises a lower level to the floor, which prevents only the return to a release before the floor's.
func (v Status) preventsRollback(o order.Order) bool {
	if v.Level <= o.Level {
		return false
	}
	return v.Level > level.Floor || slices.ContainsFunc(v.Machines, func(m upgradestatus.Machine) bool {
		others := slices.DeleteFunc(slices.Clone(m.Report.Present), func(name string) bool { return order.SameVersion(name, o.Version) })
		return m.Server && len(others) > 0 && !slices.ContainsFunc(others, maySupportFloor)
	})
}

// maySupportFloor is also true for a version that is only a commit, because its feature level is unknown.
func maySupportFloor(name string) bool {
	parsed, err := version.ParseGeneric(name)
	return err != nil || parsed.AtLeast(version.MustParseGeneric(level.FloorRelease))
}

// reissue submits the last order again, as changed by next.
func (u *Client) reissue(ctx context.Context, skip []string, next func(Status) (order.Order, error)) error {
	return u.submit(ctx, func(v Status) (order.Order, error) {
		o, err := next(v)
		if err != nil {
			return o, err
		}
		gone := func(name string) bool {
			return !slices.ContainsFunc(v.Machines, func(m upgradestatus.Machine) bool { return m.Name == name })
		}
		o.Aborted, o.Skip = false, append(slices.DeleteFunc(o.Skip, gone), skip...)
		err = upgradestatus.Choose(&o, v.Machines)
		return o, err
	})
}

// Abort stops an upgrade after the current machine.
func (u *Client) Abort(ctx context.Context) error {
	err := u.submit(ctx, func(v Status) (order.Order, error) {
		o, err := v.last()
		o.Aborted = true
		if err == nil && v.Board.Progress.Phase == upgradestatus.Done {
			err = errors.New("the last upgrade is done: there is nothing to abort")
		}
		return o, err
	})
	if err == nil {
		u.printf("No further machines will be upgraded. Run `muster upgrade resume` to continue, or `muster upgrade rollback` to roll back.")
	}
	return err
}
