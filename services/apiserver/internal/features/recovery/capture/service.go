// Package capture takes the moment before an update: it has the nodes copy an application's volumes into their trash.
package capture

import (
	"context"
	"fmt"
	"log/slog"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/application"
	"github.com/musterhq/muster/internal/model/level"
	"github.com/musterhq/muster/internal/process/fair"
	"github.com/musterhq/muster/internal/security/access"
	recoveryv1 "github.com/musterhq/muster/proto/muster/recovery/v1"
	"github.com/musterhq/muster/services/apiserver/internal/audit"
	"github.com/musterhq/muster/services/apiserver/internal/auth"
	"github.com/musterhq/muster/services/apiserver/internal/endpoints/rpc"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/instant"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
)

// A server runs sharedCaptures at a time, and spareCaptures more for tenants that have none running.
const sharedCaptures, spareCaptures = 4, 4

// Config configures a Service.
type Config struct {
	Replica objects.Replica
	Objects *objects.Service
	Agents  instant.Agents
	// Audit records a call in the audit log, and returns the function that records its result.
	Audit  func(context.Context, audit.Call) func(error)
	Logger *slog.Logger
}

// Service implements CaptureService.
type Service struct {
	recoveryv1.UnimplementedCaptureServiceServer
	cfg   Config
	slots *fair.Slots
}

// New returns a Service.
func New(cfg Config) *Service {
	return &Service{cfg: cfg, slots: fair.NewSlots(sharedCaptures, spareCaptures)}
}

// Capture implements CaptureService. The audit log shows it as a subresource of PVCs.
func (s *Service) Capture(ctx context.Context, r *recoveryv1.CaptureRequest) (_ *recoveryv1.CaptureResponse, err error) {
	query := url.Values{"application": {fmt.Sprintf("%.253s", r.GetApplication())}, "revision": {strconv.Itoa(int(r.GetRevision()))}}
	done := s.cfg.Audit(ctx, audit.Call{URI: recoveryv1.CaptureService_Capture_FullMethodName + "?" + query.Encode(), Version: "v1",
		Request: auth.Request{
			Verb: "create", Resource: corev1.Resource("persistentvolumeclaims"), Subresource: "capture", Namespace: fmt.Sprintf("%.253s", r.GetNamespace()),
		}})
	defer func() { done(err) }()
	response, err := s.capture(ctx, r)
	return response, rpc.Refused(err)
}

func (s *Service) capture(ctx context.Context, r *recoveryv1.CaptureRequest) (*recoveryv1.CaptureResponse, error) {
	kind, name, _ := strings.Cut(r.GetApplication(), "/")
	id := application.ID{Namespace: r.GetNamespace(), Kind: application.Kind(kind), Name: name}
	if id.Namespace == "" || id.Name == "" || (id.Kind != application.Compose && id.Kind != application.Manifests) {
		return nil, status.Error(codes.InvalidArgument, "a namespace and an application, as compose/NAME or manifests/NAME, are required")
	}
	if err := s.authorize(ctx, "update", "configmaps", id.Namespace, id.RecordName()); err != nil {
		return nil, err
	}
	user, _ := access.UserFrom(ctx)
	release, err := s.slots.Acquire(ctx, fair.TenantOf(user.Name))
	if err != nil {
		return nil, status.FromContextError(err).Err()
	}
	defer release()
	view, err := s.cfg.Replica.Read(ctx)
	if err != nil {
		return nil, status.Error(codes.Unavailable, err.Error())
	}
	volumes, omitted := volumesOf(view, id)
	if view.Level() < level.Moments || len(volumes) == 0 {
		return &recoveryv1.CaptureResponse{Skipped: recoveryv1.Skip_SKIP_NOT_APPLICABLE}, nil
	}
	for _, v := range volumes { // A pod could read the volume, and could be what a hook runs in.
		if err := s.authorize(ctx, "create", "pods", v.claim.Namespace, ""); err != nil {
			return nil, err
		}
	}
	moment, err := newMoment(view, id, int(r.GetRevision()))
	if err != nil {
		return nil, err
	}
	parts, skipped := divide(view, volumes, moment)
	if skipped != nil {
		return skipped, nil
	}
	c := &capture{Config: s.cfg, parts: parts, pods: podsOf(view, volumes), force: r.GetForce()}
	response := c.run(ctx, moment)
	response.Omitted = omitted
	if slices.ContainsFunc(volumes, func(v volume) bool { return v.claim.Namespace != id.Namespace }) {
		response.Revision = 0 // A restore finds revisions only in the namespace of the PVCs.
	}
	return response, nil
}

func (s *Service) authorize(ctx context.Context, verb, resource, namespace, name string) error {
	kind, _ := s.cfg.Objects.Kinds().ByStoreResource(resource) // Built-in kinds are always served.
	return s.cfg.Objects.Authorize(ctx, verb, objects.Target{Kind: kind, Namespace: namespace, Name: name})
}
