package cluster

import (
	"bufio"
	"context"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
	"github.com/musterhq/muster/services/apiserver/internal/auth/enrollment"
	"github.com/musterhq/muster/services/apiserver/internal/cluster/rotation"
	"github.com/musterhq/muster/services/apiserver/internal/store/snapshotfile"
)

const (
	// partSize is how much of a backup is sent at once, in bytes.
	partSize = 256 << 10
	// beginTimeout limits the linearizable read at the start of a backup.
	beginTimeout = 10 * time.Second
)

// The tables of automatic backups.
const (
	// BackupsTable holds each server's destination and its status.
	BackupsTable = "_backups"
	// BackupDestinationsTable holds the destinations that the cluster has used, with their credentials. Unencrypted
	// backups omit it, but every restore keeps it.
	BackupDestinationsTable = "_backupdestinations"
	// RecoveryKeyTable holds the key that encrypts backups.
	RecoveryKeyTable = "_recoverykey"
	// VolumeBackupsTable holds the last backup of each volume, with its repository's password.
	VolumeBackupsTable = "_volumebackups"
	// RestorePasswordsTable holds the repository passwords of pending restores. Unencrypted backups omit it, but
	// every restore keeps it.
	RestorePasswordsTable = "_restorepasswords"
	// KeptSecretsTable holds the values of deleted Secrets. Every backup omits it, as it omits the history that leads to them.
	KeptSecretsTable = "_keptsecrets"
)

// KeyTables returns the tables with the cluster's own keys. Unencrypted backups omit them.
func KeyTables() []string { return append(IdentityTables(), RecoveryKeyTable) }

// IdentityTables returns the KeyTables that a restore keeps only with the old identity.
func IdentityTables() []string { return append(rotation.Tables(), VolumeBackupsTable) }

// ServerTables returns the tables about servers and join tokens, which a restore drops.
func ServerTables() []string {
	return []string{serversTable, TokensTable, BackupsTable, enrollment.ServersTable}
}

// SaveSnapshot implements ClusterService. The view is immutable, so writes continue while it is streamed at
// the client's pace.
func (s *Service) SaveSnapshot(_ *clusterv1.SaveSnapshotRequest, stream grpc.ServerStreamingServer[clusterv1.SaveSnapshotResponse]) error {
	ctx, cancel := context.WithTimeout(stream.Context(), beginTimeout)
	defer cancel()
	view, err := s.config.Replica.Read(ctx)
	if err != nil {
		return status.Errorf(codes.Unavailable, "save snapshot: %v", err)
	}
	image := view.Image().Without(append(KeyTables(), RestorePasswordsTable, KeptSecretsTable, BackupDestinationsTable)...)
	header := snapshotfile.Header{
		Cluster: s.config.ClusterID, Server: s.config.Name,
		Revision: image.Revision(), Index: image.Index(), Entries: image.Entries(), Time: time.Now().UTC(),
	}
	out := bufio.NewWriterSize(parts{stream}, partSize)
	if err := snapshotfile.Write(out, header, image.Write); err != nil {
		return status.Errorf(codes.Aborted, "save snapshot: %v", err)
	}
	if err := out.Flush(); err != nil {
		return status.Errorf(codes.Aborted, "save snapshot: %v", err)
	}
	s.logger.Info("snapshot sent to a client", "caller", callerName(stream.Context()), "revision", header.Revision, "entries", header.Entries)
	return nil
}

// parts sends writes as messages.
type parts struct {
	stream grpc.ServerStreamingServer[clusterv1.SaveSnapshotResponse]
}

// Write splits b into parts, because a frame may be larger than the buffer in front.
func (p parts) Write(b []byte) (int, error) {
	for sent := 0; sent < len(b); {
		n := min(len(b)-sent, partSize)
		// gRPC has encoded the message when Send returns.
		if err := p.stream.Send(&clusterv1.SaveSnapshotResponse{Content: b[sent : sent+n]}); err != nil {
			return sent, err
		}
		sent += n
	}
	return len(b), nil
}
