package sdk

import (
	"net"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

func TestUserTimeoutDisablesTCPKeepalives(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	conn, err := net.Dial("tcp", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	file, err := conn.(*net.TCPConn).File()
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	set := setUserTimeout(conn, time.Second)
	if enabled, err := unix.GetsockoptInt(int(file.Fd()), unix.SOL_SOCKET, unix.SO_KEEPALIVE); !set || enabled != 0 || err != nil {
		t.Errorf("timeout set: %v, SO_KEEPALIVE: %d, %v", set, enabled, err)
	}
}
