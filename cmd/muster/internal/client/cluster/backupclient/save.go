package backupclient

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/grpccall"
	backupv1 "github.com/musterhq/muster/proto/muster/backup/v1"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
	"github.com/musterhq/muster/services/apiserver/backup"
)

// Saver saves one snapshot of a running cluster to a file.
type Saver struct {
	Path string
	// Encrypt applies only if Explicit is set. Otherwise the cluster decides.
	Encrypt, Explicit bool
	Warning           string
}

// Save writes the snapshot to s.Path.
func (s *Saver) Save(ctx context.Context, conn grpc.ClientConnInterface) (*backup.Summary, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	// Only the first response has a deadline, because the rest depends on the snapshot's size.
	firstResponse := time.AfterFunc(grpccall.Timeout, func() { cancel(grpccall.ErrNoResponse) })
	defer firstResponse.Stop()
	next, keys, err := s.begin(ctx, conn)
	if errors.Is(context.Cause(ctx), grpccall.ErrNoResponse) {
		return nil, fmt.Errorf("save snapshot: %w", grpccall.ErrNoResponse)
	} else if err != nil {
		return nil, grpccall.Wrap("save snapshot", err)
	}
	return backup.Save(s.Path, func() ([]byte, error) {
		part, err := next()
		switch {
		case err == nil:
			firstResponse.Stop()
		case errors.Is(context.Cause(ctx), grpccall.ErrNoResponse):
			err = grpccall.ErrNoResponse
		case !errors.Is(err, io.EOF):
			err = grpccall.Wrap("receive snapshot", err)
		}
		return part, err
	}, keys...)
}

// begin requests the snapshot and returns a function that yields its chunks. The snapshot is unencrypted only
// if the user chose that, or if the cluster reports that an encrypted one could not be restored.
func (s *Saver) begin(ctx context.Context, conn grpc.ClientConnInterface) (next func() ([]byte, error), keys []backup.Key, err error) {
	if s.Encrypt || !s.Explicit {
		next, keys, err = s.beginEncrypted(ctx, conn)
		why := status.Convert(err).Message()
		switch status.Code(err) {
		case codes.FailedPrecondition:
		case codes.Unimplemented:
			why = "the server's version does not support encrypted snapshots"
		default:
			return next, keys, err
		}
		if s.Explicit {
			return nil, nil, errors.New("--encrypt: " + why)
		}
		s.Warning = fmt.Sprintf("%s is not encrypted and contains all Secrets; %s", s.Path, why)
	}
	stream, err := clusterv1.NewClusterServiceClient(conn).SaveSnapshot(ctx, &clusterv1.SaveSnapshotRequest{})
	return func() ([]byte, error) {
		part, err := stream.Recv()
		return part.GetContent(), err
	}, nil, err
}

func (s *Saver) beginEncrypted(ctx context.Context, conn grpc.ClientConnInterface) (func() ([]byte, error), []backup.Key, error) {
	stream, err := backupv1.NewBackupServiceClient(conn).Save(ctx, &backupv1.SaveRequest{OnlyIfFetched: !s.Explicit})
	if err != nil {
		return nil, nil, err
	}
	first, err := stream.Recv()
	if err == nil && !first.GetKeyFetched() {
		s.Warning = backup.Reminder
	}
	return func() ([]byte, error) {
		part, err := stream.Recv()
		return part.GetContent(), err
	}, []backup.Key{backup.Key(first.GetKey())}, err
}
