package apiserver

import (
	"context"
	"slices"

	backupv1 "github.com/musterhq/muster/proto/muster/backup/v1"
	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
	"github.com/musterhq/muster/services/apiserver/internal/features/alerts"
	"github.com/musterhq/muster/services/apiserver/internal/features/view"
)

// newViews returns the ViewService. other returns the problems that other features have found, and may be nil.
func (s *Server) newViews(other func() []*viewv1.Problem) *view.Service {
	return view.New(view.Config{
		Objects: s.objects, Store: s.replica.Store(), Authorizer: s.authorizer, Audit: s.audit,
		ControlPlane: s.controlPlaneProblems, ConnectNode: s.agents.BorrowNode, OtherProblems: other, Held: s.config.Hold.Warning,
		Dismissed: alerts.DismissedNotices,
	})
}

// controlPlaneProblems returns the state of the control plane. It describes each volume only while backups fail,
// because that decodes all PersistentVolumes.
func (s *Server) controlPlaneProblems(ctx context.Context) (*viewv1.GetControlPlaneResponse, error) {
	status, err := s.controlPlane().Status(ctx)
	if slices.ContainsFunc(status.GetBackups().GetPlaces(), func(p *backupv1.Place) bool { return p.GetProblem() != "" }) {
		status.Backups, err = s.features.backups.GetStatus(ctx, &backupv1.GetStatusRequest{Volumes: true})
	}
	return status, err
}
