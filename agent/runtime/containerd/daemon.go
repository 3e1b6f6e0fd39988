package containerd

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/containerd/containerd/v2/pkg/cap"
	"golang.org/x/sys/unix"
)

// daemon is what containers can inherit from containerd, whose shims start them. The agent's own
// privileges do not matter: its systemd unit drops capabilities that a container may need.
type daemon struct {
	// capabilities are those of a privileged container, as in containerd's CRI plugin. runc fails
	// if it is asked for more.
	capabilities []string
	oomScoreAdj  int
	// hardLimits has the daemon's hard limits by the names of ulimits.
	hardLimits map[string]uint64
	// inUserNamespace is true in an unprivileged LXC container, for example.
	inUserNamespace bool
}

// inspectDaemon reads the privileges of the process that listens on containerd's socket. If that
// process is hidden, as in another PID namespace, the agent's own are the best estimate.
func inspectDaemon(ctx context.Context, socket string) (daemon, error) {
	pid, err := listenerPID(ctx, strings.TrimPrefix(socket, "unix://"))
	if err != nil {
		return daemon{}, fmt.Errorf("find containerd's process: %w", err)
	}
	d, err := readDaemon(filepath.Join("/proc", strconv.Itoa(pid)))
	if errors.Is(err, fs.ErrNotExist) {
		d, err = readDaemon("/proc/self")
	}
	if err != nil {
		return daemon{}, fmt.Errorf("read containerd's privileges: %w", err)
	}
	return d, nil
}

// listenerPID returns 0 for a process outside this PID namespace.
func listenerPID(ctx context.Context, socket string) (int, error) {
	conn, err := new(net.Dialer).DialContext(ctx, "unix", socket)
	if err != nil {
		return 0, err
	}
	defer conn.Close()
	raw, err := conn.(*net.UnixConn).SyscallConn()
	if err != nil {
		return 0, err
	}
	var peer *unix.Ucred
	var peerErr error
	err = raw.Control(func(fd uintptr) { peer, peerErr = unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED) })
	if err := errors.Join(err, peerErr); err != nil {
		return 0, err
	}
	return int(peer.Pid), nil
}

func readDaemon(procDir string) (daemon, error) {
	status, err := os.ReadFile(filepath.Join(procDir, "status"))
	if err != nil {
		return daemon{}, err
	}
	sets, err := cap.ParseProcPIDStatus(bytes.NewReader(status))
	if err != nil {
		return daemon{}, err
	}
	score, err := os.ReadFile(filepath.Join(procDir, "oom_score_adj"))
	if err != nil {
		return daemon{}, err
	}
	uidMap, err := os.ReadFile(filepath.Join(procDir, "uid_map"))
	if err != nil && !errors.Is(err, fs.ErrNotExist) { // A kernel without user namespaces has no such file.
		return daemon{}, err
	}
	d := daemon{inUserNamespace: err == nil && !slices.Equal(strings.Fields(string(uidMap)), []string{"0", "0", "4294967295"})}
	d.capabilities, _ = cap.FromBitmap(sets[cap.Effective]) // The others have no name to give to runc.
	if d.hardLimits, err = readHardLimits(filepath.Join(procDir, "limits")); err != nil {
		return daemon{}, err
	}
	d.oomScoreAdj, err = strconv.Atoi(strings.TrimSpace(string(score)))
	return d, err
}

// overridesLimits reports whether the daemon has CAP_SYS_RESOURCE in the initial user namespace.
func (d daemon) overridesLimits() bool {
	return slices.Contains(d.capabilities, "CAP_SYS_RESOURCE") && !d.inUserNamespace
}

// allowedOOMScoreAdj raises a score that the kernel would reject.
func (d daemon) allowedOOMScoreAdj(want int) int {
	if d.overridesLimits() {
		return want
	}
	return max(want, d.oomScoreAdj)
}
