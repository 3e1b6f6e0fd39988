// Package capture takes the moment before an update: it has the nodes copy an application's volumes into their trash, or
// requests a backup of large volumes.
package capture

import (
	"context"
	"fmt"
	"log/slog"
	"net/url"
	"strconv"
	"strings"
	"sync"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/application"
	"github.com/musterhq/muster/internal/process/fair"
	"github.com/musterhq/muster/internal/security/access"
	recoveryv1 "github.com/musterhq/muster/proto/muster/recovery/v1"
	"github.com/musterhq/muster/services/apiserver/internal/audit"
	"github.com/musterhq/muster/services/apiserver/internal/endpoints/rpc"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/autobackup"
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
	Backups *autobackup.Service
	// IsClusterAdmin is the check that admits a user to the methods of backups.
	IsClusterAdmin func(access.User) bool
	// Audit records a call in the audit log, and returns the function that records its result.
	Audit  func(context.Context, audit.Call) func(error)
	Logger *slog.Logger
}

// Service implements CaptureService.
type Service struct {
	recoveryv1.UnimplementedCaptureServiceServer
	cfg   Config
	slots *fair.Slots
	// progress has a string for the application.ID of each running capture.
	progress sync.Map
}

// New returns a Service.
func New(cfg Config) *Service {
	return &Service{cfg: cfg, slots: fair.NewSlots(sharedCaptures, spareCaptures)}
}

// Capture implements CaptureService. The audit log shows it as a subresource of PVCs.
func (s *Service) Capture(ctx context.Context, r *recoveryv1.CaptureRequest) (_ *recoveryv1.CaptureResponse, err error) {
	query := url.Values{"application": {fmt.Sprintf("%.253s", r.GetApplication())}, "revision": {strconv.Itoa(int(r.GetRevision()))}}
	done := s.cfg.Audit(ctx, audit.Call{URI: recoveryv1.CaptureService_Capture_FullMethodName + "?" + query.Encode(), Version: "v1",
		Verb: "create", Resource: corev1.Resource("persistentvolumeclaims"), Subresource: "capture", Namespace: fmt.Sprintf("%.253s", r.GetNamespace())})
	defer func() { done(err) }()
	response, err := s.capture(ctx, r)
	return response, rpc.Refused(err)
}

func (s *Service) capture(ctx context.Context, r *recoveryv1.CaptureRequest) (*recoveryv1.CaptureResponse, error) {
	id, err := s.authorizedID(ctx, r.GetNamespace(), r.GetApplication())
	if err != nil {
		return nil, err
	}
	defer s.progress.Delete(id)
	u := update{Service: s, id: id, revision: int(r.GetRevision())}
	return save(ctx, u, r.GetForce() || !s.cfg.Backups.HasOneDestination())
}

// GetCaptureProgress implements CaptureService.
func (s *Service) GetCaptureProgress(ctx context.Context, r *recoveryv1.GetCaptureProgressRequest) (*recoveryv1.GetCaptureProgressResponse, error) {
	id, err := s.authorizedID(ctx, r.GetNamespace(), r.GetApplication())
	if err != nil {
		return nil, rpc.Refused(err)
	}
	value, _ := s.progress.Load(id)
	text, _ := value.(string)
	return &recoveryv1.GetCaptureProgressResponse{Progress: text}, nil
}

// authorizedID returns the application KIND/NAME if the caller may update it.
func (s *Service) authorizedID(ctx context.Context, namespace, text string) (application.ID, error) {
	kind, name, _ := strings.Cut(text, "/")
	id := application.ID{Namespace: namespace, Kind: application.Kind(kind), Name: name}
	if id.Namespace == "" || id.Name == "" || (id.Kind != application.Compose && id.Kind != application.Manifests) {
		return id, status.Error(codes.InvalidArgument, "a namespace and an application, as compose/NAME or manifests/NAME, are required")
	}
	return id, s.authorize(ctx, "update", "configmaps", id.Namespace, id.RecordName())
}

func (s *Service) authorize(ctx context.Context, verb, resource, namespace, name string) error {
	kind, _ := s.cfg.Objects.Kinds().ByStoreResource(resource) // Built-in kinds are always served.
	return s.cfg.Objects.Authorize(ctx, verb, objects.Target{Kind: kind, Namespace: namespace, Name: name})
}
