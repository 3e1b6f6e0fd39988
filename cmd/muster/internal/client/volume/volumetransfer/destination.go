package volumetransfer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"

	"github.com/musterhq/muster/internal/linux/durable"
	"github.com/musterhq/muster/internal/linux/filetree"
	"github.com/musterhq/muster/internal/linux/filetree/archive"
)

// incomplete follows the destination's name in the name of an export that is in progress.
const incomplete = ".incomplete-"

// Destination stores an archive, and returns warnings.
type Destination func(ctx context.Context, archive io.Reader) ([]string, error)

// NewDestination chooses the format by the path's name. overwrite allows it to replace a file.
func NewDestination(path string, stdout io.Writer, overwrite bool) (Destination, error) {
	if path == Standard {
		return func(_ context.Context, r io.Reader) ([]string, error) { return nil, archive.Copy(stdout, r) }, nil
	}
	format, err := formatOf(path)
	info, missing := os.Stat(path)
	parent := filepath.Dir(filepath.Clean(path))
	_, noParent := os.Stat(parent)
	switch {
	case path == "":
		return nil, errors.New("the destination is empty: name an archive, a directory, or - for standard output")
	case missing != nil && !errors.Is(missing, fs.ErrNotExist):
		return nil, missing
	case missing != nil && noParent != nil:
		return nil, fmt.Errorf("directory %s does not exist: create it first", parent)
	case missing == nil && info.IsDir():
		return newDirectory(path)
	case err != nil:
		return nil, err
	case missing == nil && !info.Mode().IsRegular():
		return func(_ context.Context, r io.Reader) ([]string, error) { return nil, writeDevice(path, format, r) }, nil
	case missing == nil && (format == "" || !overwrite):
		return nil, fmt.Errorf("%s exists: choose another name, or replace an archive with --overwrite", path)
	case format == "":
		return newDirectory(path)
	}
	return func(_ context.Context, r io.Reader) ([]string, error) { return nil, writeFile(path, format, r) }, nil
}

// formatOf returns tar, gzip or zstd, or "" for a name that is not an archive's.
func formatOf(path string) (string, error) {
	switch extension := strings.ToLower(filepath.Ext(path)); extension {
	case ".tar":
		return "tar", nil
	case ".gz", ".tgz":
		return "gzip", nil
	case ".zst", ".tzst", ".zstd":
		return "zstd", nil
	case ".xz", ".txz", ".bz2", ".tbz2", ".lz4", ".zip", ".7z":
		return "", fmt.Errorf("%s is not supported: use .tar, .tar.gz or .tar.zst, or export to - and compress the output", extension)
	}
	return "", nil
}

func compress(w io.Writer, format string, r io.Reader) (err error) {
	var compressor io.WriteCloser
	switch format {
	case "gzip":
		compressor = gzip.NewWriter(w)
	case "zstd":
		if compressor, err = zstd.NewWriter(w); err != nil {
			return err
		}
	default:
		return archive.Copy(w, r)
	}
	return cmp.Or(archive.Copy(compressor, r), compressor.Close())
}

// writeDevice writes to a FIFO or a device.
func writeDevice(path, format string, r io.Reader) error {
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	return cmp.Or(compress(f, format, r), f.Close())
}

// writeFile gives the file its name only when it is complete and durable.
func writeFile(path, format string, r io.Reader) error {
	f, err := os.CreateTemp(filepath.Dir(path), filepath.Base(path)+incomplete)
	if err != nil {
		return err
	}
	if err = compress(f, format, r); err == nil {
		err = f.Sync()
	}
	if err = cmp.Or(err, f.Close()); err == nil {
		err = durable.RenameNoSync(f.Name(), path)
	}
	if err != nil {
		_ = os.Remove(f.Name())
	}
	return err
}

func newDirectory(path string) (Destination, error) {
	if runtime.GOOS != "linux" {
		return nil, errors.New("an export into a directory requires Linux: name an archive, such as data.tar.gz")
	}
	if resolved, err := filepath.EvalSymlinks(path); err == nil {
		path = resolved
	}
	path, err := filepath.Abs(path)
	if err != nil {
		return nil, err
	}
	if names, err := os.ReadDir(path); len(names) > 0 {
		return nil, fmt.Errorf("directory %s is not empty: name a new directory", path)
	} else if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	return func(ctx context.Context, r io.Reader) ([]string, error) { return writeDirectory(ctx, path, r) }, nil
}

// writeDirectory unpacks inside a private directory, where the files' new owners cannot interfere.
func writeDirectory(ctx context.Context, path string, r io.Reader) ([]string, error) {
	private, err := os.MkdirTemp(filepath.Dir(path), filepath.Base(path)+incomplete)
	if err != nil {
		return nil, fmt.Errorf("%w: name a new directory in one that you can write to", err)
	}
	defer removeAll(private)
	dir := filepath.Join(private, "data")
	// An existing directory is reused, because it may be the working directory.
	err = durable.RenameNoSync(path, dir)
	existed := err == nil
	if errors.Is(err, fs.ErrNotExist) {
		err = os.Mkdir(dir, 0o700)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: name a new directory inside %s", err, path)
	}
	options := archive.Options{Level: archive.RootDirectory}
	if os.Geteuid() != 0 {
		options.Level = archive.UserDirectory
	}
	summary, err := archive.Unpack(ctx, r, dir, options)
	if err == nil {
		err = filetree.Flush(dir)
	}
	if err == nil {
		err = moveDirectory(dir, path)
	}
	if err != nil && existed {
		_ = os.Mkdir(path, 0o755)
	}
	return summary.Warnings(), err
}

// moveDirectory also moves a read-only directory, which only root can rename into another parent.
func moveDirectory(from, to string) error {
	dir, err := os.Open(from)
	if err != nil {
		return err
	}
	defer dir.Close()
	info, err := dir.Stat()
	if err != nil {
		return err
	}
	if err := dir.Chmod(info.Mode() | 0o200); err != nil {
		return err
	}
	return cmp.Or(durable.RenameNoSync(from, to), dir.Chmod(info.Mode()))
}

// removeAll also removes read-only directories from a private tree.
func removeAll(private string) {
	if os.RemoveAll(private) == nil {
		return
	}
	_ = filepath.WalkDir(private, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.IsDir() {
			_ = os.Chmod(path, 0o700)
		}
		return nil
	})
	_ = os.RemoveAll(private)
}
