package autobackup

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/musterhq/muster/internal/linux/durable"
	"github.com/musterhq/muster/internal/security/access"
	backupv1 "github.com/musterhq/muster/proto/muster/backup/v1"
	"github.com/musterhq/muster/services/apiserver/backup"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// RecoveryKeys returns the cluster's recovery keys, the current key first.
func RecoveryKeys(view state.View) []backup.Key {
	return read[backup.RecoveryKeys](view, keysKey).value.Keys
}

// change writes the keys if edit returns true, and creates the first key if needed. It returns gRPC errors.
func (s *Service) change(ctx context.Context, edit func(*backup.RecoveryKeys) (bool, error)) (backup.RecoveryKeys, error) {
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	for {
		view, err := s.active(ctx)
		if err != nil {
			return backup.RecoveryKeys{}, err
		}
		r := read[backup.RecoveryKeys](view, keysKey)
		if r.revision == 0 {
			key, err := backup.NewKey()
			if err != nil {
				return backup.RecoveryKeys{}, err
			}
			r.value.Keys = []backup.Key{key}
		}
		changed, err := edit(&r.value)
		upToDate := !changed && r.revision != 0
		if err != nil || upToDate {
			return r.value, err
		}
		_, err = s.apply(ctx, r.put())
		if err == nil {
			return r.value, nil
		}
		if !errors.Is(err, errChanged) {
			return backup.RecoveryKeys{}, status.Error(codes.Unavailable, err.Error())
		}
	}
}

func (s *Service) keys(ctx context.Context) (backup.RecoveryKeys, error) {
	return s.change(ctx, func(*backup.RecoveryKeys) (bool, error) { return false, nil })
}

// GetKey implements BackupService.
func (s *Service) GetKey(ctx context.Context, r *backupv1.GetKeyRequest) (*backupv1.GetKeyResponse, error) {
	ring, err := s.change(ctx, func(k *backup.RecoveryKeys) (changed bool, err error) {
		if !r.GetReplace() {
			return false, nil
		}
		k.Next, err = backup.NewKey()
		return true, err
	})
	if err != nil {
		return nil, err
	}
	keys := ring.Keys
	if r.GetReplace() {
		keys = slices.Insert(keys, 0, ring.Next)
	}
	out := &backupv1.GetKeyResponse{KeyId: keys[0].ID(), ClusterId: s.config.ClusterID}
	out.File = string(backup.FormatKeys(s.config.ClusterID, keys))
	for _, key := range keys {
		out.Keys = append(out.Keys, string(key))
	}
	s.logger.Info("recovery key sent to a client", "key", out.GetKeyId(), "caller", caller(ctx))
	return out, nil
}

// ConfirmKey implements BackupService.
func (s *Service) ConfirmKey(ctx context.Context, r *backupv1.ConfirmKeyRequest) (*backupv1.ConfirmKeyResponse, error) {
	_, err := s.change(ctx, func(k *backup.RecoveryKeys) (bool, error) {
		switch {
		case k.Next != "" && k.Next.ID() == r.GetKeyId():
			k.Rotate(k.Next)
		case k.Current().ID() != r.GetKeyId():
			return false, status.Error(codes.Aborted, "the recovery key was rotated by another client: fetch it again, into another file")
		}
		k.Fetched = time.Now()
		return true, nil
	})
	if err != nil {
		return nil, err
	}
	s.logger.Info("client confirmed saving the recovery key", "key", r.GetKeyId(), "caller", caller(ctx))
	return &backupv1.ConfirmKeyResponse{}, nil
}

// copyKeys copies the keys to the data directory, where a restore finds them if the log is corrupt or no
// server is running.
func (s *Service) copyKeys(keys record[backup.RecoveryKeys]) {
	path := filepath.Join(s.config.DataDir, backup.KeyFile)
	kept := keys.value.Keys
	// A starting server has the state of its last snapshot, and keeps it without a quorum. The copy may be
	// newer, and the only key for the latest backups.
	held, _ := backup.ReadKeys(path, s.config.KeyFiles)
	if slices.Contains(held, keys.value.Current()) {
		kept = held
	}
	// Delete unwrapped copies first, in case a later step fails.
	stale, _ := filepath.Glob(path + ".*.tmp")
	old, _ := os.ReadFile(path)
	if s.config.KeyFiles.Key != "" && !json.Valid(old) {
		stale = append(stale, path)
	}
	for _, file := range stale {
		_ = os.Remove(file) // If this fails, so does the write below, which is logged.
	}
	content, err := s.config.KeyFiles.Wrap(backup.FormatKeys(s.config.ClusterID, kept))
	if err == nil {
		err = durable.ReplaceFile(path, content, 0o600)
	}
	s.copied = keys.revision
	s.uncopied = err != nil
	if err != nil {
		s.logger.Warn("copying the recovery key to the data directory failed: a restore on this server needs --key-file", "path", path, "error", err)
	}
}

func caller(ctx context.Context) string {
	user, _ := access.UserFrom(ctx)
	return user.Name
}
