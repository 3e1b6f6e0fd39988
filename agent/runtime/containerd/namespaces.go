package containerd

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/internal/linux/nsfile"
	"github.com/musterhq/muster/internal/linux/osthread"
)

// namespaceKinds are the files that a sandbox may have under ns/.
var namespaceKinds = []string{"net", "ipc", "uts", "user"}

var namespaceFlags = map[string]int{
	"net": unix.CLONE_NEWNET, "ipc": unix.CLONE_NEWIPC, "uts": unix.CLONE_NEWUTS, "user": unix.CLONE_NEWUSER,
}

type pins struct {
	paths     func(kind string) string
	kinds     []string
	hostname  string
	sysctls   map[string]string
	firstUser uint32 // 0: no user namespace
}

// pinNamespaces creates namespaces and bind-mounts them to files, so that no process has to stay in them.
func pinNamespaces(p pins) error { return osthread.Run(p.pin) }

func (p pins) pin() (err error) {
	var all int
	own := map[string]bool{}
	for _, kind := range p.kinds {
		all |= namespaceFlags[kind]
		own[kind] = true
	}
	if all == 0 {
		return nil
	}
	users := ""
	if p.firstUser == 0 {
		if err := unix.Unshare(all); err != nil {
			return fmt.Errorf("unshare namespaces: %w", err)
		}
	} else {
		owner, enterErr := enterOwned(all, p.firstUser)
		if enterErr != nil {
			return enterErr
		}
		defer func() { err = errors.Join(err, end(owner)) }()
		users = namespaceOf(owner, "user")
	}
	if own["uts"] {
		if err := setNames(p.hostname); err != nil {
			return err
		}
	}
	if own["net"] {
		if err := prepareNetwork(); err != nil {
			return err
		}
	}
	for key, value := range p.sysctls {
		if err := p.setSysctl(key, value); err != nil {
			return &runtime.SysctlError{Cause: err}
		}
	}
	for _, kind := range p.kinds {
		source := fmt.Sprintf("/proc/self/task/%d/ns/%s", unix.Gettid(), kind)
		if kind == "user" {
			source = users
		}
		if err := nsfile.Pin(source, p.paths(kind)); err != nil {
			return err
		}
	}
	return nil
}

// setSysctl sets a sysctl in this thread's namespaces.
func (p pins) setSysctl(key, value string) error {
	write := func() error { return os.WriteFile(sysctlPath(key), []byte(value), 0o644) }
	err := write()
	if errors.Is(err, os.ErrPermission) && p.firstUser > 0 {
		// IPC sysctls are owned by the root user of the pod's user namespace.
		err = as(p.firstUser, write)
	}
	switch {
	case errors.Is(err, os.ErrPermission):
		return fmt.Errorf("set sysctl %s: it is not namespaced in this kernel: set it on the node (%w)", key, err)
	case errors.Is(err, os.ErrNotExist):
		return fmt.Errorf("set sysctl %s: this kernel has no namespaced sysctl of that name (%w)", key, err)
	case err != nil:
		return fmt.Errorf("set sysctl %s to %q: %w", key, value, err)
	}
	return nil
}

func setNames(hostname string) error {
	if err := unix.Sethostname([]byte(hostname)); err != nil {
		return fmt.Errorf("set hostname %q: %w", hostname, err)
	}
	const domainname = "(none)" // The kernel's default.
	if err := unix.Setdomainname([]byte(domainname)); err != nil {
		return fmt.Errorf("set domainname %q: %w", domainname, err)
	}
	return nil
}

// prepareNetwork brings the loopback up and, as every CRI runtime does, lets
// unprivileged processes ping and listen on low ports.
func prepareNetwork() error {
	lo, err := netlink.LinkByName("lo")
	if err != nil {
		return fmt.Errorf("find loopback: %w", err)
	}
	if err := netlink.LinkSetUp(lo); err != nil {
		return fmt.Errorf("bring loopback up: %w", err)
	}
	for key, value := range map[string]string{
		"net.ipv4.ping_group_range":           "0 2147483647",
		"net.ipv4.ip_unprivileged_port_start": "0",
	} {
		err := os.WriteFile(sysctlPath(key), []byte(value), 0o644)
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			return fmt.Errorf("set sysctl %s: %w", key, err)
		}
	}
	return nil
}

// sysctlPath converts a sysctl name to its path. It swaps dots and slashes, because interface names can
// contain dots.
func sysctlPath(key string) string {
	return filepath.Join("/proc/sys", strings.NewReplacer(".", "/", "/", ".").Replace(key))
}
