package transport

import (
	"crypto/tls"
	"net"
	"sync"
	"sync/atomic"
)

const (
	// minRecordSize is how many bytes always fit in one TLS record. Records are small at first and after
	// idling.
	minRecordSize = 1 << 10
	// maxCorkBuffer is the largest buffer that is kept for the next write.
	maxCorkBuffer = 512 << 10
)

// corked is a TLS connection that sends all records of one Write in a single system call. crypto/tls makes
// one call per record, each of which wakes the reader, and a log entry takes up to 32 records.
type corked struct {
	*tls.Conn
	cork *cork
}

// Write writes all of p.
func (c corked) Write(p []byte) (int, error) {
	if len(p) <= minRecordSize {
		return c.Conn.Write(p)
	}
	c.cork.hold()
	n, err := c.Conn.Write(p)
	if flushed := c.cork.release(); err == nil {
		err = flushed
	}
	return n, err
}

// Close closes the connection. Like crypto/tls, it does not wait for a write in progress.
func (c corked) Close() error {
	if c.cork.flushing.Load() {
		return c.cork.Conn.Close()
	}
	return c.Conn.Close()
}

// cork is the connection below TLS. It buffers writes while it is held.
type cork struct {
	net.Conn
	flushing atomic.Bool

	mu    sync.Mutex
	holds int
	kept  []byte
}

func (c *cork) hold() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.holds++
}

// release flushes the buffer when the last holder releases the cork.
func (c *cork) release() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.holds--
	if c.holds > 0 || len(c.kept) == 0 {
		return nil
	}
	c.flushing.Store(true)
	_, err := c.Conn.Write(c.kept)
	c.flushing.Store(false)
	c.kept = c.kept[:0]
	if cap(c.kept) > maxCorkBuffer {
		c.kept = nil
	}
	return err
}

// Write writes or buffers p.
func (c *cork) Write(p []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.holds > 0 {
		c.kept = append(c.kept, p...)
		return len(p), nil
	}
	return c.Conn.Write(p)
}
