package server

import (
	"context"
	"slices"

	"github.com/musterhq/muster/cmd/muster/internal/daemon/component"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/services/apiserver"
)

// apiHold returns the API server's part of a hold after repeated crashes.
func (s *controlPlane) apiHold() apiserver.Hold {
	if !s.crashes.Repeated() {
		return apiserver.Hold{}
	}
	return apiserver.Hold{Ended: s.rolesStarted, Warning: func() string {
		if s.crashes.HoldLeft() == 0 {
			return ""
		}
		return s.crashes.Advice(s.membership.Name)
	}}
}

// awaitHold returns when the roles may start. After repeated crashes, an administrator first gets time to delete
// the cause, and then the garbage collector deletes what depends on it.
func (s *controlPlane) awaitHold(ctx context.Context) {
	defer close(s.rolesStarted)
	if !s.crashes.Repeated() {
		return
	}
	if left := s.crashes.HoldLeft(); left > 0 {
		s.logger.Error("the server crashed repeatedly, so it holds back its scheduler and controllers; delete or fix the object that causes the crashes, and restart the server",
			"name", s.membership.Name, "crashes", s.crashes.Crashes, "cause", s.crashes.Cause, "until", s.crashes.HeldUntil,
			"hint", "`muster history -A` lists the recent changes, and `kubectl get deployments,statefulsets,daemonsets,jobs -A` the workloads")
		if !wait.Sleep(ctx, left) {
			return
		}
	}
	manager := component.ControllerManager()
	if !slices.ContainsFunc(s.config.Roles, func(r component.Role) bool { return r.Name == manager.Name }) {
		return
	}
	s.logger.Info("finishing pending deletions before the scheduler and the controllers start", "name", s.membership.Name, "crashes", s.crashes.Crashes)
	err := component.CleanUp(ctx, component.Instance{Own: s.pairs[manager.Pair], Servers: s.apiAddresses(), Logger: s.config.Logger})
	if err != nil && ctx.Err() == nil {
		s.logger.Warn("finishing pending deletions failed; starting the controllers anyway", "name", s.membership.Name, "error", err)
	}
}
