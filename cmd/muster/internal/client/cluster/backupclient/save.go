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
	// Unencrypted omits the encryption, and the cluster's keys.
	Unencrypted bool
	// Kubeconfig is the file with the user's credentials. The recovery key is saved next to it.
	Kubeconfig string
	// KeyFile is set once Save has saved the recovery key there.
	KeyFile string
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

// begin requests the snapshot and returns a function that yields its chunks.
func (s *Saver) begin(ctx context.Context, conn grpc.ClientConnInterface) (next func() ([]byte, error), keys []backup.Key, err error) {
	if !s.Unencrypted {
		return s.beginEncrypted(ctx, backupv1.NewBackupServiceClient(conn))
	}
	stream, err := clusterv1.NewClusterServiceClient(conn).SaveSnapshot(ctx, &clusterv1.SaveSnapshotRequest{})
	return func() ([]byte, error) {
		part, err := stream.Recv()
		return part.GetContent(), err
	}, nil, err
}

// beginEncrypted saves the recovery key first if no client has yet, because the file would be lost with the servers.
func (s *Saver) beginEncrypted(ctx context.Context, client backupv1.BackupServiceClient) (func() ([]byte, error), []backup.Key, error) {
	stream, err := client.Save(ctx, &backupv1.SaveRequest{})
	if err != nil {
		return nil, nil, err
	}
	first, err := stream.Recv()
	if status.Code(err) == codes.FailedPrecondition {
		return nil, nil, fmt.Errorf("the server cannot encrypt the backup: %s. For a file in which all Secrets are unencrypted, add --encrypt=false",
			status.Convert(err).Message())
	}
	if err == nil && !first.GetKeyFetched() {
		s.KeyFile, err = FetchKeys(ctx, client, s.Kubeconfig)
	}
	return func() ([]byte, error) {
		part, err := stream.Recv()
		return part.GetContent(), err
	}, []backup.Key{backup.Key(first.GetKey())}, err
}
