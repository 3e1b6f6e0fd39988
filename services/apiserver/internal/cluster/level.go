package cluster

import (
	"context"
	"encoding/json"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/musterhq/muster/internal/model/settings"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// AnnouncedLevel returns the highest feature level that a server announced at its last start, or 1.
func AnnouncedLevel(view state.View, server string) uint32 {
	level, _ := announcedLevel(view, server)
	return level
}

// announcedLevel also returns since when the server supports the level.
func announcedLevel(view state.View, server string) (level uint32, since time.Time) {
	var a Addresses
	if entry, ok := view.Get(state.Key{Resource: serversTable, Name: server}); !ok || json.Unmarshal(entry.Value(), &a) != nil {
		return 1, time.Time{}
	}
	return max(a.Level, 1), a.LevelSince
}

// RaiseFeatureLevel implements ClusterService.
func (s *Service) RaiseFeatureLevel(ctx context.Context, r *clusterv1.RaiseFeatureLevelRequest) (*clusterv1.RaiseFeatureLevelResponse, error) {
	view, err := s.config.Replica.Read(ctx)
	if err != nil {
		return nil, status.Error(codes.Unavailable, err.Error())
	}
	if why, _ := upgradeOf(view); why != "" {
		return nil, status.Errorf(codes.FailedPrecondition, "%s, and raising the feature level would prevent a rollback: finish the upgrade or roll it back first (`muster upgrade status`)", why)
	}
	level, err := s.config.Replica.RaiseLevel(ctx, r.GetLevel())
	if err != nil {
		return nil, status.Error(codes.FailedPrecondition, err.Error())
	}
	return &clusterv1.RaiseFeatureLevelResponse{Level: level}, nil
}

// raiseLevel raises the feature level once all servers have supported a higher one, and the last upgrade has
// been finished, for RaiseLevelAfter. Until then each server can be rolled back.
func (s *Service) raiseLevel(ctx context.Context) {
	view := s.config.Replica.Store().View()
	level, since := raisable(view, s.config.Members())
	after := settings.Or(s.config.Settings.Get().RaiseLevelAfter, s.config.RaiseLevelAfter)
	if after <= 0 || level <= view.Level() || s.clock.Left(since, after) > 0 {
		return
	}
	if unfinished, finished := upgradeOf(view); unfinished != "" || (!finished.IsZero() && s.clock.Left(finished, after) > 0) {
		return
	}
	if _, err := s.config.Replica.RaiseLevel(ctx, level); err != nil {
		s.logger.Warn("raising the feature level failed; `muster upgrade confirm` reports the cause",
			"server", s.config.Name, "level", level, "error", err)
	}
}

// raisable returns the highest level that all members support, and since when.
func raisable(view state.View, members []RaftMember) (level uint32, since time.Time) {
	for i, m := range members {
		supports, from := announcedLevel(view, m.ID)
		if i == 0 || supports < level {
			level = supports
		}
		if from.After(since) {
			since = from
		}
	}
	return level, since
}
