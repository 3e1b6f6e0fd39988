package proxy

import (
	"errors"
	"os"
	"sync"
	"time"
)

// watchDelay is how long a request without a body runs before the proxy notices that its client has disconnected.
const watchDelay = 100 * time.Millisecond

// disconnectWatch replaces the read with which net/http detects a disconnect while a handler runs. That read costs
// a system call and a parked goroutine, and most requests end before either is needed. The connection's lock guards
// the fields.
type disconnectWatch struct {
	cancel func() // cancels the contexts of the connection's requests
	timer  *time.Timer
	// replaces is set while only net/http's detection can read, and due once that read has been skipped.
	replaces, due bool
	started       bool
	running       sync.WaitGroup
	// ahead holds the first byte of a pipelined request, if the watch has read it.
	ahead []byte
}

// watchLater schedules watchNow. The caller holds the lock.
func (c *http1Conn) watchLater() {
	w := &c.watch
	w.replaces, w.due = false, true
	if w.timer == nil {
		w.timer = time.AfterFunc(watchDelay, c.watchNow)
	} else {
		w.timer.Reset(watchDelay)
	}
}

// watchNow reads until the client disconnects or sends another request, or until stopWatch.
func (c *http1Conn) watchNow() {
	w := &c.watch
	c.mu.Lock()
	defer c.mu.Unlock()
	if !w.due {
		return
	}
	w.due, w.started = false, true
	w.running.Add(1)
	defer w.running.Done()
	c.mu.Unlock()
	ahead := make([]byte, 1)
	n, err := c.Conn.Read(ahead)
	c.mu.Lock()
	w.ahead = ahead[:n]
	if err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
		w.cancel()
	}
}

// stopWatch returns when the watch no longer reads. The caller holds the lock, which is released meanwhile.
func (c *http1Conn) stopWatch() {
	w := &c.watch
	if w.due {
		w.timer.Stop()
	}
	w.replaces, w.due = false, false
	if !w.started {
		return
	}
	w.started = false
	c.mu.Unlock()
	defer c.mu.Lock()
	_ = c.SetReadDeadline(time.Unix(1, 0))
	w.running.Wait()
	_ = c.SetReadDeadline(time.Time{})
}
