package node

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"os/exec"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/agent/pod"
	"github.com/musterhq/muster/cmd/muster/internal/daemon/notify"
	"github.com/musterhq/muster/internal/model/nodelink"
)

const (
	// failureDetection is how long the cluster takes to detect a lost node and redirect its traffic.
	failureDetection = 2 * time.Second
	// orphanGrace is the grace period of pods that the agent does not know because no server responded.
	orphanGrace = 30 * time.Second
)

// terminatePods terminates the pods if the machine is shutting down; otherwise they keep running. systemd
// would also stop them, but last: after the network and their disks are gone, and with a 90-second wait for
// processes that ignore SIGTERM.
func (n *node) terminatePods(ctx context.Context, ip netip.Addr) {
	timeout := 2*failureDetection + orphanGrace + containerdTimeout
	for _, turn := range n.config.Shutdown {
		timeout += 2 * (turn.Grace + pod.UnmountTimeout) // Drivers have a second round.
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), timeout)
	defer cancel()
	if !isShuttingDown(ctx) {
		return
	}
	notify.Extend(timeout)
	n.config.Logger.Info("machine is shutting down; terminating pods")
	// A closed agent port looks like an upgrade, and the pods would keep receiving traffic. An unresponsive
	// port looks like a failed machine.
	if end, err := blackhole(ctx, netip.AddrPortFrom(ip, nodelink.AgentPort).String()); err == nil {
		defer end()
		time.Sleep(failureDetection)
	}
	var err error
	if n.agent != nil {
		err = n.agent.Halt(ctx, n.config.Shutdown)
	}
	if err := errors.Join(err, n.runtime.End(ctx, orphanGrace)); err != nil {
		n.config.Logger.Warn("graceful pod termination failed; systemd will stop the remaining pods, which start again after the next boot",
			"error", err)
	}
}

// blackhole makes a port drop connection attempts, without refusing them, until end is called. The kernel
// drops SYNs to a listener whose backlog is full.
func blackhole(ctx context.Context, address string) (end func(), err error) {
	listener, err := (&net.ListenConfig{}).Listen(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	waiting, err := fillBacklog(ctx, listener.(*net.TCPListener))
	if err != nil {
		return nil, errors.Join(err, listener.Close())
	}
	return func() { _, _ = waiting.Close(), listener.Close() }, nil
}

// fillBacklog reduces the backlog to one connection, and opens that connection.
func fillBacklog(ctx context.Context, listener *net.TCPListener) (waiting net.Conn, err error) {
	raw, err := listener.SyscallConn()
	if err != nil {
		return nil, err
	}
	var refused error
	if err := raw.Control(func(fd uintptr) { refused = unix.Listen(int(fd), 0) }); err != nil {
		return nil, err
	}
	if refused != nil {
		return nil, refused
	}
	return (&net.Dialer{}).DialContext(ctx, "tcp", listener.Addr().String())
}

// isShuttingDown queries systemd. It returns false if systemd is absent or does not respond.
func isShuttingDown(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, failureDetection)
	defer cancel()
	state, _ := exec.CommandContext(ctx, "systemctl", "is-system-running").Output() // fails in every state but running
	return strings.TrimSpace(string(state)) == "stopping"
}
