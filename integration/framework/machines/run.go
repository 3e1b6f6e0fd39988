package machines

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"runtime"
	"strings"

	"golang.org/x/sys/unix"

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
	network, err := os.Open(fmt.Sprintf("/proc/%d/ns/net", m.pid.Load()))
	if err != nil {
		return nil, err
	}
	defer network.Close()
	done := make(chan struct{})
	go func() {
		defer close(done)
		runtime.LockOSThread() // The thread is never unlocked, so it ends with the goroutine.
		if err = unix.Setns(int(network.Fd()), unix.CLONE_NEWNET); err == nil {
			conn, err = new(net.Dialer).DialContext(ctx, "tcp", address)
		}
	}()
	<-done
	return conn, err
}

// Command returns a command that runs a program of the host, with the host's files, in the
// machine's network namespace.
func (m *Machine) Command(ctx context.Context, program string, args ...string) *exec.Cmd {
	return exec.CommandContext(ctx, "nsenter", append([]string{"--target", fmt.Sprint(m.pid.Load()), "--net", program}, args...)...)
}
