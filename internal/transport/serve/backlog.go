package serve

import (
	"errors"
	"net"
	"os"
	"syscall"
	"time"
)

// backlog is a listener that drains its accept queue before it closes. The kernel completes handshakes before
// Accept, and resets queued connections when the socket closes. A client or load balancer would see an
// established connection fail.
type backlog struct {
	*net.TCPListener
	late int // accepted since Close
}

// maxBacklog is Linux's default queue limit (net.core.somaxconn). It bounds the drain if the queue fills as
// fast as it empties.
const maxBacklog = 4096

// Close makes Accept return the queued connections and then close the socket. Accept has to close it, because
// the socket keeps accepting connections while a call is using it.
func (b *backlog) Close() error { return b.SetDeadline(time.Unix(0, 1)) }

func (b *backlog) Accept() (net.Conn, error) {
	conn, err := b.TCPListener.Accept()
	if !errors.Is(err, os.ErrDeadlineExceeded) {
		return conn, err
	}
	b.late++
	if b.late <= maxBacklog {
		if conn, err := b.waiting(); err == nil {
			return conn, nil
		}
	}
	_ = b.TCPListener.Close() // The listener is finished, whatever the result.
	return nil, net.ErrClosed
}

// waiting does a non-blocking accept, which a listener past its deadline no longer attempts. It returns
// EAGAIN if the queue is empty.
func (b *backlog) waiting() (net.Conn, error) {
	raw, err := b.SyscallConn()
	if err != nil {
		return nil, err
	}
	// macOS has no SOCK_CLOEXEC, so no child process may start until the descriptor is marked.
	syscall.ForkLock.RLock()
	fd, accepting := -1, error(syscall.EINTR)
	for err == nil && (errors.Is(accepting, syscall.EINTR) || errors.Is(accepting, syscall.ECONNABORTED)) {
		err = raw.Control(func(listening uintptr) {
			fd, _, accepting = syscall.Accept(int(listening))
			if accepting == nil {
				syscall.CloseOnExec(fd)
			}
		})
	}
	syscall.ForkLock.RUnlock()
	if err := errors.Join(err, accepting); err != nil {
		return nil, err
	}
	file := os.NewFile(uintptr(fd), "")
	defer file.Close() // FileConn duplicates the descriptor.
	return net.FileConn(file)
}
