package stream

import (
	"bufio"
	"bytes"
	"context"
	"io"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// hangupInterval is how often the socket is polled for a disconnect.
	hangupInterval = time.Second
	// lingerTimeout bounds how long Close waits for the client to disconnect.
	lingerTimeout = 10 * time.Second
)

// hijacker hands out the client's connection and calls gone when the client disconnects. net/http no longer
// cancels the request's context after a hijack.
type hijacker struct {
	http.ResponseWriter
	gone context.CancelFunc
	conn *clientConn // once hijacked
	// channels is true if the client uses WebSocket with channels.
	channels bool
	// lossy hides failed writes. The WebSocket library would stop reading when it cannot respond to a ping.
	lossy bool
}

// Hijack implements http.Hijacker, whatever wraps the writer.
func (h *hijacker) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	conn, rw, err := http.NewResponseController(h.ResponseWriter).Hijack()
	if err != nil {
		return nil, nil, err
	}
	early, err := rw.Peek(rw.Reader.Buffered())
	if err != nil {
		_ = conn.Close()
		return nil, nil, err
	}
	l := &clientConn{Conn: conn, in: io.MultiReader(bytes.NewReader(bytes.Clone(early)), conn), gone: h.gone, lossy: h.lossy, closed: make(chan struct{})}
	h.conn = l
	go l.pollHangup()
	in := bufio.NewReader(l)
	if h.channels {
		in = bufio.NewReader(&joiner{in: in})
	}
	return l, bufio.NewReadWriter(in, bufio.NewWriter(l)), nil
}

// clientConn is a connection that calls gone when its peer has disconnected.
type clientConn struct {
	net.Conn
	in     io.Reader
	gone   context.CancelFunc
	lossy  bool
	once   sync.Once
	closed chan struct{}
	// reading is true while a Read is waiting for the peer.
	reading atomic.Bool
}

func (l *clientConn) Read(b []byte) (int, error) {
	l.reading.Store(true)
	defer l.reading.Store(false)
	n, err := l.in.Read(b)
	if err != nil {
		l.gone()
	}
	return n, err
}

func (l *clientConn) Write(b []byte) (int, error) {
	n, err := l.Conn.Write(b)
	if err != nil {
		l.gone()
	}
	if l.lossy {
		return len(b), nil
	}
	return n, err
}

// Close closes the sending side and waits for the client to disconnect. Closing a socket with unread input
// sends a reset, which makes the client discard an exit code that it has not read yet.
func (l *clientConn) Close() error {
	l.once.Do(func() {
		close(l.closed)
		l.gone()
		l.linger()
	})
	return l.Conn.Close()
}

// linger discards input until the client disconnects, for a limited time. The
// timer closes the connection, because the protocols' libraries set deadlines of
// their own.
func (l *clientConn) linger() {
	half := halfCloser(l.Conn)
	if half == nil || half.CloseWrite() != nil {
		return
	}
	timer := time.AfterFunc(lingerTimeout, func() { _ = l.Conn.Close() })
	defer timer.Stop()
	_, _ = io.Copy(io.Discard, l.Conn)
}

// pollHangup polls the socket for a disconnect. While a command leaves its input unread, no Read is pending
// that would notice one.
func (l *clientConn) pollHangup() {
	raw := rawConn(l.Conn)
	if raw == nil {
		return
	}
	tick := time.NewTicker(hangupInterval)
	defer tick.Stop()
	for {
		select {
		case <-l.closed:
			return
		case <-tick.C:
		}
		left := false
		err := raw.Control(func(fd uintptr) {
			poll := []unix.PollFd{{Fd: int32(fd), Events: pollPeerClosed}}
			n, err := unix.Poll(poll, 0)
			left = err == nil && n > 0 && poll[0].Revents&(pollPeerClosed|unix.POLLHUP|unix.POLLERR) != 0
		})
		if err != nil || left {
			l.gone()
			return
		}
	}
}

// rawConn finds the socket below TLS and other wrappers; nil if there is none.
func rawConn(conn net.Conn) syscall.RawConn {
	s, ok := unwrap[syscall.Conn](conn)
	if !ok {
		return nil
	}
	raw, err := s.SyscallConn()
	if err != nil {
		return nil
	}
	return raw
}

// closeWriter is a connection whose sending side can be closed alone.
type closeWriter interface{ CloseWrite() error }

// halfCloser finds the outermost closeWriter, which for TLS is not the socket; nil
// if there is none.
func halfCloser(conn net.Conn) closeWriter {
	half, _ := unwrap[closeWriter](conn)
	return half
}

// unwrap finds the outermost T among a connection and those that it wraps.
func unwrap[T any](conn net.Conn) (found T, ok bool) {
	for {
		found, ok = conn.(T)
		if ok {
			return found, true
		}
		inner, wraps := conn.(interface{ NetConn() net.Conn })
		if !wraps {
			return found, false
		}
		conn = inner.NetConn()
	}
}
