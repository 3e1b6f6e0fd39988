package points

import (
	"cmp"
	"context"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/volumebinding"
	recoveryv1 "github.com/musterhq/muster/proto/muster/recovery/v1"
	"github.com/musterhq/muster/services/apiserver/internal/endpoints/rpc"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/stored"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// GetProgress implements RecoveryService.
func (s *Service) GetProgress(ctx context.Context, request *recoveryv1.GetProgressRequest) (*recoveryv1.GetProgressResponse, error) {
	view, err := s.readAudited(ctx, recoveryv1.RecoveryService_GetProgress_FullMethodName, "get", request.GetNamespace(), request.GetClaim())
	if err != nil {
		return nil, rpc.Refused(err)
	}
	c := claimOf(view, request.GetNamespace(), request.GetClaim())
	if c == nil {
		return nil, rpc.Refused(apierrors.NewNotFound(corev1.Resource(claims), request.GetClaim()))
	}
	out := &recoveryv1.GetProgressResponse{Phase: recoveryv1.Phase_PHASE_COPYING, Volume: c.Spec.VolumeName}
	if r := replacementOf(view, c.Namespace, c.Name); r != nil && r.concerns(c) {
		s.describeReplacement(ctx, view, r, c.Name, out)
		return out, nil
	}
	switch {
	case !awaitsData(c, stored.BoundVolume(view, c)):
		out.Phase = recoveryv1.Phase_PHASE_IDLE
	case awaitsPod(view, c):
		out.Phase = recoveryv1.Phase_PHASE_AWAITING_POD
		out.Message = "PVC " + c.Name + " gets its data when a pod uses the PVC." + s.warningOf(ctx, view, c.Namespace, ref{c.Name, c.UID})
	default:
		out.Message = "PVC " + c.Name + " is waiting for the data." + s.warningOf(ctx, view, c.Namespace, ref{c.Name, c.UID})
	}
	return out, nil
}

func (s *Service) describeReplacement(ctx context.Context, view state.View, r *replacement, name string, out *recoveryv1.GetProgressResponse) {
	p := r.partOf(name)
	out.Copy = p.Copy.Name
	warning := s.warningOf(ctx, view, r.Namespace, p.Copy)
	switch {
	case r.Failure != "":
		out.Phase = recoveryv1.Phase_PHASE_FAILED
		out.Message = newStep(view, r, time.Now()).describeFailure() + warning
		return
	case !r.Ended.IsZero():
		out.Phase = recoveryv1.Phase_PHASE_AWAITING_DEPLOYMENT
		warning = ""
	case r.Exchanged:
		out.Phase = recoveryv1.Phase_PHASE_RESTARTING
		warning = ""
	}
	waiting := decide(view, r, s.ClusterID, time.Now()).waiting
	out.Message = strings.TrimSpace(cmp.Or(waiting, "The restore is about to continue.")) + warning
}

// awaitsPod reports whether nothing has requested a volume for a PVC.
func awaitsPod(view state.View, c *claim) bool {
	requested := c.Annotations[localvolume.AnnotationProvisionOn] != "" || c.Annotations[volumebinding.AnnotationProvisioner] != ""
	if c.Spec.VolumeName != "" || requested || len(users(view, c)) > 0 {
		return false
	}
	return volumebinding.Restores(c) || !isLocal(view, c)
}

// warningOf returns a PVC's latest warning event as an addition to a message, if the caller may list events.
func (s *Service) warningOf(ctx context.Context, view state.View, namespace string, about ref) string {
	const events = "events"
	if s.Objects.Authorize(ctx, "list", s.target(events, namespace, "")) != nil {
		return ""
	}
	var latest time.Time
	var text string
	for e := range stored.List[corev1.Event](view, events, namespace) {
		if e.Reason == "FailedBinding" { // A restore from the trash creates the PVC just before its volume.
			continue
		}
		if e.InvolvedObject.UID == about.UID && e.Type == corev1.EventTypeWarning && !e.LastTimestamp.Time.Before(latest) {
			latest = e.LastTimestamp.Time
			text = " Last warning: " + e.Message
		}
	}
	return text
}
