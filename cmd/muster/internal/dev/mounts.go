package dev

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/internal/linux/osthread"
)

// nodeDirs are private to each node. They are stored below DIR/NODE/files and survive a power-off. /run,
// which has /var/run/cdi, is also private, and is empty after each start.
var nodeDirs = []string{"/var/log", "/var/lib/kubelet", "/etc/cni", "/opt/cni", "/etc/cdi"}

const runDir = "/run"

// createMountNamespace creates a node's mount namespace and starts a process that holds it open, because pods
// keep running while containerd and the agent are both down.
func (c *Cluster) createMountNamespace(m *Member, net string) (nsPaths, error) {
	points, err := mountPoints()
	if err != nil {
		return nsPaths{}, err
	}
	defer closeAll(points)
	var holder Process
	err = osthread.Run(func() error {
		if err := join(net, unix.CLONE_NEWNET); err != nil {
			return fmt.Errorf("enter network namespace %s: %w", net, err)
		}
		if err := unix.Unshare(unix.CLONE_NEWNS); err != nil {
			return fmt.Errorf("create mount namespace: %w", err)
		}
		if err := mountOwn(filepath.Join(c.memberDir(m), "files"), c.visible()); err != nil {
			return err
		}
		if err := c.mountResolvConf(); err != nil {
			return err
		}
		// A child inherits the namespaces of the thread that starts it.
		holder, err = spawn(spec{
			name: "mounts", command: "sleep", args: []string{"infinity"}, cgroup: c.cgroup(m.Name),
			log: c.log(m, containerdProcess), files: points,
		})
		return err
	})
	return nsPaths{net: net, mounts: nsPathsOf(holder.Pid).mounts}, err
}

// visible lists the host paths that a node needs even if they are inside one of its private directories.
func (c *Cluster) visible() []string {
	out := []string{"/run/systemd", c.dir}
	if binary, err := os.Executable(); err == nil {
		out = append(out, binary)
	}
	// Often a symlink into /run. Use its directory, because the file is replaced when it changes.
	if conf, err := filepath.EvalSymlinks("/etc/resolv.conf"); err == nil {
		if dir := filepath.Dir(conf); dir != runDir {
			conf = dir
		}
		out = append(out, conf)
	}
	return out
}

// mountOwn mounts a node's private directories over the host's. It runs in the node's new mount namespace.
func mountOwn(files string, visible []string) error {
	// Mounts propagate from the host to the node, but not back.
	if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_SLAVE, ""); err != nil {
		return fmt.Errorf("set mount propagation: %w", err)
	}
	own := append(slices.Clone(nodeDirs), runDir)
	visible = slices.DeleteFunc(visible, func(path string) bool {
		return !slices.ContainsFunc(own, func(dir string) bool { return below(path, dir) })
	})
	kept, err := openPaths(visible)
	if err != nil {
		return err
	}
	defer closeAll(kept)
	for _, dir := range own {
		// Covered mounts could never be unmounted again.
		if err := unmountBelow(dir, visible...); err != nil {
			return err
		}
	}
	for _, dir := range nodeDirs {
		source := filepath.Join(files, dir)
		if err := os.MkdirAll(source, 0o755); err != nil {
			return fmt.Errorf("create a node's %s: %w", dir, err)
		}
		if err := unix.Mount(source, dir, "", unix.MS_BIND, ""); err != nil {
			return fmt.Errorf("mount a node's %s: %w", dir, err)
		}
	}
	if err := unix.Mount("tmpfs", runDir, "tmpfs", unix.MS_NOSUID|unix.MS_NODEV, "mode=755"); err != nil {
		return fmt.Errorf("mount a node's %s: %w", runDir, err)
	}
	for _, f := range kept {
		if err := bindBack(f); err != nil {
			return fmt.Errorf("keep %s visible: %w", f.Name(), err)
		}
	}
	if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_SHARED, ""); err != nil {
		return fmt.Errorf("share mounts with containers: %w", err)
	}
	return nil
}

// below reports whether path is inside dir.
func below(path, dir string) bool { return strings.HasPrefix(path, dir+"/") }

// openPaths opens the paths that exist, so that they stay reachable after a mount covers them.
func openPaths(paths []string) ([]*os.File, error) {
	var out []*os.File
	for _, path := range paths {
		fd, err := unix.Open(path, unix.O_PATH|unix.O_CLOEXEC, 0)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			closeAll(out)
			return nil, fmt.Errorf("open %s: %w", path, err)
		}
		out = append(out, os.NewFile(uintptr(fd), path))
	}
	return out, nil
}

func closeAll(files []*os.File) {
	for _, f := range files {
		_ = f.Close()
	}
}

// bindBack bind-mounts an opened file or directory at its original path.
func bindBack(f *os.File) error {
	st, err := f.Stat()
	if err != nil {
		return err
	}
	if st.IsDir() {
		err = os.MkdirAll(f.Name(), 0o755)
	} else if err = os.MkdirAll(filepath.Dir(f.Name()), 0o755); err == nil {
		err = os.WriteFile(f.Name(), nil, 0o644)
	}
	if err != nil {
		return err
	}
	return unix.Mount(fmt.Sprintf("/proc/self/fd/%d", f.Fd()), f.Name(), "", unix.MS_BIND|unix.MS_REC, "")
}
