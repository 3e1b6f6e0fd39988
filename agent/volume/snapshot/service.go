package snapshot

import (
	"context"
	"errors"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/musterhq/muster/agent/volume/directory"
	"github.com/musterhq/muster/agent/volume/driver"
	"github.com/musterhq/muster/internal/process/budget"
	volumev1 "github.com/musterhq/muster/proto/muster/volume/v1"
)

// The limits of a request.
const (
	maxSnapshots = 256
	maxHandle    = 200
)

// Service implements SnapshotService.
type Service struct {
	volumev1.UnimplementedSnapshotServiceServer
	Manager *Manager
}

// CreateSnapshots implements SnapshotService.
func (s Service) CreateSnapshots(ctx context.Context, req *volumev1.CreateSnapshotsRequest) (*volumev1.CreateSnapshotsResponse, error) {
	specs := req.GetSnapshots()
	if len(specs) > maxSnapshots {
		return nil, status.Errorf(codes.InvalidArgument, "at most %d snapshots can be taken together", maxSnapshots)
	}
	volumes := map[string]string{}
	for _, spec := range specs {
		if err := errors.Join(checkHandle(spec.GetHandle()), checkHandle(spec.GetVolume())); err != nil {
			return nil, status.Error(codes.InvalidArgument, err.Error())
		}
		if _, repeated := volumes[spec.GetHandle()]; repeated {
			return nil, status.Errorf(codes.InvalidArgument, "snapshot %s is listed twice", spec.GetHandle())
		}
		volumes[spec.GetHandle()] = spec.GetVolume()
	}
	records, err := s.Manager.create(ctx, volumes)
	if err != nil {
		return nil, toStatus(err)
	}
	response := &volumev1.CreateSnapshotsResponse{}
	for _, spec := range specs {
		r := records[spec.GetHandle()]
		response.Snapshots = append(response.Snapshots, &volumev1.SnapshotInfo{
			Handle: spec.GetHandle(), Time: timestamppb.New(r.Time), SizeBytes: r.Size, Pause: durationpb.New(r.Pause),
		})
	}
	return response, nil
}

// DeleteSnapshot implements SnapshotService.
func (s Service) DeleteSnapshot(_ context.Context, req *volumev1.DeleteSnapshotRequest) (*volumev1.DeleteSnapshotResponse, error) {
	if err := checkHandle(req.GetHandle()); err != nil {
		return nil, status.Error(codes.InvalidArgument, err.Error())
	}
	if err := s.Manager.delete(req.GetHandle()); err != nil {
		return nil, toStatus(err)
	}
	return &volumev1.DeleteSnapshotResponse{}, nil
}

// ListSnapshots implements SnapshotService.
func (s Service) ListSnapshots(context.Context, *volumev1.ListSnapshotsRequest) (*volumev1.ListSnapshotsResponse, error) {
	if err := s.Manager.publish(); err != nil {
		return nil, toStatus(err)
	}
	dir := s.Manager.path("")
	handles, err := directory.Driver{Dir: dir}.Volumes()
	if err != nil {
		return nil, toStatus(err)
	}
	return &volumev1.ListSnapshotsResponse{Handles: handles, Directory: dir}, nil
}

func checkHandle(handle string) error {
	if len(handle) > maxHandle {
		return errors.New("a handle is longer than 200 bytes")
	}
	return directory.CheckHandle(handle)
}

func toStatus(err error) error {
	for cause, code := range map[error]codes.Code{
		ErrNoData: codes.NotFound, ErrNoSpace: codes.ResourceExhausted, ErrTooBusy: codes.FailedPrecondition,
		errNested: codes.FailedPrecondition, errNeeded: codes.FailedPrecondition, errOtherVolume: codes.AlreadyExists,
		errInProgress: codes.Aborted, errStarting: codes.Unavailable, driver.ErrLost: codes.NotFound,
		budget.ErrExceeded: codes.FailedPrecondition,
	} {
		if errors.Is(err, cause) {
			return status.Error(code, err.Error())
		}
	}
	return status.FromContextError(err).Err()
}
