package upgrader

import (
	"bufio"
	"context"
	"fmt"
	"log/slog"
	"net"
	"os"
	"os/signal"
	"strings"
	"sync"
	"syscall"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/cmd/muster/internal/client/upgrade/upgradestatus"
	"github.com/musterhq/muster/cmd/muster/internal/host/upgrade/layout"
	"github.com/musterhq/muster/cmd/muster/internal/reexec/standby"
	"github.com/musterhq/muster/internal/process/tick"
	"github.com/musterhq/muster/sdk"
)

// maxStandby ends a watch although nothing has changed, because orders and certificates also depend on the time.
const maxStandby = time.Hour

// requestWatch has the local server or agent watch the inputs of a step. It returns nil if the upgrader must keep
// polling. Another version is not relied on, because that version may have to be rolled back.
func (u *upgrader) requestWatch() *net.UnixConn {
	if u.Layout.Installing() { // A new process would wait for an interrupted installation again.
		return nil
	}
	if self := programOf(os.Getpid()); !layout.Same(self, u.Layout.Link()) || !layout.Same(self, u.Layout.Upgrader()) {
		return nil
	}
	conn, err := net.DialUnix("unix", nil, &net.UnixAddr{Name: u.Layout.Socket()})
	if err != nil {
		return nil
	}
	// After an error here, the read fails too.
	_ = conn.SetDeadline(time.Now().Add(callTimeout))
	_, _ = fmt.Fprintln(conn, u.DataDir)
	if _, err := conn.Read(make([]byte, 1)); err != nil {
		_ = conn.Close()
		return nil
	}
	return conn
}

// stepOrStandBy is like step, but does not return if there is no work and the watch has started. The watch starts
// before the step, so that no change is missed.
func (u *upgrader) stepOrStandBy(ctx context.Context) (busy bool, err error) {
	watch := u.requestWatch()
	if watch == nil {
		return u.step(ctx)
	}
	defer watch.Close()
	if busy, err := u.step(ctx); busy || err != nil {
		return busy, err
	}
	socket, err := watch.SyscallConn()
	signal.Reset(syscall.SIGTERM) // A signal that was caught would be lost.
	if err == nil && ctx.Err() == nil {
		_ = socket.Control(func(fd uintptr) { err = standby.Enter(u.Layout.Upgrader(), fd) }) // The socket is open.
	}
	return false, err
}

// WatchDuring watches for the upgrader's work while run runs, so that an idle upgrader can stand by.
func WatchDuring(ctx context.Context, l layout.Layout, logger *slog.Logger, run func(context.Context) error) error {
	_ = os.Remove(l.Socket()) // left by a crash; if removal fails, Listen fails too
	// Linux creates the file with the socket's mode.
	private := net.ListenConfig{Control: func(_, _ string, socket syscall.RawConn) (err error) {
		_ = socket.Control(func(fd uintptr) { err = syscall.Fchmod(int(fd), 0o600) }) // The socket is open.
		return err
	}}
	listener, err := private.Listen(ctx, "unix", l.Socket())
	if err != nil {
		logger.Debug("the upgrader cannot stand by", "path", l.Socket(), "error", err)
		return run(ctx)
	}
	var watches sync.WaitGroup
	defer watches.Wait()
	defer listener.Close()
	watching, stop := context.WithCancel(ctx)
	defer stop()
	watches.Go(func() {
		defer listener.Close()
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			watches.Go(func() { serveWatch(watching, l, conn) })
		}
	})
	return run(ctx)
}

// serveWatch reads the upgrader's data directory, and closes the connection when the upgrader must take a step.
func serveWatch(ctx context.Context, l layout.Layout, conn net.Conn) {
	ctx, cancel := context.WithTimeout(ctx, maxStandby)
	defer cancel()
	context.AfterFunc(ctx, func() { _ = conn.Close() })
	dataDir, err := bufio.NewReader(conn).ReadString('\n')
	if err != nil {
		return
	}
	c := &cluster{dataDir: strings.TrimSuffix(dataDir, "\n")}
	defer c.close()
	beatUntilChange(ctx, conn, func() (string, error) {
		current, _ := l.Current() // An error is a change too.
		status, err := c.status(ctx)
		return fmt.Sprintln(current, l.Wanted(), l.Versions(), l.Installing(), c.server, c.node, status), err
	})
}

// beatUntilChange sends heartbeats while inputs succeeds and returns the same value.
func beatUntilChange(ctx context.Context, conn net.Conn, inputs func() (string, error)) {
	first, err := inputs()
	for now := first; err == nil && now == first; now, err = inputs() {
		if _, err := conn.Write([]byte{0}); err != nil || !tick.Wait(ctx, idleInterval) {
			return
		}
	}
}

// status describes everything that a coordinator reads while no upgrade is running.
func (c *cluster) status(ctx context.Context) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	if err := c.connect(ctx); err != nil {
		return "", err
	}
	if c.server == "" {
		node, err := sdk.Get[*corev1.Node](ctx, c.client, "", c.node)
		if err != nil {
			return "", err
		}
		return fmt.Sprintln(upgradestatus.OrderOf(node), upgradestatus.ReportOf(node)), nil
	}
	board, err := upgradestatus.Read(ctx, c.client)
	if err != nil {
		return "", err
	}
	status := fmt.Sprintln(board.Order, board.Progress, board.Servers, board.Unfinished(time.Now()))
	members, err := c.members(ctx, false)
	for _, m := range members {
		status += fmt.Sprintln(m.GetId())
	}
	return status, err
}
