// Package unpack keeps the standalone log writer, which is embedded in the muster binary, in a file that containerd
// can execute. The file only saves memory, so every failure leaves the job to the muster binary.
package unpack

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/internal/linux/durable"
)

const (
	// name gives log writers the same process name, whichever binary they run.
	name = "muster"
	mode = 0o700
	// suspension is how long the file is not used after a failure.
	suspension = time.Hour
)

// Binary is the unpacked log writer. It is safe for concurrent use.
type Binary struct {
	gzipped, dir string
	logger       *slog.Logger

	mu       sync.Mutex
	verified fs.FileInfo // the file when its content was last compared
	retryAt  time.Time
}

// New returns a Binary that is unpacked into dir, an absolute path, on first use. gzipped may be empty.
func New(gzipped, dir string, logger *slog.Logger) *Binary {
	return &Binary{gzipped: gzipped, dir: dir, logger: logger}
}

// Path returns the executable file, or "" if there is none. It replaces a missing or different file, which does not
// affect running processes.
func (b *Binary) Path() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.gzipped == "" || time.Now().Before(b.retryAt) {
		return ""
	}
	path, err := b.prepare()
	if err != nil {
		b.suspend(err)
		return ""
	}
	return path
}

// Suspend reports that the file did not run. Path then returns "" for an hour.
func (b *Binary) Suspend(cause error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.suspend(cause)
}

func (b *Binary) suspend(cause error) {
	b.verified = nil
	b.retryAt = time.Now().Add(suspension)
	b.logger.Info("the standalone log writer cannot be used; new containers need slightly more memory", "path", b.dir, "error", cause)
}

func (b *Binary) prepare() (string, error) {
	dir, err := trustedDir(b.dir)
	if err != nil {
		return "", err
	}
	path := filepath.Join(dir, name)
	if !b.matches(path) {
		if err := durable.Replace(path, b.write); err != nil {
			return "", err
		}
	}
	if err := unix.Access(path, unix.X_OK); err != nil {
		return "", fmt.Errorf("execute %s, whose filesystem may be mounted noexec: %w", path, err)
	}
	return path, nil
}

// matches reports whether the file is this build's. Keeping such a file lets old and new processes share its pages.
func (b *Binary) matches(path string) bool {
	info, err := os.Lstat(path)
	if err != nil || info.Mode() != mode || !hasTrustedOwner(info) {
		return false
	}
	if os.SameFile(info, b.verified) && info.Size() == b.verified.Size() && info.ModTime().Equal(b.verified.ModTime()) {
		return true
	}
	file, err := os.Open(path)
	if err != nil {
		return false
	}
	defer file.Close()
	got, want := sha256.New(), sha256.New()
	if _, err := io.Copy(got, file); err != nil {
		return false
	}
	if err := b.decompress(want); err != nil || !bytes.Equal(got.Sum(nil), want.Sum(nil)) {
		return false
	}
	b.verified = info
	return true
}

func (b *Binary) write(file *os.File) error {
	if err := b.decompress(file); err != nil {
		return err
	}
	return file.Chmod(mode)
}

func (b *Binary) decompress(to io.Writer) error {
	content, err := gzip.NewReader(strings.NewReader(b.gzipped))
	if err != nil {
		return err
	}
	_, err = io.Copy(to, content)
	return err
}
