//go:build root

package containerd_test

import (
	"io"
	"net"
	goruntime "runtime"
	"testing"

	"github.com/vishvananda/netns"
)

// listen opens a port of the namespace's localhost and echoes.
func listen(t *testing.T, path string) uint16 {
	t.Helper()
	lis := make(chan net.Listener, 1)
	go func() {
		goruntime.LockOSThread()
		defer close(lis)
		ns, err := netns.GetFromPath(path)
		if err != nil {
			t.Error(err)
			return
		}
		defer ns.Close()
		if err := netns.Set(ns); err != nil {
			t.Error(err)
			return
		}
		l, err := net.Listen("tcp4", "127.0.0.1:0")
		if err != nil {
			t.Error(err)
			return
		}
		lis <- l
	}()
	l, ok := <-lis
	if !ok {
		t.FailNow()
	}
	t.Cleanup(func() { l.Close() })
	go func() {
		conn, err := l.Accept()
		if err != nil {
			return
		}
		_, _ = io.Copy(conn, conn)
		conn.Close()
	}()
	return uint16(l.Addr().(*net.TCPAddr).Port)
}

func TestDialWithinThePod(t *testing.T) {
	d := startDaemon(t)
	r := d.runtime(t)
	port := listen(t, sandbox(t, r, "p").NetNS)
	conn, err := r.Dial(t.Context(), "p", port)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if _, err := conn.Write([]byte("hello")); err != nil {
		t.Fatal(err)
	}
	if err := conn.(*net.TCPConn).CloseWrite(); err != nil {
		t.Fatal(err)
	}
	if got, err := io.ReadAll(conn); string(got) != "hello" || err != nil {
		t.Errorf("echo %q, %v", got, err)
	}
	if err := r.RemoveSandbox(t.Context(), "p"); err != nil {
		t.Error(err)
	}
}
