package apiserver

import (
	"context"
	"slices"

	backupv1 "github.com/musterhq/muster/proto/muster/backup/v1"
	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
	"github.com/musterhq/muster/services/apiserver/backup"
	"github.com/musterhq/muster/services/apiserver/internal/features/alerts"
	"github.com/musterhq/muster/services/apiserver/internal/features/diagnosis"
	"github.com/musterhq/muster/services/apiserver/internal/features/view"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// newViews returns the ViewService. The alerts are created later, because they search with it.
func (s *Server) newViews() *view.Service {
	f := &s.features
	return view.New(view.Config{
		Objects: s.objects, Store: s.replica.Store(), Authorizer: s.authorizer, Audit: s.audit,
		ControlPlane: s.controlPlaneProblems, ConnectNode: s.agents.BorrowNode, Held: s.config.Hold.Warning,
		OtherProblems: func() []*viewv1.Problem { return f.alerts.Problems() },
		Incidents:     func(v state.View) diagnosis.Incidents { return f.alerts.Incidents(v) },
		Dismissed:     alerts.DismissedNotices,
		Obstacle:      s.Obstacle,
	})
}

// controlPlaneProblems returns the state of the control plane. It describes each volume only while backups fail or skip
// their pause, because that decodes all PersistentVolumes.
func (s *Server) controlPlaneProblems(ctx context.Context) (*viewv1.GetControlPlaneResponse, error) {
	status, err := s.controlPlane().Status(ctx)
	fails := slices.ContainsFunc(status.GetBackups().GetPlaces(), func(p *backupv1.Place) bool { return p.GetProblem() != "" })
	if fails || (err == nil && backup.HasUnpaused(s.replica.Store().View())) {
		status.Backups, err = s.features.backups.GetStatus(ctx, &backupv1.GetStatusRequest{Volumes: true})
	}
	return status, err
}
