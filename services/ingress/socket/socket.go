// Package socket reads and writes TCP connections with raw system calls, which bypass Go's scheduler.
//
// The sockets of package net never block, but the runtime cannot know that. When a call takes a little
// longer, as a write that wakes its reader does, the runtime hands the processor to another thread, and then
// polls for such calls every 20 µs. A proxy does little other than such calls.
package socket

import (
	"errors"
	"io"
	"net"
	"os"
	"runtime"
	"sync"
	"syscall"
	"unsafe"
)

// Conn blocks and times out like its net.Conn.
type Conn struct {
	net.Conn
	raw              syscall.RawConn
	reading, writing sync.Mutex
	reads, writes    call
	receive, flush   func(fd uintptr) bool
	probe            func(fd uintptr)
	spare            [1]byte
}

// call is stored in its connection to avoid allocations.
type call struct {
	p     []byte
	n     int
	errno syscall.Errno
}

// New takes ownership of a connection.
func New(tcp *net.TCPConn) *Conn {
	// This fails only for the zero value.
	raw, _ := tcp.SyscallConn()
	c := &Conn{Conn: tcp, raw: raw}
	c.receive = func(fd uintptr) bool { return c.reads.try(syscall.SYS_RECVFROM, fd, 0) }
	c.probe = func(fd uintptr) {
		if !c.receive(fd) {
			c.reads.errno = syscall.EAGAIN
		}
	}
	c.flush = func(fd uintptr) bool {
		for w := &c.writes; w.n < len(w.p) && w.errno == 0; {
			if !w.try(syscall.SYS_SENDTO, fd, syscall.MSG_NOSIGNAL) {
				return false
			}
		}
		return true
	}
	return c
}

// Yield lets other requests catch up before a system call. A busy proxy then runs each step for many requests in
// a row: the step's code stays in the CPU cache, one wakeup of a peer covers several writes, and a fast response
// is there at the first read. An idle proxy continues immediately.
func Yield() { runtime.Gosched() }

// try returns false if the socket is not ready.
func (c *call) try(trap, fd, flags uintptr) bool {
	rest := c.p[c.n:]
	n, _, errno := syscall.RawSyscall6(trap, fd, uintptr(unsafe.Pointer(&rest[0])), uintptr(len(rest)), flags|syscall.MSG_DONTWAIT, 0, 0)
	if errno == syscall.EAGAIN {
		return false
	}
	c.errno = errno
	if errno == 0 {
		c.n += int(n)
	}
	return true
}

// result builds the same errors as package net, because net/http depends on them.
func (c *Conn) result(op string, done *call, err error) (int, error) {
	done.p = nil
	if err == nil && done.errno == 0 {
		return done.n, nil
	}
	if err = errors.Unwrap(err); err == nil {
		err = os.NewSyscallError(op, done.errno)
	}
	return done.n, &net.OpError{Op: op, Net: "tcp", Source: c.LocalAddr(), Addr: c.RemoteAddr(), Err: err}
}

// Read implements net.Conn.
func (c *Conn) Read(p []byte) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	c.reading.Lock()
	defer c.reading.Unlock()
	c.reads = call{p: p}
	n, err := c.result("read", &c.reads, c.raw.Read(c.receive))
	if n == 0 && err == nil {
		return 0, io.EOF
	}
	return n, err
}

// Write implements net.Conn.
func (c *Conn) Write(p []byte) (int, error) {
	c.writing.Lock()
	defer c.writing.Unlock()
	c.writes = call{p: p}
	return c.result("write", &c.writes, c.raw.Write(c.flush))
}

// CloseWrite shuts down the sending side.
func (c *Conn) CloseWrite() error { return c.Conn.(*net.TCPConn).CloseWrite() }

// Quiet reports whether the connection is open and has no unread data. If it has unread data, one byte is lost.
func (c *Conn) Quiet() bool {
	c.reading.Lock()
	defer c.reading.Unlock()
	c.reads = call{p: c.spare[:]}
	return c.raw.Control(c.probe) == nil && c.reads.errno == syscall.EAGAIN
}
