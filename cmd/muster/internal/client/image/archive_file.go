package image

import (
	"errors"
	"fmt"
	"io"
	"os"
	"runtime"

	"github.com/containerd/containerd/v2/pkg/archive/compression"
)

// openSeekable opens an archive for random access. A compressed archive, or one from a pipe, is copied to a
// temporary file.
func openSeekable(file *os.File, onRead func(int) error) (seekableFile, error) {
	magic := make([]byte, 10)
	if _, err := file.ReadAt(magic, 0); err == nil && compression.DetectCompression(magic) == compression.Uncompressed {
		return file, nil // ReadAt fails on a pipe.
	}
	defer file.Close()
	content, err := compression.DecompressStream(observedReader{file, onRead})
	if err != nil {
		return nil, err
	}
	defer content.Close()
	temporary, err := os.CreateTemp("", "muster-image-*.tar")
	if err != nil {
		return nil, err
	}
	// Without a name, the file disappears even if the process is killed.
	var out seekableFile = temporary
	if runtime.GOOS == "windows" { // It cannot remove an open file.
		out = removeOnClose{temporary}
	} else {
		err = os.Remove(temporary.Name())
	}
	if err == nil {
		_, err = io.Copy(temporary, content)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("unpack into a temporary file (TMPDIR selects the directory): %w", err), out.Close())
	}
	return out, nil
}

// openInput opens a file, or standard input for "-".
func openInput(path string) (*os.File, error) {
	switch {
	case path != "-":
		return os.Open(path)
	case runtime.GOOS == "windows":
		return os.Stdin, nil
	}
	return os.Open("/dev/stdin")
}

// seekableFile is an archive that supports random access.
type seekableFile interface {
	io.ReaderAt
	io.Closer
}

// removeOnClose is a temporary file that is removed when it is closed.
type removeOnClose struct{ *os.File }

func (f removeOnClose) Close() error { return errors.Join(f.File.Close(), os.Remove(f.Name())) }

// observedReader reports every read. It can seek, which lets a tar reader skip files.
type observedReader struct {
	io.ReadSeeker
	onRead func(int) error
}

func (o observedReader) Read(p []byte) (int, error) {
	n, err := o.ReadSeeker.Read(p)
	if stop := o.onRead(n); stop != nil {
		return 0, stop
	}
	return n, err
}

func (observedReader) Close() error { return nil }
