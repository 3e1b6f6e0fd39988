// Package loopaddr gives tests loopback addresses that other tests cannot take.
//
// Packages are tested in parallel. If a test listens on port 0 and closes the listener, the kernel may give the port
// to any other process before the test uses it.
package loopaddr

import (
	"net/netip"
	"os"
	"sync/atomic"
	"syscall"
	"testing"
)

// Port is below the ephemeral ports, so the kernel never assigns it to a socket that listens on all addresses.
const Port = 15353

var issued atomic.Uint32

// New returns an IP address for a server that must know its address before it listens, or that listens more than
// once. The address contains a part of the process ID, and recurs after 256 calls.
func New() netip.Addr {
	pid := os.Getpid()
	// The high bit avoids 127.0.0.0/9, which has the addresses that tests and the host choose by hand.
	return netip.AddrFrom4([4]byte{127, 0x80 | byte((pid>>8)%127), byte(pid), byte(issued.Add(1))})
}

// Free returns New with Port, which is free for TCP and UDP.
func Free() netip.AddrPort { return netip.AddrPortFrom(New(), Port) }

// Refusing returns a TCP port of 127.0.0.1 that refuses connections, and reserves it until the test ends.
func Refusing(t testing.TB) netip.AddrPort {
	t.Helper()
	fd, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = syscall.Close(fd) })
	localhost := [4]byte{127, 0, 0, 1}
	if err := syscall.Bind(fd, &syscall.SockaddrInet4{Addr: localhost}); err != nil {
		t.Fatal(err)
	}
	bound, err := syscall.Getsockname(fd)
	if err != nil {
		t.Fatal(err)
	}
	return netip.AddrPortFrom(netip.AddrFrom4(localhost), uint16(bound.(*syscall.SockaddrInet4).Port))
}
