package data

import (
	"context"
	"crypto/sha256"
	"fmt"
	"hash"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/data/filesync"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/project"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/txn"
)

const (
	// A digest covers the content of small files, so that a new checkout of the same files has the same digest. For the
	// other files, it covers the modification time.
	maxHashedFile  = 1 << 20
	maxHashedBytes = 32 << 20
	noFiles        = filesync.NoFiles
)

// sourceSummary describes the source of a copy.
type sourceSummary struct {
	// files excludes the top directory, and bytes is the disk space.
	files, bytes int64
	// modified is the latest modification time.
	modified time.Time
	// The remaining fields describe only a local path.
	isDirectory bool
	digest      string
}

func (s *sourceSummary) count(size int64) {
	s.files++
	s.bytes += (size/blockSize + 1) * blockSize
}

type summarizer struct {
	sourceSummary
	root   string
	hash   hash.Hash
	hashed int64
	// ignoresTimes hashes the content of all files.
	ignoresTimes bool
}

// summarizePath describes a local file or directory. It fails if the user cannot read all of it.
func summarizePath(ctx context.Context, path string, ignoresTimes bool) (sourceSummary, error) {
	if _, err := project.Stat(path); err != nil {
		return sourceSummary{digest: noFiles}, txn.Ignore(err, os.IsNotExist) // Docker creates a missing directory.
	}
	root, err := filepath.EvalSymlinks(path)
	if err != nil {
		return sourceSummary{}, err
	}
	s := &summarizer{root: root, hash: sha256.New(), ignoresTimes: ignoresTimes}
	err = filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if err := ctx.Err(); err != nil {
			return err
		}
		return s.add(path, entry)
	})
	s.digest = noFiles
	if s.files > 0 {
		s.digest = fmt.Sprintf("%x", s.hash.Sum(nil)[:16])
	}
	return s.sourceSummary, err
}

func (s *summarizer) add(path string, entry fs.DirEntry) error {
	info, err := entry.Info()
	if err != nil {
		return err
	}
	if info.ModTime().After(s.modified) {
		s.modified = info.ModTime()
	}
	if path == s.root && info.IsDir() {
		s.isDirectory = true
		return nil
	}
	s.count(info.Size())
	_, _ = fmt.Fprintf(s.hash, "%q %v\n", filepath.ToSlash(strings.TrimPrefix(path, s.root)), info.Mode().Type())
	switch {
	case info.Mode().IsRegular():
		return s.addContent(path, info)
	case info.Mode().Type() == fs.ModeSymlink:
		target, err := os.Readlink(path)
		_, _ = fmt.Fprintf(s.hash, "%q\n", filepath.ToSlash(target))
		return err
	}
	return nil
}

// addContent opens every file, so that an unreadable one stops `up` before it changes anything.
func (s *summarizer) addContent(path string, info fs.FileInfo) error {
	if info.Size() == 0 {
		return nil // A copy does not open it either.
	}
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	_, _ = fmt.Fprintln(s.hash, info.Size())
	isLarge := info.Size() > maxHashedFile || s.hashed+info.Size() > maxHashedBytes
	if isLarge && !s.ignoresTimes {
		_, _ = fmt.Fprintln(s.hash, info.ModTime().Unix())
		return nil
	}
	s.hashed += info.Size()
	_, err = io.Copy(s.hash, io.LimitReader(file, info.Size()))
	return err
}
