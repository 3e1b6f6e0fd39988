package route

import (
	"errors"
	"fmt"
	"io"
	"os"

	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/internal/model/diskpolicy"
	"github.com/musterhq/muster/services/ingress/quota"
)

// negligible is how many bytes the spools may always hold, so that small uploads work on a nearly full disk.
const negligible = 64 << 20

var (
	errSpool         = errors.New("buffer the request body")
	errSpoolTooLarge = errors.New("the body exceeds half of MUSTER_REQUEST_BUFFER_LIMIT: raise the limit, or set proxy-request-buffering to off")
	errSpoolsFull    = errors.New("other uploads have used up MUSTER_REQUEST_BUFFER_LIMIT: raise the limit, or set proxy-request-buffering to off")
	errDiskFull      = errors.New("the node's disk is nearly full: free some space, or set proxy-request-buffering to off")
)

// Spools keeps request bodies in temporary files.
type Spools struct {
	// Limit is the total size of the files, in bytes.
	Limit int64

	quota quota.Quota
}

// spool is one body. Its file is unlinked, so the space is freed even if the proxy is killed.
type spool struct {
	pool           *Spools
	namespace      string
	file           *os.File
	size, reserved int64
}

// create returns an empty spool for a body whose length is known, or -1. A known length is reserved
// immediately, and only from a quarter of the limit: such a body can be streamed instead, and a
// client that merely announces one must not starve the bodies that cannot.
func (p *Spools) create(namespace string, length int64) (*spool, error) {
	file, err := os.CreateTemp("", "muster-body-")
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errSpool, err)
	}
	s := &spool{pool: p, namespace: namespace, file: file}
	if err = os.Remove(file.Name()); err == nil && length > 0 {
		if err = s.reserve(length, p.Limit/4); err == nil {
			err = s.checkDisk(p.quota.Used())
		}
	}
	if err != nil {
		s.close()
		return nil, fmt.Errorf("%w: %w", errSpool, err)
	}
	return s, nil
}

func (s *spool) reserve(n, limit int64) error {
	if n > s.pool.Limit/2-s.reserved {
		return errSpoolTooLarge
	}
	if !s.pool.quota.Take(s.namespace, n, limit) {
		return errSpoolsFull
	}
	s.reserved += n
	return nil
}

// checkDisk fails if the file system has no space for n more bytes.
func (s *spool) checkDisk(n int64) error {
	if s.pool.quota.Used() <= negligible {
		return nil
	}
	var fs unix.Statfs_t
	if err := unix.Fstatfs(int(s.file.Fd()), &fs); err != nil {
		return err
	}
	free, capacity := int64(fs.Bavail)*fs.Bsize, int64(fs.Blocks)*fs.Bsize
	if free-n < diskpolicy.RequestBufferFloor(capacity) {
		return errDiskFull
	}
	return nil
}

// Write implements io.Writer.
func (s *spool) Write(p []byte) (n int, err error) {
	if more := s.size + int64(len(p)) - s.reserved; more > 0 {
		if err = s.reserve(more, s.pool.Limit); err == nil {
			err = s.checkDisk(more)
		}
	}
	if err == nil {
		n, err = s.file.Write(p)
	}
	s.size += int64(n)
	if err != nil {
		return n, fmt.Errorf("%w: %w", errSpool, err)
	}
	return n, nil
}

func (s *spool) open() io.ReadCloser { return io.NopCloser(io.NewSectionReader(s.file, 0, s.size)) }

func (s *spool) close() {
	s.file.Close()
	s.pool.quota.Release(s.namespace, s.reserved)
}
