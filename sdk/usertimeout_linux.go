package sdk

import (
	"net"
	"time"

	"golang.org/x/sys/unix"
)

// setUserTimeout sets TCP_USER_TIMEOUT, so that the kernel closes a connection to a peer that has
// disappeared. It reports whether it succeeded. Otherwise only the probe detects such a peer.
func setUserTimeout(conn net.Conn, timeout time.Duration) (set bool) {
	tcp, ok := conn.(*net.TCPConn)
	if !ok {
		return false
	}
	if raw, err := tcp.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) {
			set = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(timeout.Milliseconds())) == nil
			// With that timeout, a single unanswered TCP keepalive would close the connection to a stalled server.
			_ = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_KEEPALIVE, 0)
		})
	}
	return set
}
