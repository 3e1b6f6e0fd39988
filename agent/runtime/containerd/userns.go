package containerd

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"

	specs "github.com/opencontainers/runtime-spec/specs-go"
	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/agent/runtime"
)

// idsPerPod is the number of user and group IDs in a pod's user namespace, which is what images expect.
const idsPerPod = 1 << 16

// reserveUsers allocates an unused ID range to a pod and records it. IDs below the first range belong to the
// host.
func (r *Runtime) reserveUsers(rec *sandboxRecord) error {
	r.users.Lock()
	defer r.users.Unlock()
	if err := os.MkdirAll(r.state.podDir(rec.PodUID), 0o711); err != nil {
		return err
	}
	entries, err := os.ReadDir(r.state.podsDir())
	if err != nil {
		return err
	}
	taken := map[uint32]bool{}
	for _, e := range entries {
		if e.Name() == rec.PodUID {
			continue
		}
		other, err := r.state.readRecord(e.Name())
		if err != nil && !errors.Is(err, runtime.ErrNotFound) {
			return err
		}
		taken[other.FirstUser] = true
	}
	others, err := subordinate(subordinateFiles)
	if err != nil {
		return err
	}
	if rec.FirstUser, err = firstUser(taken, others); err != nil {
		return err
	}
	return r.state.writeRecord(*rec)
}

// userMappings returns the pod's ID mappings, or nil without a user namespace.
func (s sandboxRecord) userMappings() []specs.LinuxIDMapping {
	if s.FirstUser == 0 {
		return nil
	}
	return []specs.LinuxIDMapping{{ContainerID: 0, HostID: s.FirstUser, Size: idsPerPod}}
}

// enterOwned moves this thread into new namespaces that a new user namespace owns, and returns a child
// process that stays in them until it is killed. A multithreaded process cannot create a user namespace, so
// the child does, and is stopped before its first instruction.
func enterOwned(flags int, firstUser uint32) (*exec.Cmd, error) {
	ids := []syscall.SysProcIDMap{{ContainerID: 0, HostID: int(firstUser), Size: idsPerPod}}
	child := exec.Command("/proc/self/exe")
	child.SysProcAttr = &syscall.SysProcAttr{
		Ptrace: true, Pdeathsig: syscall.SIGKILL, Cloneflags: uintptr(flags),
		UidMappings: ids, GidMappings: ids, GidMappingsEnableSetgroups: true,
	}
	if err := child.Start(); err != nil {
		return nil, fmt.Errorf("create user namespace (check that /proc/sys/user/max_user_namespaces allows it, and run `muster doctor` to check the systemd unit): %w", err)
	}
	for kind, flag := range namespaceFlags {
		if kind == "user" || flags&flag == 0 {
			continue
		}
		if err := enter(namespaceOf(child, kind), flag); err != nil {
			return nil, errors.Join(err, end(child))
		}
	}
	return child, nil
}

// as calls do with another effective UID on this thread only. Go's setuid functions would change all threads.
func as(user uint32, do func() error) error {
	const same = ^uintptr(0)
	if _, _, errno := unix.RawSyscall(unix.SYS_SETRESUID, same, uintptr(user), same); errno != 0 {
		return os.NewSyscallError("setresuid", errno)
	}
	err := do()
	if _, _, errno := unix.RawSyscall(unix.SYS_SETRESUID, same, 0, same); errno != 0 {
		return errors.Join(err, os.NewSyscallError("setresuid", errno))
	}
	return err
}

func namespaceOf(child *exec.Cmd, kind string) string {
	return fmt.Sprintf("/proc/%d/ns/%s", child.Process.Pid, kind)
}

func enter(name string, flag int) error {
	ns, err := os.Open(name)
	if err != nil {
		return err
	}
	defer ns.Close()
	if err := unix.Setns(int(ns.Fd()), flag); err != nil {
		return fmt.Errorf("enter %s: %w", name, err)
	}
	return nil
}

func end(child *exec.Cmd) error {
	if err := child.Process.Kill(); err != nil {
		return err
	}
	_ = child.Wait() // The error only reports the kill.
	return nil
}

// mapAll creates ID-mapped mounts in dir for a container in a user namespace, so that files have the same owners as on the host.
func mapAll(mounts []runtime.Mount, dir, namespace string) ([]runtime.Mount, error) {
	users, err := os.Open(namespace)
	if err != nil {
		return nil, err
	}
	defer users.Close()
	var mapped []runtime.Mount
	for i, m := range mounts {
		if !m.Shifted {
			m.Host, err = mapMount(m.Host, filepath.Join(dir, strconv.Itoa(i)), users)
		}
		if err != nil {
			return nil, fmt.Errorf("create ID-mapped mount for %s: %w", m.Container, err)
		}
		mapped = append(mapped, m)
	}
	return mapped, nil
}

// mapMount mounts source at target, ID-mapped to the user namespace.
func mapMount(source, target string, users *os.File) (string, error) {
	source, err := hostSource(source)
	if err != nil {
		return "", err
	}
	info, err := os.Stat(source)
	if err != nil {
		return "", err
	}
	if err := os.MkdirAll(filepath.Dir(target), 0o700); err != nil {
		return "", err
	}
	if info.IsDir() {
		err = os.Mkdir(target, 0o700)
	} else {
		err = os.WriteFile(target, nil, 0o600)
	}
	if err != nil {
		return "", err
	}
	copied, err := unix.OpenTree(unix.AT_FDCWD, source, unix.OPEN_TREE_CLONE|unix.OPEN_TREE_CLOEXEC|unix.AT_RECURSIVE)
	if err != nil {
		return "", os.NewSyscallError("open_tree", err)
	}
	defer unix.Close(copied)
	attr := unix.MountAttr{Attr_set: unix.MOUNT_ATTR_IDMAP, Userns_fd: uint64(users.Fd())}
	if err := unix.MountSetattr(copied, "", unix.AT_EMPTY_PATH, &attr); err != nil {
		return "", fmt.Errorf("the filesystem of %s does not support ID-mapped mounts (ext4 requires Linux 5.12, tmpfs 6.3): %w", source, err)
	}
	if err := unix.MoveMount(copied, "", unix.AT_FDCWD, target, unix.MOVE_MOUNT_F_EMPTY_PATH); err != nil {
		return "", os.NewSyscallError("move_mount", err)
	}
	return target, nil
}
