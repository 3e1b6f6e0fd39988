package restore

import (
	"context"
	"fmt"
	"net/url"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/musterhq/muster/internal/security/access"
	volumev1 "github.com/musterhq/muster/proto/muster/volume/v1"
	"github.com/musterhq/muster/services/apiserver/internal/audit"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/plan"
)

type report = volumev1.RestoreNamespaceResponse

// The states of a report.
const (
	selected  = volumev1.RestoreNamespaceResponse_STATE_SELECTED
	created   = volumev1.RestoreNamespaceResponse_STATE_CREATED
	exists    = volumev1.RestoreNamespaceResponse_STATE_EXISTS
	failed    = volumev1.RestoreNamespaceResponse_STATE_FAILED
	waiting   = volumev1.RestoreNamespaceResponse_STATE_WAITING
	restoring = volumev1.RestoreNamespaceResponse_STATE_RESTORING
	restored  = volumev1.RestoreNamespaceResponse_STATE_RESTORED
	skipped   = volumev1.RestoreNamespaceResponse_STATE_SKIPPED
)

// RestoreNamespace implements RestoreService.
func (s *Service) RestoreNamespace(r *volumev1.RestoreNamespaceRequest, stream grpc.ServerStreamingServer[report]) error {
	ctx := stream.Context()
	return s.call(ctx, volumev1.RestoreService_RestoreNamespace_FullMethodName, r, func(n *namespace) error {
		user, _ := access.UserFrom(ctx)
		file := n.saved.Backups[n.saved.Base()].Name
		s.config.Logger.Info("restoring from a backup",
			"file", file, "namespace", r.GetNamespace(), "claim", r.GetClaim(), "into", n.into, "caller", user.Name)
		n.send = stream.Send
		if err := n.restore(ctx); err != nil {
			return err
		}
		// Free the backup's objects, because the transfers may take hours.
		n.saved = plan.Restore{}
		n.data = nil
		return s.follow(ctx, n.requested, stream.Send)
	})
}

// call audits and validates a call, and passes what the backups have for it to do.
func (s *Service) call(ctx context.Context, method string, r *volumev1.RestoreNamespaceRequest, do func(*namespace) error) (err error) {
	done := s.auditCall(ctx, method, map[string]string{
		"namespace": r.GetNamespace(),
		"pvc":       r.GetClaim(),
		"into":      r.GetTargetNamespace(),
		"as":        r.GetTargetClaim(),
		"from":      r.GetBackup(),
	})
	defer func() { done(err) }()
	if r.GetNamespace() == "" || (r.GetTargetClaim() != "" && r.GetClaim() == "") {
		return status.Error(codes.InvalidArgument, "namespace is required, and target_claim requires claim")
	}
	n, err := s.read(ctx, r)
	if err != nil {
		return err
	}
	return do(n)
}

// auditCall begins the audit record of a call, and returns the function that records its result. The arguments must not
// include keys.
func (s *Service) auditCall(ctx context.Context, method string, arguments map[string]string) func(error) {
	query := url.Values{}
	for name, value := range arguments {
		if value != "" {
			query.Set(name, fmt.Sprintf("%.253s", value))
		}
	}
	return s.config.Audit(ctx, audit.Call{
		Verb: "post", Path: method,
		URI: method + "?" + query.Encode(),
	})
}

// PreviewRestore implements RestoreService.
func (s *Service) PreviewRestore(r *volumev1.PreviewRestoreRequest, stream grpc.ServerStreamingServer[volumev1.PreviewRestoreResponse]) error {
	const method = volumev1.RestoreService_PreviewRestore_FullMethodName
	return s.call(stream.Context(), method, r.GetRestore(), func(n *namespace) error {
		n.dryRun = true
		n.send = func(step *report) error { return stream.Send(&volumev1.PreviewRestoreResponse{Step: step}) }
		return n.restore(stream.Context())
	})
}
