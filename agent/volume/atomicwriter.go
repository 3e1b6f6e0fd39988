package volume

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/musterhq/muster/internal/linux/durable"
	"github.com/musterhq/muster/internal/linux/safedir"
)

// The names that Kubernetes gives the current generation of a volume's files.
const (
	dataLink    = "..data"
	newDataLink = "..data_tmp"
	// generationPrefix starts the names of the directories that dataLink points to.
	generationPrefix = "..data-"
)

// writeFiles updates a volume's files atomically, like kubelet's atomic writer: each generation has its own
// directory, and a symlink points to the current one. Other entries in dir, such as the mount point of
// another volume, are kept. real holds the directories that such mount points need.
func writeFiles(dir string, group *int64, files []file, real map[string]bool) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	if !upToDate(dir, files) {
		if err := writeGeneration(dir, group, files); err != nil {
			return errors.Join(err, removeOldGenerations(dir)) // Retries must not fill the disk.
		}
	}
	// These steps run even without changes, since they may have been interrupted.
	if err := linkNames(dir, files, real); err != nil {
		return err
	}
	return removeOldGenerations(dir)
}

func writeGeneration(dir string, group *int64, files []file) error {
	fresh, err := os.MkdirTemp(dir, generationPrefix)
	if err != nil {
		return err
	}
	if err := os.Chmod(fresh, 0o755); err != nil {
		return err
	}
	for _, f := range files {
		if !filepath.IsLocal(f.path) {
			return fmt.Errorf("path %q is outside the volume", f.path)
		}
		if err := writeFile(filepath.Join(fresh, f.path), f, group); err != nil {
			return err
		}
	}
	tmp := filepath.Join(dir, newDataLink)
	if err := os.Remove(tmp); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	if err := os.Symlink(filepath.Base(fresh), tmp); err != nil {
		return err
	}
	return durable.RenameNoSync(tmp, filepath.Join(dir, dataLink))
}

func removeOldGenerations(dir string) error {
	current, err := os.Readlink(filepath.Join(dir, dataLink))
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if !strings.HasPrefix(e.Name(), generationPrefix) || e.Name() == current {
			continue
		}
		if err := safedir.Remove(filepath.Join(dir, e.Name())); err != nil {
			return err
		}
	}
	return nil
}

// written reports whether a volume has a complete generation of files.
func written(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, dataLink))
	return err == nil
}

func upToDate(dir string, files []file) bool {
	if _, err := os.Readlink(filepath.Join(dir, dataLink)); err != nil {
		return false
	}
	names := 0
	err := filepath.WalkDir(filepath.Join(dir, dataLink)+"/", func(_ string, e os.DirEntry, err error) error {
		if err == nil && !e.IsDir() {
			names++
		}
		return err
	})
	if err != nil || names != len(files) {
		return false
	}
	for _, f := range files {
		b, err := os.ReadFile(filepath.Join(dir, dataLink, f.path))
		if err != nil || !bytes.Equal(b, f.data) {
			return false
		}
	}
	return true
}

func writeFile(name string, f file, group *int64) error {
	if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
		return err
	}
	if err := os.WriteFile(name, f.data, 0o600); err != nil {
		return err
	}
	return setPermissions(name, f, group)
}

func setPermissions(name string, f file, group *int64) error {
	mode := os.FileMode(f.mode) & os.ModePerm
	if group != nil {
		mode |= 0o440 // The fsGroup can always read, whatever the requested mode.
	}
	if err := chown(name, f.owner, cmp.Or(f.group, group)); err != nil {
		return err
	}
	return os.Chmod(name, mode)
}

// chown changes a file's user and group; nil leaves the value unchanged.
func chown(name string, user, group *int64) error {
	if user == nil && group == nil {
		return nil
	}
	uid, gid := -1, -1
	if user != nil {
		uid = int(*user)
	}
	if group != nil {
		gid = int(*group)
	}
	return os.Chown(name, uid, gid)
}
