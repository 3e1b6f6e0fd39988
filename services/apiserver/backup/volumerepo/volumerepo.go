// Package volumerepo lays out a cluster's volume backups in a destination. The directory volumes/CLUSTER holds:
//
//	HANDLE/      the restic repository of a volume
//	HANDLE.age   its password, encrypted to the recovery key
//	BACKUP.txt   the inventory of the cluster's backup BACKUP.age: its PVCs, repositories and snapshots
package volumerepo

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"strings"
	"sync"

	"github.com/musterhq/muster/internal/model/diskpolicy"
	"github.com/musterhq/muster/internal/restic"
	"github.com/musterhq/muster/services/apiserver/backup"
	"github.com/musterhq/muster/services/apiserver/backup/storage"
)

const (
	ageSuffix       = ".age"
	inventorySuffix = ".txt"
)

var handleForm = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^[0-9A-Za-z][0-9A-Za-z._-]{0,199}$`)
})

// ValidHandle reports whether a volume handle can name a repository.
func ValidHandle(handle string) bool {
	ext := path.Ext(handle)
	return handleForm().MatchString(handle) && ext != ageSuffix && ext != inventorySuffix && ext != ".tmp"
}

// Set is the repositories of one cluster in one destination.
type Set struct {
	Tree storage.Tree
	// Cluster is the cluster's backup.ShortID.
	Cluster string
	// Keys are the recovery keys, the current key first.
	Keys []backup.Key
	// Admit, if set, can reject a backup's upload of that many bytes.
	Admit func(bytes int64) error
}

func (s Set) dir() string { return "volumes/" + s.Cluster }

// Path returns the path of a volume's repository in the destination.
func (s Set) Path(handle string) string { return s.dir() + "/" + handle }

// Open opens a volume's repository, creates it if needed, and returns its password. known is the password in the
// cluster's state, or "". It repairs a lost or damaged password file.
func (s Set) Open(ctx context.Context, handle, known string) (*restic.Repository, string, error) {
	files := backend{s.Tree, s.Path(handle) + "/", diskpolicy.VolumeBackupMargin, s.Admit}
	password, err := s.password(ctx, handle)
	repair := err != nil && known != "" && !errors.Is(err, storage.ErrStalled)
	switch {
	case repair:
		password = known
	case errors.Is(err, fs.ErrNotExist):
		if password, err = s.newPassword(ctx, handle, files); err != nil {
			return nil, "", err
		}
	case err != nil:
		return nil, "", err
	}
	repository, err := restic.Init(ctx, files, password)
	if err == nil && repair {
		err = s.savePassword(ctx, handle, password)
	}
	if err != nil {
		return nil, "", fmt.Errorf("open repository %s: %w", s.Path(handle), err)
	}
	return repository, password, nil
}

// OpenExisting opens a volume's repository with its password file.
func (s Set) OpenExisting(ctx context.Context, handle string) (*restic.Repository, error) {
	password, err := s.password(ctx, handle)
	if err != nil {
		return nil, err
	}
	return restic.Open(ctx, Backend(s.Tree, s.Path(handle)), password)
}

// handlesIn returns the repositories in a listing of the cluster's directory.
func handlesIn(files []storage.File) (handles []string) {
	for _, f := range files {
		handle, ok := strings.CutSuffix(f.Name, ageSuffix)
		if ok && (ValidHandle(handle) || handle == backup.RegistryHandle) {
			handles = append(handles, handle)
		}
	}
	return handles
}

// newPassword stores the password of a repository that does not exist yet.
func (s Set) newPassword(ctx context.Context, handle string, files restic.Backend) (string, error) {
	if keys, err := files.List(ctx, "keys"); err != nil {
		return "", err
	} else if len(keys) > 0 {
		return "", fmt.Errorf("the password file of repository %s is missing: put it back, or move the repository away", s.Path(handle))
	}
	password := restic.NewPassword()
	return password, s.savePassword(ctx, handle, password)
}

// password reads a password file, and encrypts it again if the recovery key was rotated.
func (s Set) password(ctx context.Context, handle string) (string, error) {
	const maxSize = 4096
	name := s.Path(handle) + ageSuffix
	file, err := s.Tree.Load(ctx, name, 0, maxSize)
	if err != nil {
		return "", fmt.Errorf("read password file %s: %w", name, err)
	}
	text, keyID, err := backup.Decrypt(file, s.Keys)
	if err != nil {
		return "", fmt.Errorf("read password file %s: %w", name, err)
	}
	password := strings.TrimSpace(string(text))
	if keyID != s.Keys[0].ID() {
		err = s.savePassword(ctx, handle, password)
	}
	return password, err
}

func (s Set) savePassword(ctx context.Context, handle, password string) error {
	name := s.Path(handle) + ageSuffix
	file, err := s.Keys[0].Encrypt([]byte(password + "\n"))
	if err == nil {
		err = s.Tree.Save(ctx, name, file)
	}
	if err != nil {
		return fmt.Errorf("save password file %s: %w", name, err)
	}
	return nil
}
