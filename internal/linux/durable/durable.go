// Package durable replaces and renames files atomically. Once a function returns, its change survives a power
// loss, unless the function's name ends in NoSync. Other packages do not call os.Rename.
package durable

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"

	"github.com/musterhq/muster/internal/process/failpoint"
)

// ReplaceFile atomically replaces a file: a crash or a power loss leaves either the old or the new content.
// Its errors are those of package os.
func ReplaceFile(path string, content []byte, mode fs.FileMode) error {
	return Replace(path, func(file *os.File) error {
		_, err := file.Write(content)
		return errors.Join(err, file.Chmod(mode))
	})
}

// RewriteFile is ReplaceFile for a file that users manage: it follows symlinks, and keeps the mode and owner.
// A new file gets the given mode.
func RewriteFile(path string, content []byte, mode fs.FileMode) error {
	if target, err := filepath.EvalSymlinks(path); err == nil {
		path = target
	}
	info, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return ReplaceFile(path, content, mode)
	}
	if err != nil {
		return err
	}
	return Replace(path, func(file *os.File) error {
		_, err := file.Write(content)
		return errors.Join(err, keepOwner(file, info), file.Chmod(info.Mode()))
	})
}

// Replace is ReplaceFile for streamed content. write gets a temporary file with mode 0600, and must not close it.
func Replace(path string, write func(*os.File) error) error {
	failpoint.Hit("durable/create")
	file, err := os.CreateTemp(filepath.Dir(path), filepath.Base(path)+".*.tmp")
	if err != nil {
		return err
	}
	defer os.Remove(file.Name()) // already gone on success
	failpoint.Hit("durable/write")
	err = write(file)
	failpoint.Hit("durable/written")
	if err := errors.Join(err, file.Sync(), file.Close()); err != nil {
		return err
	}
	failpoint.Hit("durable/synced")
	if err := os.Rename(file.Name(), path); err != nil {
		return err
	}
	failpoint.Hit("durable/renamed")
	if err := SyncDir(filepath.Dir(path)); err != nil {
		return err
	}
	failpoint.Hit("durable/replaced")
	return nil
}

// TempSuffix is appended to a path to name the temporary file of ReplaceFileNoSync, which a crash can leave behind.
const TempSuffix = ".new"

// ReplaceFileNoSync atomically replaces a file that need not survive a power loss, after which it may be empty.
// Calls for one path must not overlap. The umask applies to mode.
func ReplaceFileNoSync(path string, content []byte, mode fs.FileMode) error {
	temp := path + TempSuffix
	if err := os.WriteFile(temp, content, mode); err != nil {
		_ = os.Remove(temp) // A partial file must not take space on a full disk.
		return err
	}
	return os.Rename(temp, path)
}

// Rename moves a file or directory, whose content the caller has synced, and syncs its new parent directory.
func Rename(from, to string) error {
	if err := os.Rename(from, to); err != nil {
		return err
	}
	return SyncDir(filepath.Dir(to))
}

// RenameNoSync moves a file or directory. A power loss can undo the move until the caller calls SyncDir.
func RenameNoSync(from, to string) error { return os.Rename(from, to) }

// keepOwner gives a new file the owner and group of the one that it replaces.
func keepOwner(file *os.File, old fs.FileInfo) error {
	made, err := file.Stat()
	if err != nil {
		return err
	}
	uid, gid, ok := Owner(old)
	if newUID, newGID, _ := Owner(made); !ok || (uid == newUID && gid == newGID) {
		return nil
	}
	return file.Chown(uid, gid)
}

// SyncDir syncs a directory, which makes the creations and renames in it durable.
func SyncDir(path string) error {
	if runtime.GOOS == "windows" {
		return nil // Windows cannot sync a directory.
	}
	dir, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}
