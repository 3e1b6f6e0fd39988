package apiserver

import (
	"context"
	"os"
	"time"

	"github.com/musterhq/muster/internal/model/level"
	"github.com/musterhq/muster/internal/process/tick"
	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/services/apiserver/internal/migrate"
	"github.com/musterhq/muster/services/apiserver/internal/store/replica"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// floorCopyInterval is how often a server that has a copy of an older release's data checks the feature level.
const floorCopyInterval = time.Second

// Obstacle returns why this server has a quorum but does not serve, or nil. The usual cause is a server of an older release.
func (s *Server) Obstacle() error { return s.replica.Obstacle() }

// atFloor returns a loop that starts when the server's state is at the floor. Until then, the older release must be able to
// read the server's files, and a read that waits does not mean that the quorum is lost.
func (s *Server) atFloor(run loop) loop {
	return func(ctx context.Context) error {
		if !s.replica.AwaitFloor(ctx) {
			return nil
		}
		return run(ctx)
	}
}

// migration returns what the steps of a migration read and write.
func (s *Server) migration(view state.View) migrate.Cluster {
	return migrate.Cluster{
		Objects: s.objects, Store: s.replica.Replica, View: view, Logger: s.logger,
		UnreachableSeconds: s.config.DefaultTolerations.Unreachable,
	}
}

// migrateToFloor converts the data of older releases.
func (s *Server) migrateToFloor(ctx context.Context, view state.View) error {
	return migrate.ToFloor(access.AsServer(ctx, s.config.Name, ""), s.migration(view))
}

// migrateBeforeRaise prepares the state for a higher feature level.
func (s *Server) migrateBeforeRaise(ctx context.Context, to uint32) error {
	return migrate.BeforeRaise(access.AsServer(ctx, s.config.Name, ""), s.migration(s.replica.Store().View()), to)
}

// copyBelowFloor keeps the data of an older release, before the replica is opened.
func (s *Server) copyBelowFloor(config replica.Config) error {
	if config.InMemory {
		return nil
	}
	copied, err := replica.CopyBelowFloor(config)
	if copied {
		s.logger.Info("the data of the older release was copied; the copy is removed when the upgrade is confirmed",
			"path", replica.FloorCopy(config.Dir))
	}
	return err
}

// removeFloorCopy removes the copy of an older release's data when the upgrade is confirmed. The copy has old keys, and may
// have Secrets that are not encrypted.
func (s *Server) removeFloorCopy(ctx context.Context) error {
	path := replica.FloorCopy(s.raftDir())
	if _, err := os.Stat(path); err != nil || s.config.InMemory {
		return nil
	}
	for s.replica.Store().View().Level() <= level.Floor {
		if !tick.Wait(ctx, floorCopyInterval) {
			return nil
		}
	}
	if err := os.RemoveAll(path); err != nil {
		s.logger.Warn("removing the copy of the older release's data failed", "path", path, "error", err)
	}
	return nil
}
