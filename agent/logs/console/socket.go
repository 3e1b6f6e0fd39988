package console

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path"
	"syscall"
)

// socketFlags make a socket's os.File support deadlines, and let Close interrupt a read.
const socketFlags = syscall.SOCK_NONBLOCK | syscall.SOCK_CLOEXEC

// Listener is the console socket. It uses system calls because log writers must not import net; see package writer.
type Listener struct{ socket *os.File }

// Listen opens the console socket in dir, and replaces a stale one.
func Listen(dir string) (*Listener, error) {
	if err := os.Remove(path.Join(dir, socket)); err != nil && !os.IsNotExist(err) {
		return nil, fmt.Errorf("open console: %w", err)
	}
	f, err := open(dir, func(fd int, address syscall.Sockaddr) error {
		if err := syscall.Bind(fd, address); err != nil {
			return err
		}
		return syscall.Listen(fd, syscall.SOMAXCONN)
	})
	if err != nil {
		return nil, err
	}
	return &Listener{f}, nil
}

// Accept waits for the next client.
func (l *Listener) Accept() (*os.File, error) {
	raw, err := l.socket.SyscallConn()
	if err != nil {
		return nil, err
	}
	var conn int
	closed := raw.Read(func(fd uintptr) bool {
		conn, _, err = syscall.Accept4(int(fd), socketFlags)
		return !errors.Is(err, syscall.EAGAIN)
	})
	if err := cmp.Or(closed, err); err != nil {
		return nil, err
	}
	return os.NewFile(uintptr(conn), l.socket.Name()), nil
}

// Close interrupts Accept. The socket's file remains.
func (l *Listener) Close() error { return l.socket.Close() }

// Exists reports whether a log writer has ever listened in dir.
func Exists(dir string) bool {
	_, err := os.Lstat(path.Join(dir, socket))
	return err == nil
}

// Dial attaches to the console in dir.
func Dial(dir string) (*os.File, error) { return open(dir, syscall.Connect) }

// open creates a socket, and calls setUp with a short address, because the kernel limits the path to 108 bytes.
func open(dir string, setUp func(fd int, address syscall.Sockaddr) error) (*os.File, error) {
	d, err := os.Open(dir)
	if err != nil {
		return nil, fmt.Errorf("open console: %w", err)
	}
	defer d.Close()
	fd, err := syscall.Socket(syscall.AF_UNIX, syscall.SOCK_STREAM|socketFlags, 0)
	if err != nil {
		return nil, fmt.Errorf("open console: %w", err)
	}
	if err := setUp(fd, &syscall.SockaddrUnix{Name: fmt.Sprintf("/proc/self/fd/%d/%s", d.Fd(), socket)}); err != nil {
		return nil, errors.Join(fmt.Errorf("open console: %w", err), syscall.Close(fd))
	}
	return os.NewFile(uintptr(fd), path.Join(dir, socket)), nil
}

// CloseWrite ends a client's messages. The log writer closes the connection when it has processed them all.
func CloseWrite(conn *os.File) error {
	raw, err := conn.SyscallConn()
	if err != nil {
		return err
	}
	var failure error
	err = raw.Control(func(fd uintptr) { failure = syscall.Shutdown(int(fd), syscall.SHUT_WR) })
	if err != nil {
		return err
	}
	return failure
}
