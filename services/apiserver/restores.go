package apiserver

import (
	"context"
	"fmt"
	"slices"

	"google.golang.org/grpc"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/nodefeatures"
	"github.com/musterhq/muster/internal/restic"
	"github.com/musterhq/muster/internal/restic/remote"
	volumev1 "github.com/musterhq/muster/proto/muster/volume/v1"
	"github.com/musterhq/muster/services/apiserver/internal/agentclient"
	"github.com/musterhq/muster/services/apiserver/internal/features/autobackup"
	"github.com/musterhq/muster/services/apiserver/internal/features/restore"
	"github.com/musterhq/muster/services/apiserver/internal/store/replica"
)

// ClusterRestore restores a cluster's volumes and images along with its state.
type ClusterRestore = restore.Cluster

func (s *Server) registerRestores() {
	s.restores = restore.New(restore.Config{
		Name: s.config.Name, DataDir: s.config.DataDir, Replica: s.replica, Objects: s.objects,
		Nodes:       restoreNodes{s.agents},
		Destination: s.backups.Destination(), Keys: autobackup.RecoveryKeys,
		Inherits: func(server string) bool {
			return s.replica.IsLeader() && !slices.ContainsFunc(s.replica.Members(), func(m replica.Member) bool { return m.ID == server })
		},
		Failed: s.backups.RestoreFailed,
		Audit:  s.beginAudit,
		Logger: s.config.Logger.With("component", "restore"),
	})
	volumev1.RegisterRestoreServiceServer(s.grpc, s.restores)
}

// restoreNodes implements restore.Nodes.
type restoreNodes struct{ agents *agentclient.Client }

func (n restoreNodes) HasData(ctx context.Context, node *corev1.Node, handle string) (bool, error) {
	conn, err := n.connect(node)
	if err != nil {
		return false, err
	}
	defer conn.Close()
	return remote.HasData(ctx, conn, handle)
}

func (n restoreNodes) Restore(ctx context.Context, node *corev1.Node, volume remote.Volume, size int64, progress func(restic.Progress)) error {
	conn, err := n.connect(node)
	if err != nil {
		return err
	}
	defer conn.Close()
	return remote.Restore(ctx, conn, volume, size, progress)
}

func (n restoreNodes) connect(node *corev1.Node) (*grpc.ClientConn, error) {
	if !slices.Contains(node.Status.DeclaredFeatures, nodefeatures.VolumeData) {
		return nil, fmt.Errorf("the agent cannot restore volumes: upgrade node %s", node.Name)
	}
	return n.agents.SeriesConnection(node)
}
