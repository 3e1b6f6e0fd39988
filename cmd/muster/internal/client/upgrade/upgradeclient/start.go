package upgradeclient

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/grpccall"
	"github.com/musterhq/muster/cmd/muster/internal/client/cluster/rotate"
	"github.com/musterhq/muster/cmd/muster/internal/client/image"
	"github.com/musterhq/muster/cmd/muster/internal/client/upgrade/order"
	"github.com/musterhq/muster/cmd/muster/internal/client/upgrade/release"
	"github.com/musterhq/muster/cmd/muster/internal/client/upgrade/upgradestatus"
	"github.com/musterhq/muster/internal/model/level"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
	rotationv1 "github.com/musterhq/muster/proto/muster/rotation/v1"
)

// Start uploads the binaries in sources and submits a new upgrade. An order without a version gets that of the binaries.
func (u *Client) Start(ctx context.Context, o order.Order, sources []release.Source) error {
	before, err := u.Status(ctx)
	if err != nil {
		return err
	}
	if before.Board.Progress.Phase == upgradestatus.Running {
		return errRunning
	}
	if err := checkServersAtFloor(before.members.GetMembers()); err != nil {
		return err
	}
	// A stopped upgrade may need a new order, and a rotation cannot finish until the upgrade has.
	if before.Board.Progress.Phase != upgradestatus.Stopped {
		if err := checkNoRotation(ctx, rotationv1.NewRotationServiceClient(u.client.Conn())); err != nil {
			return err
		}
	}
	o.Binaries = map[string]order.Binary{}
	o.Level = max(before.Level, level.Floor) // The command of v0.6.0 rejects a rollback above this level.
	programs, err := u.readPrograms(ctx, &o, sources, before.Machines)
	defer programs.close()
	if err != nil {
		return err
	}
	if err := upgradestatus.Choose(&o, before.Machines); err != nil { // fail before the upload
		return err
	}
	if err := u.upload(ctx, programs, before.Order.Binaries); err != nil {
		return err
	}
	return u.submit(ctx, func(now Status) (order.Order, error) {
		if now.Board.Progress.Phase == upgradestatus.Running {
			return o, errRunning
		}
		err := upgradestatus.Choose(&o, now.Machines)
		return o, err
	})
}

var errRunning = errors.New("an upgrade is running: `muster upgrade status` shows it, and `muster upgrade abort` stops it")

// upload pushes the binaries to all servers, and removes those of the previous upgrade.
func (u *Client) upload(ctx context.Context, programs []*release.Program, old map[string]order.Binary) error {
	servers, err := image.Targets(ctx, u.cluster, u.access)
	if err != nil {
		return err
	}
	for _, p := range programs {
		maps.DeleteFunc(old, func(_ string, b order.Binary) bool { return b == p.Binary })
		var failures []error
		accepted := slices.DeleteFunc(slices.Clone(servers), func(server image.Target) bool {
			err := p.Push(ctx, server)
			failures = append(failures, err)
			return err != nil
		})
		if len(accepted) == 0 {
			return fmt.Errorf("no server accepted the binary: %w", errors.Join(failures...))
		}
		u.printf("The binary for %s (sha256 %s) is on %d of %d servers", p.Arch, p.SHA256, len(accepted), len(servers))
		servers = accepted
	}
	for _, b := range old {
		if len(programs) > 0 {
			_ = release.Remove(ctx, servers[0], b) // A blob that remains only takes space.
		}
	}
	return nil
}

// checkServersAtFloor rejects a rolling upgrade during which the upgraded servers would not serve.
func checkServersAtFloor(members []*clusterv1.Member) error {
	for _, m := range members {
		if m.GetLevel() < level.Floor {
			return fmt.Errorf("server %s runs a release before %s: upgrade the cluster with that release's muster command first, "+
				"or follow \"Upgrade from before %[2]s\" in the manual", m.GetId(), level.FloorRelease)
		}
	}
	return nil
}

// checkNoRotation rejects an upgrade during a key rotation.
func checkNoRotation(ctx context.Context, cluster rotationv1.RotationServiceClient) error {
	ctx, cancel := context.WithTimeout(ctx, grpccall.Timeout)
	defer cancel()
	s, err := cluster.Status(ctx, &rotationv1.StatusRequest{})
	if err != nil {
		return grpccall.Wrap("get rotation status", err)
	}
	if s.GetPhase() != rotationv1.Phase_PHASE_UNSPECIFIED {
		return fmt.Errorf("cannot start an upgrade while %s is being rotated: `muster rotate status` shows the remaining steps", rotate.KeyOf(s.GetKey()).Name)
	}
	return nil
}
