package watch

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"
)

const (
	// queueSize bounds the kernel's memory for unread notifications.
	queueSize = 1 << 20
	// datagramSize is more than the kernel puts into one notification.
	datagramSize = 16 << 10
)

// socket receives netlink notifications.
type socket struct {
	file *os.File
	raw  syscall.RawConn
	// handle and lost are called with mu held. lost is called after the kernel has dropped notifications.
	handle func(syscall.NetlinkMessage)
	lost   func()

	mu     sync.Mutex
	buffer []byte
}

func (s *socket) open(protocol int, filter []unix.SockFilter, groups ...int) error {
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, protocol)
	if err != nil {
		return err
	}
	s.file, s.buffer = os.NewFile(uintptr(fd), "netlink"), make([]byte, datagramSize)
	_ = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, queueSize) // A smaller queue only overflows earlier.
	s.raw, err = s.file.SyscallConn()
	errs := []error{err, unix.Bind(fd, &unix.SockaddrNetlink{Family: unix.AF_NETLINK})}
	if len(filter) > 0 {
		program := &unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
		errs = append(errs, unix.SetsockoptSockFprog(fd, unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, program))
	}
	for _, group := range groups {
		errs = append(errs, unix.SetsockoptInt(fd, unix.SOL_NETLINK, unix.NETLINK_ADD_MEMBERSHIP, group))
	}
	if err := errors.Join(errs...); err != nil {
		return errors.Join(err, s.file.Close())
	}
	return nil
}

// run handles notifications until ctx ends, and closes the socket.
func (s *socket) run(ctx context.Context) error {
	defer context.AfterFunc(ctx, func() { _ = s.file.Close() })()
	defer s.file.Close()
	// The poller cannot wait for a socket whose only news is an overflow, and reports an error.
	for ctx.Err() == nil {
		var failure error
		_ = s.raw.Read(func(fd uintptr) (done bool) {
			s.mu.Lock()
			defer s.mu.Unlock()
			failure = s.drain(int(fd))
			return failure != nil
		})
		if failure != nil {
			return fmt.Errorf("read netlink notifications: %w", failure)
		}
		s.mu.Lock()
		s.control(func(fd int) { _ = s.drain(fd) }) // The next Read reports a lasting error.
		s.mu.Unlock()
	}
	return nil
}

// control calls f, unless the socket is closed.
func (s *socket) control(f func(fd int)) {
	_ = s.raw.Control(func(fd uintptr) { f(int(fd)) })
}

// drain handles the queued notifications. The caller holds mu.
func (s *socket) drain(fd int) error {
	for lost := false; ; {
		n, err := unix.Read(fd, s.buffer)
		switch {
		case errors.Is(err, unix.EAGAIN):
			if lost { // The kernel drops notifications until the queue is empty.
				s.lost()
			}
			return nil
		case errors.Is(err, unix.ENOBUFS):
			lost = true
		case errors.Is(err, unix.EINTR):
		case err != nil:
			return err
		default:
			messages, err := syscall.ParseNetlinkMessage(s.buffer[:n])
			lost = lost || err != nil
			for _, m := range messages {
				s.handle(m)
			}
		}
	}
}

// attribute returns the value of a message's attribute, or nil. The attributes follow a header of this size.
func attribute(m syscall.NetlinkMessage, header int, kind uint16) []byte {
	for rest := m.Data[min(header, len(m.Data)):]; len(rest) >= unix.SizeofNlAttr; {
		length := int(binary.NativeEndian.Uint16(rest))
		if length < unix.SizeofNlAttr || length > len(rest) {
			break
		}
		if binary.NativeEndian.Uint16(rest[2:]) == kind {
			return rest[unix.SizeofNlAttr:length]
		}
		rest = rest[min((length+3)&^3, len(rest)):]
	}
	return nil
}

// number decodes the 32-bit integer at the start of raw, or returns 0.
func number(raw []byte) int {
	if len(raw) < 4 {
		return 0
	}
	return int(int32(binary.NativeEndian.Uint32(raw)))
}
