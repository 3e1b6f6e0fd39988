package apiserver

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"google.golang.org/grpc"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/membership/join"
	"github.com/musterhq/muster/internal/model/nodefeatures"
	"github.com/musterhq/muster/internal/restic"
	"github.com/musterhq/muster/internal/restic/remote"
	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/internal/security/pki"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
	volumev1 "github.com/musterhq/muster/proto/muster/volume/v1"
	"github.com/musterhq/muster/services/apiserver/internal/agentclient"
	"github.com/musterhq/muster/services/apiserver/internal/features/clustersettings"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/autobackup"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/instant"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/restore"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
)

// BackupConfig configures the schedule and destination of automatic backups.
type BackupConfig = autobackup.Settings

// DefaultBackupInterval is the value of BackupConfig.Every that lets the retention decide.
const DefaultBackupInterval = autobackup.DefaultEvery

func (s *Server) wireBackups() (err error) {
	s.features.backups, err = autobackup.New(autobackup.Config{
		Settings: s.config.Backups, Name: s.config.Name, ClusterID: s.config.ClusterID, DataDir: s.config.DataDir, Replica: s.replica,
		KeyFiles: s.config.KeyFiles,
		Members:  s.memberNames,
		Cluster: autobackup.Cluster{
			Live: s.config.Settings, Loaded: s.features.settings.Loaded(), Read: clustersettings.Read, Update: s.features.settings.Update,
			Peers: s.backupPeers,
		},
		Data: autobackup.Volumes{
			Backup:      volumeAgents{s.agents}.backUp,
			Capture:     instant.Coordinator{Agents: s.agents, Logger: s.config.Logger.With("component", "backup")}.Capture,
			Evaluate:    volumeAgents{s.agents}.evaluateHostPath,
			Pinned:      restore.Pinned,
			ImagesDir:   filepath.Join(s.config.DataDir, "images"),
			FetchImages: func(ctx context.Context) error { return s.features.images.FetchMissing(ctx) },
		},
		Warn: s.recordBackupEvent, Logger: s.config.Logger,
	})
	if err != nil {
		return err
	}
	return s.config.Metrics.Register(s.features.backups)
}

// backupPeers returns the other servers, for the test of a destination.
func (s *Server) backupPeers(ctx context.Context) (peers []autobackup.Peer, err error) {
	listed, err := s.cluster.ListMembers(ctx, &clusterv1.ListMembersRequest{WithState: true})
	for _, m := range listed.GetMembers() {
		if m.GetId() == s.config.Name {
			continue
		}
		peer := autobackup.Peer{Name: m.GetId()}
		if m.GetState() != clusterv1.MemberState_MEMBER_STATE_UNREACHABLE {
			peer.Connect = func() (*grpc.ClientConn, error) {
				return join.Connect(m.GetApiAddress(), s.config.KeyPair.PeerTLS(pki.IsServer, "h2"), s.config.Dial)
			}
		}
		peers = append(peers, peer)
	}
	return peers, err
}

// recordBackupEvent records a warning event about this server. Like node events, it is in the default
// namespace.
func (s *Server) recordBackupEvent(ctx context.Context, reason, message string) error {
	now := metav1.Now()
	event := &corev1.Event{
		Namespace: metav1.NamespaceDefault, GenerateName: "backup-",
		InvolvedObject: corev1.ObjectReference{Kind: "Server", Name: s.config.Name},
		Type:           corev1.EventTypeWarning, Reason: reason, Message: message,
		Source: corev1.EventSource{Component: "backup", Host: s.config.Name}, FirstTimestamp: now, LastTimestamp: now, Count: 1,
	}
	kind, ok := s.objects.Kinds().Of(event)
	if !ok {
		return errors.New("events are not served")
	}
	ctx = access.AsServer(ctx, s.config.Name, "")
	_, err := s.objects.Create(ctx, objects.Target{Kind: kind, Namespace: event.Namespace}, event, false)
	return err
}

// ClusterRestore restores a cluster's volumes and images along with its state.
type ClusterRestore = restore.Cluster

func (s *Server) wireRestores() {
	s.features.restores = restore.New(restore.Config{
		Name: s.config.Name, DataDir: s.config.DataDir, ClusterID: s.config.ClusterID, Replica: s.replica, Objects: s.objects,
		Nodes:        volumeAgents{s.agents},
		Destinations: s.features.backups, Keys: autobackup.RecoveryKeys,
		Inherits: func(server string) bool {
			return s.replica.IsLeader() && !slices.Contains(s.memberNames(), server)
		},
		Failed: s.features.backups.RestoreFailed,
		Audit:  s.beginAudit,
		Logger: s.config.Logger.With("component", "restore"),
	})
}

// volumeAgents calls the agents that back up and restore volumes. It implements restore.Nodes.
type volumeAgents struct{ agents *agentclient.Client }

func (n volumeAgents) HasData(ctx context.Context, node *corev1.Node, handle string) (bool, error) {
	conn, err := n.connect(node)
	if err != nil {
		return false, err
	}
	defer conn.Close()
	return remote.HasData(ctx, conn, handle)
}

func (n volumeAgents) InspectHostPath(ctx context.Context, node *corev1.Node, path string) (exists, hasData bool, err error) {
	conn, err := n.connect(node)
	if err != nil {
		return false, false, err
	}
	defer conn.Close()
	return remote.InspectHostPath(ctx, conn, path)
}

func (n volumeAgents) evaluateHostPath(ctx context.Context, node *corev1.Node, path string) (*volumev1.EvaluateHostPathResponse, error) {
	conn, err := n.connect(node)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	return remote.EvaluateHostPath(ctx, conn, path)
}

func (n volumeAgents) Restore(
	ctx context.Context, node *corev1.Node, volume remote.Volume, size int64, progress func(restic.Progress),
) error {
	conn, err := n.connect(node)
	if err != nil {
		return err
	}
	defer conn.Close()
	return remote.Restore(ctx, conn, volume, size, progress)
}

func (n volumeAgents) connect(node *corev1.Node) (*grpc.ClientConn, error) {
	if !slices.Contains(node.Status.DeclaredFeatures, nodefeatures.VolumeData) {
		return nil, fmt.Errorf("the agent cannot restore volumes: upgrade node %s", node.Name)
	}
	return n.agents.ConnectNode(node)
}

// backUp backs up a group of a node's volumes, and returns a result for each.
func (n volumeAgents) backUp(
	ctx context.Context, node *corev1.Node, volumes []remote.Volume, progress func(handle string, p restic.Progress),
) []remote.Result {
	conn, err := n.agents.ConnectNode(node)
	if err != nil {
		return slices.Repeat([]remote.Result{{Err: err}}, len(volumes))
	}
	defer func() { _ = conn.Close() }()
	return remote.Backup(ctx, conn, volumes, progress)
}
