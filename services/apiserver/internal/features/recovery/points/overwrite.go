package points

import (
	"context"
	"time"

	"google.golang.org/grpc/status"

	"github.com/musterhq/muster/internal/process/wait"
	recoveryv1 "github.com/musterhq/muster/proto/muster/recovery/v1"
	trashv1 "github.com/musterhq/muster/proto/muster/trash/v1"
	"github.com/musterhq/muster/services/apiserver/internal/endpoints/rpc"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/stored"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/transfer"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
)

// overwriteTimeout is shorter than the time for which released clients wait for TrashService.Restore.
const overwriteTimeout = time.Minute

// ReplaceFromTrash is transfer.Trash.Replace. TrashService stops no pod, so it declines a PVC that is in use.
func (s *Service) ReplaceFromTrash(ctx context.Context, r *trashv1.RestoreRequest) (volume string, ok bool, err error) {
	j := &job{Service: s, method: trashv1.TrashService_Restore_FullMethodName, anyEntry: true, response: &recoveryv1.RestoreResponse{}}
	j.request = &recoveryv1.RestoreRequest{Namespace: r.GetNamespace(), Claim: r.GetClaim(), Point: "trash/" + r.GetNode() + "/" + r.GetId(), InPlace: true}
	ctx = objects.WithManager(ctx, transfer.Manager)
	if j.planned, err = j.plan(ctx); err != nil {
		return "", false, nil //nolint:nilerr // The caller deletes the PVC instead, or says why it cannot.
	}
	if len(users(j.view, j.present)) > 0 || !canKeep(j.view, stored.BoundVolume(j.view, j.present)) {
		return "", false, nil
	}
	done := j.audit(ctx, claims, "trash", r.GetClaim())
	defer func() { done(err) }()
	if err := s.start(ctx, []*job{j}, &replacement{}); err != nil {
		return "", true, rpc.Refused(err)
	}
	volume, err = s.awaitReplacement(ctx, r.GetNamespace(), r.GetClaim())
	return volume, true, err
}

func (s *Service) awaitReplacement(ctx context.Context, namespace, name string) (volume string, _ error) {
	for deadline := time.Now().Add(overwriteTimeout); wait.Sleep(ctx, pollInterval/5); {
		view, err := s.Replica.Read(ctx)
		if err != nil {
			continue
		}
		r := replacementOf(view, namespace, name)
		switch c := claimOf(view, namespace, name); {
		case c == nil:
			return "", rejection("PVC %s was deleted", name)
		case r == nil:
			return c.Spec.VolumeName, nil
		case r.Failure != "":
			return "", rejection("%s", newStep(view, r, time.Now()).describeFailure())
		case time.Now().After(deadline):
			return "", rejection("PVC %s is still waiting for its data: see `muster status`", name)
		}
	}
	return "", status.FromContextError(ctx.Err()).Err()
}
