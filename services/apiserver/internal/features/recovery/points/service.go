// Package points presents the snapshots, backups and trash entries of a PersistentVolumeClaim (PVC) as restore points,
// groups them into moments, and restores them into new PVCs or in place. See DESIGN.md.
package points

import (
	"context"
	"fmt"
	"log/slog"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/security/access"
	recoveryv1 "github.com/musterhq/muster/proto/muster/recovery/v1"
	undov1 "github.com/musterhq/muster/proto/muster/undo/v1"
	"github.com/musterhq/muster/services/apiserver/internal/audit"
	"github.com/musterhq/muster/services/apiserver/internal/endpoints/rpc"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/restore"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/stored"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/transfer"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

const (
	claims     = "persistentvolumeclaims"
	volumes    = "persistentvolumes"
	pods       = "pods"
	namespaces = "namespaces"
)

type claim = corev1.PersistentVolumeClaim

// Service implements RecoveryService.
type Service struct {
	recoveryv1.UnimplementedRecoveryServiceServer

	// Name is this server's name.
	Name      string
	ClusterID string
	Replica   objects.Replica
	IsLeader  func() bool
	Objects   *objects.Service
	Trash     *transfer.Trash
	Transfers *transfer.Service
	// Deletions is the method of UndoService.
	Deletions func(context.Context, *undov1.ListDeletionsRequest) (*undov1.ListDeletionsResponse, error)
	Backups   *restore.Service
	// IsClusterAdmin is the check that admits a user to the methods of backups.
	IsClusterAdmin func(access.User) bool
	// Audit records a call in the audit log, and returns the function that records its result.
	Audit  func(context.Context, audit.Call) func(error)
	Logger *slog.Logger
}

func (s *Service) target(resource, namespace, name string) objects.Target {
	kind, _ := s.Objects.Kinds().ByStoreResource(resource) // Built-in kinds are always served.
	return objects.Target{Kind: kind, Namespace: namespace, Name: name}
}

// read returns the latest state if the caller may apply a verb to a PVC, or to all PVCs if name is empty.
func (s *Service) read(ctx context.Context, verb, namespace, name string) (view state.View, err error) {
	if err := s.Objects.Authorize(ctx, verb, s.target(claims, namespace, name)); err != nil {
		return view, err
	}
	view, err = s.Replica.Read(ctx)
	if err != nil {
		return view, status.Error(codes.Unavailable, err.Error())
	}
	return view, nil
}

// readAudited is read for a method that only reads.
func (s *Service) readAudited(ctx context.Context, method, verb, namespace, name string) (state.View, error) {
	done := s.Audit(ctx, audit.Call{URI: method, Version: "v1",
		Verb: verb, Resource: corev1.Resource(claims), Namespace: fmt.Sprintf("%.253s", namespace), Name: fmt.Sprintf("%.253s", name)})
	view, err := s.read(ctx, verb, namespace, name)
	done(rpc.Refused(err))
	return view, err
}

func claimOf(view state.View, namespace, name string) *claim {
	return stored.Get[claim](view, claims, namespace, name)
}

func rejection(format string, args ...any) error {
	return status.Errorf(codes.FailedPrecondition, format, args...)
}
