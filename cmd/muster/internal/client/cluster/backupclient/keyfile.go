package backupclient

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/musterhq/muster/cmd/muster/internal/client/recoverykey"
	"github.com/musterhq/muster/internal/linux/durable"
	backupv1 "github.com/musterhq/muster/proto/muster/backup/v1"
	"github.com/musterhq/muster/services/apiserver/backup"
)

// SaveKeys writes the keys to path with mode 0600, and then reports to the cluster that they are saved. It never
// overwrites a file with other content.
func SaveKeys(ctx context.Context, client backupv1.BackupServiceClient, path string, keys *backupv1.GetKeyResponse) error {
	if err := CheckKeyFile(path, keys); err != nil {
		return fmt.Errorf("write recovery key: %w", err)
	}
	if err := durable.ReplaceFile(path, FormatKeys(keys), 0o600); err != nil {
		return fmt.Errorf("write recovery key: %w", err)
	}
	return ConfirmKeys(ctx, client, keys)
}

// FetchKeys saves the cluster's recovery keys in their default file, and returns its path.
func FetchKeys(ctx context.Context, client backupv1.BackupServiceClient, kubeconfig string) (string, error) {
	keys, err := Call(ctx, "fetch recovery key", client.GetKey, &backupv1.GetKeyRequest{})
	if err != nil {
		return "", err
	}
	path, err := DefaultKeyFile(kubeconfig, keys)
	if err != nil {
		return "", err
	}
	return path, SaveKeys(ctx, client, path, keys)
}

// ConfirmKeys reports to the cluster that the keys are saved.
func ConfirmKeys(ctx context.Context, client backupv1.BackupServiceClient, keys *backupv1.GetKeyResponse) error {
	_, err := Call(ctx, "confirm recovery key", client.ConfirmKey, &backupv1.ConfirmKeyRequest{KeyId: keys.GetKeyId()})
	return err
}

// CheckKeyFile returns an error if writing the keys to path would lose anything.
func CheckKeyFile(path string, keys *backupv1.GetKeyResponse) error {
	return backup.CheckReplaceKeys(path, keysOf(keys))
}

// FormatKeys returns the content of a key file.
func FormatKeys(keys *backupv1.GetKeyResponse) []byte {
	return backup.FormatKeys(keys.GetClusterId(), keysOf(keys))
}

// KeySaved returns the message for a user whose key was saved in path.
func KeySaved(path string) string {
	return fmt.Sprintf("Saved the recovery key in %s. Store a copy away from this computer and the servers, such as in a password manager: "+
		"a restore needs that key.", path)
}

func keysOf(got *backupv1.GetKeyResponse) (keys []backup.Key) {
	for _, key := range got.GetKeys() {
		keys = append(keys, backup.Key(key))
	}
	return keys
}

// DefaultKeyFile returns where the keys are saved unless the user names a file, and creates its directory. kubeconfig
// is the file with the user's credentials. If the usual name has other keys, the name also gets the key's ID.
func DefaultKeyFile(kubeconfig string, keys *backupv1.GetKeyResponse) (string, error) {
	dir, err := keyDir(kubeconfig)
	if err == nil {
		err = os.MkdirAll(dir, 0o700)
	}
	if err != nil {
		return "", fmt.Errorf("choose a directory for the recovery key: %w: name a file instead, as in `muster backup key FILE`", err)
	}
	id := backup.ShortID(keys.GetClusterId())
	name := fmt.Sprintf(recoverykey.FileName, id)
	if CheckKeyFile(filepath.Join(dir, name), keys) != nil {
		name = fmt.Sprintf(recoverykey.FileName, id+"-"+keys.GetKeyId())
	}
	if !filepath.IsLocal(name) || filepath.Base(name) != name {
		return "", errors.New("the server returned an invalid cluster ID")
	}
	return filepath.Join(dir, name), nil
}

// keyDir returns the kubeconfig's directory if that is a place for a key, and otherwise ~/.kube.
func keyDir(kubeconfig string) (string, error) {
	home, homeErr := recoverykey.HomeDir()
	info, err := os.Stat(kubeconfig)
	if err != nil || !info.Mode().IsRegular() { // A pipe, or a pod's service account.
		return home, homeErr
	}
	dir, err := filepath.Abs(filepath.Dir(kubeconfig))
	if err != nil || isInProject(dir) || isDataDir(dir) || !isWritable(dir) {
		return home, homeErr
	}
	return dir, nil
}

// projectFiles mark the root of a directory tree that is uploaded, built or committed.
var projectFiles = []string{".git", "compose.yaml", "compose.yml", "docker-compose.yaml", "docker-compose.yml", "Dockerfile", "Containerfile"}

// isInProject reports whether dir is in the working directory or in a project.
func isInProject(dir string) bool {
	working, _ := os.Stat(".")
	for parent := filepath.Dir(dir); parent != dir; dir, parent = parent, filepath.Dir(parent) {
		info, err := os.Stat(dir)
		if err == nil && os.SameFile(info, working) {
			return true
		}
		if hasAny(dir, projectFiles...) {
			return true
		}
	}
	return false
}

// isDataDir reports whether dir belongs to a server or to a cluster of `muster dev`, and so is deleted with it.
func isDataDir(dir string) bool { return hasAny(dir, "raft", "cluster.json") }

func hasAny(dir string, names ...string) bool {
	return slices.ContainsFunc(names, func(name string) bool {
		_, err := os.Lstat(filepath.Join(dir, name))
		return err == nil
	})
}

func isWritable(dir string) bool {
	probe, err := os.CreateTemp(dir, ".muster-")
	if err != nil {
		return false
	}
	_ = probe.Close()
	return os.Remove(probe.Name()) == nil
}

// SavedKeys returns the keys of each default key file on this computer, whichever cluster it belongs to. kubeconfig is
// the value of --kubeconfig, which may be empty. Unreadable files are skipped.
func SavedKeys(kubeconfig string) (files [][]backup.Key) {
	for _, path := range recoverykey.DefaultFiles(kubeconfig) {
		keys := keysOwnedBy([]int{0, os.Geteuid()}, path, backup.KeyFiles{})
		if len(keys) > 0 {
			files = append(files, keys)
		}
	}
	return files
}
