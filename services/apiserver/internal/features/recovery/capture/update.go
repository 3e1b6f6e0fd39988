package capture

import (
	"context"
	"errors"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/musterhq/muster/internal/model/application"
	"github.com/musterhq/muster/internal/process/fair"
	"github.com/musterhq/muster/internal/security/access"
	recoveryv1 "github.com/musterhq/muster/proto/muster/recovery/v1"
	trashv1 "github.com/musterhq/muster/proto/muster/trash/v1"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/autobackup"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// errHidden replaces an error that may describe the destination, for a user who is no administrator.
var errHidden = errors.New("it has failed, and the server's log says why")

// update is one call of Capture. It implements saver.
type update struct {
	*Service

	id application.ID
	// revision is the number of the revision that is about to be replaced.
	revision int
}

// subject is what an attempt saves. Each attempt reads it again, because the previous attempt may have taken long.
type subject struct {
	view    state.View
	volumes []volume
	omitted []string
	// moment is nil if there is nothing to save.
	moment *trashv1.Moment
}

func (u update) subject(ctx context.Context) (s subject, err error) {
	s.view, err = u.cfg.Replica.Read(ctx)
	if err != nil {
		return s, status.Error(codes.Unavailable, err.Error())
	}
	s.volumes, s.omitted = volumesOf(s.view, u.id)
	if len(s.volumes) == 0 {
		return s, nil
	}
	for _, v := range s.volumes { // A pod could read the volume, and could be what a hook runs in.
		if err := u.authorize(ctx, "create", "pods", v.claim.Namespace, ""); err != nil {
			return s, err
		}
	}
	s.moment, err = newMoment(s.view, u.id, u.revision)
	return s, err
}

func (u update) report(progress string) { u.progress.Store(u.id, progress) }

func (u update) copyToTrash(ctx context.Context, force bool) (_ *recoveryv1.CaptureResponse, tooLarge bool, _ error) {
	u.report("waiting for other captures")
	user, _ := access.UserFrom(ctx)
	release, err := u.slots.Acquire(ctx, fair.TenantOf(user.Name))
	if err != nil {
		return nil, false, status.FromContextError(err).Err()
	}
	defer release()
	s, err := u.subject(ctx)
	if err != nil || s.moment == nil {
		return &recoveryv1.CaptureResponse{Skipped: recoveryv1.Skip_SKIP_NOT_APPLICABLE}, false, err
	}
	parts, skipped := divide(s.view, s.volumes, s.moment)
	if skipped != nil {
		return skipped, false, nil
	}
	u.report("copying the volumes on their nodes")
	c := &capture{Config: u.cfg, parts: parts, pods: podsOf(s.view, s.volumes), force: force}
	response := c.run(ctx, s.moment)
	u.complete(response, s)
	return response, c.tooLarge, nil
}

func (u update) backUp(ctx context.Context, patience time.Duration) (*recoveryv1.CaptureResponse, error) {
	s, err := u.subject(ctx)
	if err != nil || s.moment == nil {
		return &recoveryv1.CaptureResponse{Skipped: recoveryv1.Skip_SKIP_NOT_APPLICABLE}, err
	}
	request := autobackup.Update{Namespace: u.id.Namespace, Moment: s.moment, Patience: patience, Report: u.report}
	request.Check = func(view state.View) error {
		_, err := newMoment(view, u.id, u.revision)
		return err
	}
	for _, v := range s.volumes {
		request.Volumes = append(request.Volumes, v.pv.Name)
	}
	together, err := u.cfg.Backups.BackUpForUpdate(ctx, request)
	if err != nil {
		return nil, u.explain(ctx, err)
	}
	response := &recoveryv1.CaptureResponse{Moment: s.moment.GetId(), Revision: s.moment.GetRevision(), Backup: true}
	if !together {
		response.Warnings = []string{"the volumes may show different instants"}
	}
	u.complete(response, s)
	return response, nil
}

// explain logs the failure of a backup, and returns what the caller may know of it.
func (u update) explain(ctx context.Context, err error) error {
	_, isUnavailable := errors.AsType[autobackup.UnavailableError](err)
	if isUnavailable || status.Code(err) == codes.Aborted || ctx.Err() != nil {
		return err
	}
	u.cfg.Logger.Warn("the backup before an update failed", "namespace", u.id.Namespace, "name", u.id.Name, "error", err)
	if user, _ := access.UserFrom(ctx); !u.cfg.IsClusterAdmin(user) {
		return errHidden
	}
	return err
}

// complete adds what both ways have in common.
func (u update) complete(response *recoveryv1.CaptureResponse, s subject) {
	response.Omitted = s.omitted
	if slices.ContainsFunc(s.volumes, func(v volume) bool { return v.claim.Namespace != u.id.Namespace }) {
		response.Revision = 0 // A restore finds revisions only in the namespace of the PVCs.
	}
}
