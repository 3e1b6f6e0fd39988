// Package encryptionservice implements EncryptionService, which reports the status of encryption at rest and
// requests key rotations. Each replica does the work itself.
package encryptionservice

import (
	"context"
	"errors"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	encryptionv1 "github.com/musterhq/muster/proto/muster/encryption/v1"
	"github.com/musterhq/muster/services/apiserver/internal/store/floor"
	"github.com/musterhq/muster/services/apiserver/internal/store/replica"
)

// Service implements EncryptionService.
type Service struct {
	encryptionv1.UnimplementedEncryptionServiceServer
	Replica *floor.Replica
}

// ListDisks implements EncryptionService.
func (s Service) ListDisks(ctx context.Context, _ *encryptionv1.ListDisksRequest) (*encryptionv1.ListDisksResponse, error) {
	return &encryptionv1.ListDisksResponse{Disks: s.Replica.Disks(ctx)}, nil
}

// RotateKeys implements EncryptionService.
func (s Service) RotateKeys(ctx context.Context, _ *encryptionv1.RotateKeysRequest) (*encryptionv1.RotateKeysResponse, error) {
	if err := s.Replica.WaitReady(ctx); err != nil {
		return nil, status.Error(codes.Unavailable, err.Error())
	}
	rotation, err := s.Replica.RotateKeys(ctx)
	switch {
	case errors.Is(err, replica.ErrDiskFull):
		return nil, status.Error(codes.FailedPrecondition, err.Error())
	case err != nil:
		return nil, status.Error(codes.Unavailable, err.Error())
	}
	return &encryptionv1.RotateKeysResponse{Rotation: rotation}, nil
}
