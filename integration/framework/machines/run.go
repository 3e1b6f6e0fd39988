package machines

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/internal/linux/osthread"
	"github.com/musterhq/muster/internal/testing/poll"
)

// Run runs a Bash script on the machine, as root in /root, and returns its combined output.
func (m *Machine) Run(ctx context.Context, script string) (string, error) {
	cmd := exec.CommandContext(ctx, "nsenter", "--target", fmt.Sprint(m.pid.Load()), "--all", "--wdns=/root", "bash", "-c", script)
	cmd.Env = []string{"HOME=/root", "PATH=/usr/sbin:/usr/bin", "LANG=C.UTF-8"}
	var out strings.Builder
	cmd.Stdout, cmd.Stderr = &out, &out
	// Children of a canceled script would keep its output open until the machine is off.
	cmd.WaitDelay = poll.Limit / 10
	err := cmd.Run()
	if errors.Is(err, exec.ErrWaitDelay) {
		err = nil // The script left a process in the background.
	}
	return out.String(), err
}

// Dial opens a TCP connection from the machine to an IP address and port.
func (m *Machine) Dial(ctx context.Context, address string) (conn net.Conn, err error) {
	err = m.inNetwork(func() error {
		conn, err = new(net.Dialer).DialContext(ctx, "tcp", address)
		return err
	})
	return conn, err
}

// inNetwork runs f in the machine's network namespace.
func (m *Machine) inNetwork(f func() error) error {
	network, err := os.Open(fmt.Sprintf("/proc/%d/ns/net", m.pid.Load()))
	if err != nil {
		return err
	}
	defer network.Close()
	return osthread.Run(func() error {
		if err := unix.Setns(int(network.Fd()), unix.CLONE_NEWNET); err != nil {
			return err
		}
		return f()
	})
}

// Listen opens a TCP port of the machine, for a server that runs in the test.
func (m *Machine) Listen(t testing.TB, address string) (listener net.Listener) {
	t.Helper()
	err := m.inNetwork(func() (err error) {
		listener, err = net.Listen("tcp", address)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return listener
}

// Command returns a command that runs a program of the host, with the host's files, in the
// machine's network namespace.
func (m *Machine) Command(ctx context.Context, program string, args ...string) *exec.Cmd {
	return exec.CommandContext(ctx, "nsenter", append([]string{"--target", fmt.Sprint(m.pid.Load()), "--net", program}, args...)...)
}
