package machines

import (
	"context"
	"fmt"
	"net"
	"os"
	"runtime"
	"testing"

	"golang.org/x/sys/unix"
)

// crash cuts the cable, and then kills the services and what would start them again.
const crash = `ip link set eth0 down
cd /run/services
for file in *.pid; do kill -KILL "$(<"${file%.pid}")" "$(<"$file")" 2>/dev/null; done
rm -f ./*`

// Crash ends the machine's services without a word to anybody, as the loss of power would. Its
// files stay as they are, and so would pods.
func (m *Machine) Crash(t *testing.T) {
	t.Helper()
	if out, err := m.Run(t.Context(), "", crash); err != nil {
		t.Fatalf("crash %s: %v\n%s", m.Name, err, out)
	}
}

// Recover brings a machine back after Crash, with the services named.
func (m *Machine) Recover(t *testing.T, services string) {
	t.Helper()
	script := fmt.Sprintf("a=%s; ip link set eth0 up && ip route replace default via ${a%%.*}.254 && systemctl --no-block start %s", m.Address, services)
	if out, err := m.Run(t.Context(), "", script); err != nil {
		t.Fatalf("recover %s: %v\n%s", m.Name, err, out)
	}
}

// Dial opens a TCP connection from the machine to an IP address and port.
func (m *Machine) Dial(ctx context.Context, address string) (conn net.Conn, err error) {
	network, err := os.Open(fmt.Sprintf("/proc/%d/ns/net", m.pid))
	if err != nil {
		return nil, err
	}
	defer network.Close()
	done := make(chan struct{})
	go func() {
		defer close(done)
		runtime.LockOSThread() // for good: the thread ends with the goroutine
		if err = unix.Setns(int(network.Fd()), unix.CLONE_NEWNET); err == nil {
			conn, err = new(net.Dialer).DialContext(ctx, "tcp", address)
		}
	}()
	<-done
	return conn, err
}
