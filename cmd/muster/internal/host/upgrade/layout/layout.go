// Package layout manages the installed versions of Muster on a machine, in the same layout as the package:
//
//	/usr/bin/muster                     symlink to the version in use
//	/usr/libexec/muster/VERSION/muster  the installed versions
//	/usr/libexec/muster/wanted          symlink to a pending version from the package manager
//	/usr/libexec/muster/upgrader        the binary that switches versions and rolls back
//	/usr/libexec/muster/upgrader.json   the upgrader's state
//
// Each change is an atomic rename, and is durable when the function returns.
package layout

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/musterhq/muster/internal/linux/durable"
)

// Layout is the layout below Root, which is "/" except in tests.
type Layout struct{ Root string }

// Dir holds the versions.
func (l Layout) Dir() string { return filepath.Join(l.Root, "usr/libexec/muster") }

// Link is the symlink that services run.
func (l Layout) Link() string { return filepath.Join(l.Root, "usr/bin/muster") }

// Binary returns the path of a version's binary.
func (l Layout) Binary(version string) string { return filepath.Join(l.Dir(), version, "muster") }

// Upgrader is a hard link, so that it outlives the directory of its version.
func (l Layout) Upgrader() string { return filepath.Join(l.Dir(), "upgrader") }

// Record is the upgrader's state file.
func (l Layout) Record() string { return l.Upgrader() + ".json" }

// Socket is where the server or agent offers to watch for the upgrader's work.
func (l Layout) Socket() string { return filepath.Join(l.Root, "run/muster-upgrade.sock") }

func (l Layout) wanted() string { return filepath.Join(l.Dir(), "wanted") }

// Current returns the version that the symlink points to.
func (l Layout) Current() (string, error) {
	if version := l.versionAt(l.Link()); version != "" {
		return version, nil
	}
	return "", fmt.Errorf("%s is not a symlink to a version in %s: run `muster upgrade prepare`", l.Link(), l.Dir())
}

// Wanted returns the pending version from the package manager, or "".
func (l Layout) Wanted() string { return l.versionAt(l.wanted()) }

// ClearWanted clears the pending version.
func (l Layout) ClearWanted() error {
	if err := os.Remove(l.wanted()); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return durable.SyncDir(l.Dir())
}

func (l Layout) versionAt(link string) string {
	target, err := os.Readlink(link)
	if !filepath.IsAbs(target) { // users also change the symlink
		target = filepath.Join(filepath.Dir(link), target)
	}
	if version := filepath.Base(filepath.Dir(target)); err == nil && filepath.Clean(target) == l.Binary(version) {
		return version
	}
	return ""
}

// Versions returns the installed versions.
func (l Layout) Versions() []string { return l.versionsWith("") }

// versionsWith returns the versions that have a file named muster plus the suffix.
func (l Layout) versionsWith(suffix string) []string {
	var out []string
	found, _ := filepath.Glob(l.Binary("*") + suffix) // the pattern is well formed
	for _, path := range found {
		out = append(out, filepath.Base(filepath.Dir(path)))
	}
	return out
}

// Use points the symlink at an installed version.
func (l Layout) Use(version string) error {
	if _, err := os.Stat(l.Binary(version)); err != nil {
		return fmt.Errorf("use version %s: %w", version, err)
	}
	return replace(l.Link(), func(path string) error { return os.Symlink(l.Binary(version), path) })
}

// SetUpgrader makes a version's binary the upgrader.
func (l Layout) SetUpgrader(version string) error {
	return replace(l.Upgrader(), func(path string) error { return os.Link(l.Binary(version), path) })
}

// ErrDigest means that a binary does not have the expected checksum.
var ErrDigest = errors.New("checksum mismatch")

// Install stores a version, if its content has the digest.
func (l Layout) Install(version string, content io.Reader, digest string) error {
	if err := os.MkdirAll(filepath.Dir(l.Binary(version)), 0o755); err != nil {
		return err
	}
	err := replace(l.Binary(version), func(path string) error {
		f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
		if err != nil {
			return err
		}
		sum := sha256.New()
		_, err = io.Copy(io.MultiWriter(&durable.SyncWriter{File: f}, sum), content)
		if err == nil && hex.EncodeToString(sum.Sum(nil)) != digest {
			err = fmt.Errorf("%w: expected %s", ErrDigest, digest)
		}
		if err == nil {
			err = errors.Join(f.Chmod(0o755), f.Sync())
		}
		return errors.Join(err, f.Close())
	})
	if err != nil {
		return fmt.Errorf("install version %s: %w", version, err)
	}
	return durable.SyncDir(l.Dir())
}

// Installing reports whether the package manager is between preinstall and postinstall. The symlink then
// points to the package's version, which has not run yet.
func (l Layout) Installing() bool { return len(l.versionsWith(".kept")) > 0 }

// Prune removes all other versions, including interrupted downloads. It does nothing while a package is being
// installed.
func (l Layout) Prune(keep ...string) error {
	for _, version := range slices.Concat(l.Versions(), l.versionsWith(unfinished)) {
		if slices.Contains(keep, version) || l.Installing() {
			continue
		}
		if err := os.RemoveAll(filepath.Dir(l.Binary(version))); err != nil {
			return err
		}
	}
	return nil
}

// unfinished is the suffix of a temporary file.
const unfinished = ".new"

// replace calls create with a temporary path, and renames the result to path.
func replace(path string, create func(temp string) error) error {
	temp := path + unfinished
	_ = os.Remove(temp) // left by a crash; if removal fails, create fails too
	defer os.Remove(temp)
	if err := create(temp); err != nil {
		return err
	}
	return durable.Rename(temp, path)
}

// Digest returns the SHA-256 of a file, in hex.
func Digest(path string) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer f.Close()
	sum := sha256.New()
	if _, err := io.Copy(sum, f); err != nil {
		return "", err
	}
	return hex.EncodeToString(sum.Sum(nil)), nil
}

// Same reports whether two paths refer to the same file.
func Same(one, other string) bool {
	a, errA := os.Stat(one)
	b, errB := os.Stat(other)
	return errA == nil && errB == nil && os.SameFile(a, b)
}
