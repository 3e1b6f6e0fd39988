package apiserver

import (
	"context"
	"fmt"
	"net/http"

	"google.golang.org/grpc"
	corev1 "k8s.io/api/core/v1"

	alertsv1 "github.com/musterhq/muster/proto/muster/alerts/v1"
	backupv1 "github.com/musterhq/muster/proto/muster/backup/v1"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
	sessionv1 "github.com/musterhq/muster/proto/muster/session/v1"
	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
	"github.com/musterhq/muster/services/apiserver/internal/audit"
	"github.com/musterhq/muster/services/apiserver/internal/auth"
	"github.com/musterhq/muster/services/apiserver/internal/endpoints/rpc"
	"github.com/musterhq/muster/services/apiserver/internal/features/alerts"
	"github.com/musterhq/muster/services/apiserver/internal/features/dashboard/users"
	"github.com/musterhq/muster/services/apiserver/internal/features/view/controlplane"
)

// auditMethods records the dashboard's calls that do not record themselves. It omits their requests and
// responses, which contain credentials.
func (s *Server) auditMethods(ctx context.Context, request any, info *grpc.UnaryServerInfo, handler grpc.UnaryHandler) (any, error) {
	var as auth.Request
	switch r := request.(type) {
	case *viewv1.GetControlPlaneRequest:
		as = auth.Request{Verb: "get", Resource: controlplane.Resource}
	case *viewv1.ExplainPodRequest:
		namespace, name := fmt.Sprintf("%.253s", r.GetNamespace()), fmt.Sprintf("%.253s", r.GetName())
		as = auth.Request{Verb: "get", Resource: corev1.Resource("pods"), Namespace: namespace, Name: name}
	case *backupv1.GetStatusRequest, *sessionv1.GetAccountRequest:
		as = auth.Request{Verb: "get", Path: info.FullMethod}
	case *backupv1.RequestBackupRequest, *clusterv1.CreateTokenRequest, *clusterv1.TransferLeadershipRequest,
		*backupv1.ConfigureRequest, *backupv1.GetKeyRequest, *backupv1.ConfirmKeyRequest,
		*sessionv1.CreateLoginCodeRequest, *sessionv1.LoginRequest, *sessionv1.LogoutRequest,
		*sessionv1.GetInvitationRequest, *sessionv1.AcceptInvitationRequest, *sessionv1.RenewPasswordRequest:
		as = auth.Request{Verb: "post", Path: info.FullMethod}
	case *sessionv1.ListUsersRequest, *sessionv1.InviteUserRequest, *sessionv1.ReinviteUserRequest, *sessionv1.SetRolesRequest,
		*sessionv1.RemoveUserRequest:
		as = users.Audited(request)
	case *alertsv1.ListRequest, *alertsv1.AddReceiverRequest, *alertsv1.RemoveReceiverRequest, *alertsv1.TestReceiverRequest,
		*alertsv1.AddSilenceRequest, *alertsv1.RemoveSilenceRequest, *alertsv1.HistoryRequest:
		as = alerts.Audited(request)
	default:
		return handler(ctx, request)
	}
	done := s.beginAudit(ctx, audit.Call{Request: as, URI: info.FullMethod})
	response, err := handler(ctx, request)
	done(err)
	return response, err
}

// beginAudit records a gRPC call without its request, and returns the function that records its result.
func (s *Server) beginAudit(ctx context.Context, call audit.Call) func(error) {
	entry := s.audit.BeginRPC(ctx, call)
	return func(err error) {
		if err == nil {
			entry.Completed(http.StatusOK, nil, nil)
			return
		}
		failure := rpc.StatusOf(err)
		entry.Completed(int(failure.Code), failure, nil)
	}
}
