package apiserver

import (
	"context"
	"errors"
	"path/filepath"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/services/apiserver/internal/features/autobackup"
	"github.com/musterhq/muster/services/apiserver/internal/features/restore"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
)

// BackupConfig configures the schedule and destination of automatic backups.
type BackupConfig = autobackup.Settings

func (s *Server) wireBackups() (err error) {
	s.backups, err = autobackup.New(autobackup.Config{
		Settings: s.config.Backups, Name: s.config.Name, ClusterID: s.config.ClusterID, DataDir: s.config.DataDir, Replica: s.replica,
		KeyFiles: s.config.KeyFiles,
		Members: func() (names []string) {
			for _, m := range s.replica.Members() {
				names = append(names, m.ID)
			}
			return names
		},
		Data: autobackup.Volumes{
			Backup:      s.agents.BackUpVolumes,
			Pinned:      restore.Pinned,
			ImagesDir:   filepath.Join(s.config.DataDir, "images"),
			FetchImages: func(ctx context.Context) error { return s.images.FetchMissing(ctx) },
		},
		Warn: s.recordBackupEvent, Logger: s.config.Logger,
	})
	if err != nil {
		return err
	}
	return s.config.Metrics.Register(s.backups)
}

// recordBackupEvent records a warning event about this server. Like node events, it is in the default
// namespace.
func (s *Server) recordBackupEvent(ctx context.Context, reason, message string) error {
	now := metav1.Now()
	event := &corev1.Event{
		ObjectMeta:     metav1.ObjectMeta{Namespace: metav1.NamespaceDefault, GenerateName: "backup-"},
		InvolvedObject: corev1.ObjectReference{Kind: "Server", Name: s.config.Name},
		Type:           corev1.EventTypeWarning, Reason: reason, Message: message,
		Source: corev1.EventSource{Component: "backup", Host: s.config.Name}, FirstTimestamp: now, LastTimestamp: now, Count: 1,
	}
	kind, ok := s.objects.Kinds().Of(event)
	if !ok {
		return errors.New("events are not served")
	}
	id := pki.ServerIdentity(s.config.Name)
	ctx = access.WithUser(ctx, access.User{Name: id.User, Groups: id.Groups})
	_, err := s.objects.Create(ctx, objects.Target{Kind: kind, Namespace: event.Namespace}, event, false)
	return err
}
