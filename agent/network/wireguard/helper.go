package wireguard

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/agent/network/wireguard/userspace"
	"github.com/musterhq/muster/internal/process/wait"
)

const (
	// socketDir is where wgctrl and the wg program look for userspace interfaces.
	socketDir = "/var/run/wireguard"
	// outputFile receives the helper's fatal error or panic.
	outputFile = "wireguard-go.log"
	// helperTimeout is how long the helper may take to start or to exit.
	helperTimeout = 20 * time.Second
	self          = "/proc/self/exe"
)

// helper is an idle connection to the helper's control socket. The connection ends when the helper exits,
// whichever agent process started it.
type helper struct {
	conn  *net.UnixConn
	pid   int
	ended chan struct{}
}

func (d *Device) socket() string { return filepath.Join(socketDir, d.namespaceName+".sock") }

// connect returns nil if no helper is running.
func (d *Device) connect() *helper {
	conn, err := net.DialUnix("unix", nil, &net.UnixAddr{Name: d.socket(), Net: "unix"})
	if err != nil {
		return nil
	}
	h := &helper{conn: conn, ended: make(chan struct{})}
	if raw, err := conn.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) {
			if peer, err := unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED); err == nil {
				h.pid = int(peer.Pid) // 0 in another PID namespace
			}
		})
	}
	go func() {
		_, _ = io.Copy(io.Discard, conn)
		close(h.ended)
		wait.Notify(d.exited)
	}()
	return h
}

func (h *helper) release() {
	if h != nil {
		_ = h.conn.Close()
		<-h.ended
	}
}

// isOutdated reports whether the helper runs another binary than this process does.
func (h *helper) isOutdated() bool {
	theirs, err := os.Stat(fmt.Sprintf("/proc/%d/exe", h.pid))
	ours, ourErr := os.Stat(self)
	return err == nil && ourErr == nil && !os.SameFile(theirs, ours)
}

func (d *Device) ensureHelper() error {
	if d.helper != nil {
		select {
		case <-d.helper.ended:
			d.cfg.Logger.Warn("the wireguard-go process exited and is being restarted", "interface", Interface, "output", d.output())
			// An exiting process closes its connections first, and may still be listening.
			if err := d.stopHelper(); err != nil {
				return err
			}
		default:
			return nil
		}
	}
	d.helper = d.connect()
	if d.helper != nil {
		if !d.helper.isOutdated() {
			return nil
		}
		d.cfg.Logger.Info("replacing the wireguard-go process of another version")
		if err := d.stopHelper(); err != nil {
			return err
		}
	}
	if err := d.startHelper(); err != nil {
		return fmt.Errorf("start wireguard-go: %w", err)
	}
	return nil
}

func (d *Device) startHelper() error {
	output, err := os.OpenFile(filepath.Join(d.cfg.StateDir, outputFile), os.O_CREATE|os.O_WRONLY|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	defer output.Close()
	// The helper has a new session and none of the agent's descriptors or environment, so that it outlives the agent.
	command := &exec.Cmd{
		Path: self, Args: []string{"muster", userspace.Command, Interface, d.socket()}, Env: []string{}, Dir: "/",
		Stderr: output, SysProcAttr: &syscall.SysProcAttr{Setsid: true},
	}
	if err := command.Start(); err != nil {
		return err
	}
	exited := make(chan error, 1)
	go func() { exited <- command.Wait() }()
	for late := time.After(helperTimeout); d.helper == nil; {
		select {
		case err := <-exited:
			return fmt.Errorf("%w: %s", cmp.Or(err, errors.New("exited")), d.output())
		case <-late:
			return errors.Join(errors.New("timed out"), command.Process.Kill())
		case <-time.After(5 * time.Millisecond):
			d.helper = d.connect()
		}
	}
	return nil
}

func (d *Device) stopHelper() error {
	d.helper.release()
	d.helper = nil
	h := d.connect()
	if h == nil {
		return nil
	}
	defer h.release()
	if h.pid == 0 {
		return nil // The helper exits when its interface is deleted.
	}
	if err := unix.Kill(h.pid, unix.SIGKILL); err != nil && !errors.Is(err, unix.ESRCH) {
		return fmt.Errorf("stop wireguard-go (PID %d): %w", h.pid, err)
	}
	for late := time.Now().Add(helperTimeout); time.Now().Before(late); time.Sleep(5 * time.Millisecond) {
		if isStale(d.socket()) {
			return nil
		}
	}
	return fmt.Errorf("stop wireguard-go (PID %d): timed out", h.pid)
}

// output returns the first line of the helper's error output.
func (d *Device) output() string {
	content, _ := os.ReadFile(filepath.Join(d.cfg.StateDir, outputFile))
	line, _, _ := bytes.Cut(content, []byte("\n"))
	return string(line)
}

func isStale(socket string) bool {
	conn, err := net.Dial("unix", socket)
	if err == nil {
		_ = conn.Close()
	}
	return errors.Is(err, unix.ECONNREFUSED) || errors.Is(err, unix.ENOENT)
}

// RemoveStaleSockets deletes the control sockets of helpers that were killed, in all network namespaces.
func RemoveStaleSockets() {
	sockets, _ := filepath.Glob(filepath.Join(socketDir, "muster-????????.sock"))
	for _, socket := range sockets {
		if isStale(socket) {
			_ = os.Remove(socket)
		}
	}
}

// RemoveSocketDir deletes the directory of the control sockets, unless another node or program has a socket there.
func RemoveSocketDir() { _ = os.Remove(socketDir) }
