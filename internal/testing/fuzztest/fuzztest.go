// Package fuzztest helps the fuzz targets of parsers that read damaged data or create files.
package fuzztest

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// Neighbor is the path of an existing file outside a Destination, relative to the Destination. NeighborText is the
// file's content.
const (
	Neighbor     = "../outside/file"
	NeighborText = "text-from-outside"
)

// Destination returns an empty directory. At its end, the test fails if a file around the directory has changed.
func Destination(t testing.TB) string {
	t.Helper()
	parent := t.TempDir()
	dir := filepath.Join(parent, "destination")
	neighbor := filepath.Join(dir, Neighbor)
	errs := []error{os.Mkdir(dir, 0o755), os.Mkdir(filepath.Dir(neighbor), 0o755), os.WriteFile(neighbor, []byte(NeighborText), 0o644)}
	// The kernel's clock is too coarse to tell a change from the creation.
	outside := []string{parent, filepath.Dir(neighbor), neighbor}
	for _, path := range outside {
		errs = append(errs, os.Chtimes(path, time.Time{}, time.Unix(1, 0)))
	}
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
	before := describe(outside)
	t.Cleanup(func() {
		if after := describe(outside); after != before {
			t.Errorf("the files outside the destination have changed from\n%sto\n%s", before, after)
		}
		if sharesFile(dir, neighbor) {
			t.Error("the destination has a hard link to a file outside")
		}
	})
	return dir
}

func describe(paths []string) string {
	var out strings.Builder
	for _, path := range paths {
		info, err := os.Lstat(path)
		if err != nil {
			fmt.Fprintln(&out, err)
			continue
		}
		fmt.Fprintln(&out, path, info.Mode(), info.ModTime())
	}
	return out.String()
}

// sharesFile reports whether a tree has a hard link to a file. It makes the directories accessible, so that a user
// other than root can search and remove them.
func sharesFile(dir, file string) (found bool) {
	wanted, _ := os.Lstat(file)
	_ = filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if entry.IsDir() {
			return os.Chmod(path, 0o700)
		}
		info, err := entry.Info()
		found = found || os.SameFile(info, wanted)
		return err
	})
	return found
}

// Damage returns a copy of data in which the bits of mask are inverted, from an offset that wraps around.
func Damage(data []byte, offset uint16, mask ...byte) []byte {
	damaged := bytes.Clone(data)
	for i := range min(len(mask), len(data)) {
		damaged[(int(offset)+i)%len(data)] ^= mask[i]
	}
	return damaged
}

// FixTar returns a copy of a tar archive in which the headers have correct checksums.
func FixTar(archive []byte) []byte {
	const blockSize, checksumAt, magicAt = 512, 148, 257
	fixed := bytes.Clone(archive)
	for rest := fixed; len(rest) >= blockSize; rest = rest[blockSize:] {
		if !bytes.HasPrefix(rest[magicAt:], []byte("ustar")) {
			continue
		}
		copy(rest[checksumAt:], "        ")
		sum := 0
		for _, b := range rest[:blockSize] {
			sum += int(b)
		}
		copy(rest[checksumAt:], fmt.Sprintf("%06o\x00", sum))
	}
	return fixed
}
