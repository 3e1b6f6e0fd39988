package volumetransfer

import (
	"archive/tar"
	"bufio"
	"bytes"
	"compress/bzip2"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
	"github.com/moby/sys/mountinfo"

	"github.com/musterhq/muster/cmd/muster/internal/client/recoverykey"
	"github.com/musterhq/muster/internal/linux/filetree"
	"github.com/musterhq/muster/internal/linux/filetree/archive"
)

const (
	// Standard is the path that means standard input or output.
	Standard = "-"

	singleFile = ": to import a single file, put it into a directory"

	blockSize  = 512
	bufferSize = 256 << 10
	// maxWindow is the memory that a zstd archive may require. It is the default limit of the zstd command.
	maxWindow = 128 << 20
)

// Source is a directory or an archive to import.
type Source struct {
	dir     string
	archive *bufio.Reader
	closers []io.Closer
}

// OpenSource opens a directory or an archive. It waits for the start of an archive, so that a wrong input changes
// nothing in the cluster.
func OpenSource(path string, stdin io.Reader, progress *Progress) (*Source, error) {
	s := &Source{}
	if path != Standard {
		f, err := os.Open(path)
		if err != nil {
			return nil, err
		}
		s.closers, stdin = append(s.closers, f), f
		info, err := f.Stat()
		switch {
		case err != nil:
			s.Close()
			return nil, err
		case info.IsDir():
			s.dir, err = realPath(path)
			return s, err
		case info.Mode().IsRegular():
			progress.total.Store(info.Size())
		}
	}
	if err := s.openArchive(io.TeeReader(stdin, progress)); err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

// realPath returns a path as the mount table has it.
func realPath(path string) (string, error) {
	path, err := filepath.Abs(path)
	if err != nil {
		return "", err
	}
	return filepath.EvalSymlinks(path)
}

// Close releases the source.
func (s *Source) Close() {
	for _, c := range s.closers {
		_ = c.Close()
	}
}

func (s *Source) openArchive(r io.Reader) error {
	s.archive = bufio.NewReaderSize(r, bufferSize)
	start, err := s.archive.Peek(blockSize)
	switch {
	case err != nil && !errors.Is(err, io.EOF):
		return err
	case len(start) == 0:
		return errors.New("the input is empty")
	case isTar(start):
		return nil
	}
	if r, err = s.decompress(start); err != nil {
		return err
	}
	s.archive = bufio.NewReaderSize(&padded{decoder: r, input: s.archive}, bufferSize)
	if start, err = s.archive.Peek(blockSize); err != nil && !errors.Is(err, io.EOF) {
		return readError(err)
	}
	if !isTar(start) {
		return errors.New("the compressed input is not a tar archive" + singleFile)
	}
	return nil
}

func isTar(start []byte) bool {
	_, err := tar.NewReader(bytes.NewReader(start)).Next()
	return len(start) == blockSize && !errors.Is(err, tar.ErrHeader)
}

func (s *Source) decompress(start []byte) (io.Reader, error) {
	has := func(magic string) bool { return bytes.HasPrefix(start, []byte(magic)) }
	switch {
	case has("\x1f\x8b"):
		return gzip.NewReader(s.archive)
	case has("BZh"):
		return bzip2.NewReader(s.archive), nil
	case has("\x28\xb5\x2f\xfd"), has("\x50\x2a\x4d\x18"): // pzstd starts with a skippable frame.
		decoder, err := zstd.NewReader(s.archive, zstd.WithDecoderMaxWindow(maxWindow), zstd.WithDecoderConcurrency(1))
		if err == nil {
			s.closers = append(s.closers, decoder.IOReadCloser())
		}
		return decoder, err
	case has("\xfd7zXZ"):
		return nil, errors.New("xz is not supported: use `xz -dc FILE | muster volume import PVC -`")
	}
	return nil, errors.New("the input is not a tar archive, uncompressed or with gzip, zstd or bzip2" + singleFile)
}

// writeTo writes the source as an uncompressed archive, and returns warnings.
func (s *Source) writeTo(ctx context.Context, w io.Writer, progress *Progress) ([]string, error) {
	if s.dir == "" {
		_, err := io.Copy(w, s.archive)
		return nil, readError(err)
	}
	var keys []string
	summary, err := archive.PackExcept(ctx, io.MultiWriter(w, progress), s.dir, archive.Privileged, func(name string) bool {
		path := filepath.Join(s.dir, name)
		info, err := os.Lstat(path)
		isKey := err == nil && recoverykey.IsFile(path, info)
		if isKey {
			keys = append(keys, recoverykey.Omitted(path))
		}
		return isKey
	})
	switch {
	case errors.Is(err, fs.ErrPermission):
		return nil, fmt.Errorf("%w: run the command as a user who can read all files, such as root", err)
	case errors.Is(err, filetree.ErrChanged):
		return nil, fmt.Errorf("%w: stop the program that writes to the directory", err)
	case err != nil:
		return nil, err
	}
	return slices.Concat(summary.Warnings(), skippedMounts(s.dir), keys), archive.End(w)
}

// skippedMounts describes the mount points in a directory, which archive.Pack omits on Linux.
func skippedMounts(dir string) (warnings []string) {
	if runtime.GOOS != "linux" {
		return nil
	}
	mounts, err := mountinfo.GetMounts(mountinfo.PrefixFilter(strings.TrimSuffix(dir, "/")))
	if err != nil {
		return []string{"omitted any file systems that are mounted in the directory: " + err.Error()}
	}
	for _, m := range mounts {
		if m.Mountpoint != dir {
			warnings = append(warnings, fmt.Sprintf("omitted the mount point %q (send an archive to include it)", m.Mountpoint))
		}
	}
	return slices.Compact(warnings)
}

func readError(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, io.ErrUnexpectedEOF):
		return archive.ErrTruncated
	case errors.Is(err, zstd.ErrWindowSizeExceeded), errors.Is(err, zstd.ErrDecoderSizeExceeded):
		return errors.New("the archive needs too much memory: use `zstd -dc --long=31 FILE | muster volume import PVC -`")
	}
	return fmt.Errorf("read the archive: %w", err)
}
